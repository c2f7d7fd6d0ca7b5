// Reads single keys from the terminal. The terminal has its normal mode again after each call, so a program that ends
// between two calls leaves nothing to restore.

import CLibuv
import Glibc

/// Waits a tenth of a second for keys. Returns no bytes if standard input is not a terminal that this process may read.
public func readKeys() -> [UInt8] {
    let milliseconds: Int32 = 100
    var normal = termios()
    guard tcgetpgrp(STDIN_FILENO) == getpgrp(), tcgetattr(STDIN_FILENO, &normal) == 0 else {
        poll(nil, 0, milliseconds)
        return []
    }
    // Signals such as Ctrl-C take effect after the mode is restored.
    var (all, before) = (sigset_t(), sigset_t())
    sigfillset(&all)
    pthread_sigmask(SIG_BLOCK, &all, &before)
    defer { pthread_sigmask(SIG_SETMASK, &before, nil) }
    var unbuffered = normal
    unbuffered.c_lflag &= ~tcflag_t(ICANON | ECHO)
    tcsetattr(STDIN_FILENO, TCSANOW, &unbuffered)
    defer { tcsetattr(STDIN_FILENO, TCSANOW, &normal) }
    var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
    guard poll(&input, 1, milliseconds) > 0 else { return [] }
    var bytes = [UInt8](repeating: 0, count: 64)
    let count = read(STDIN_FILENO, &bytes, bytes.count)
    return Array(bytes.prefix(max(0, count)))
}
