import Glibc

/// Whether `Tests/run nightly` runs the tests. The longest tests then use more seeds.
let isNightly = getenv("GLM_TEST_NIGHTLY") != nil
