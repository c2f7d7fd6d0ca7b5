import Glibc

/// Whether `Tests/run thorough` runs the tests. The longest tests then use more seeds.
let isNightly = getenv("GLM_TEST_NIGHTLY") != nil
