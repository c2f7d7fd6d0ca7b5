// The version of this program.

/// Before its release it ends in `.dev0`, as Python's wheels require.
public let programVersion = "3.0.0"
