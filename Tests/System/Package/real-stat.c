// qemu-user makes up the /proc/PID/stat of its own process, with another start time than the kernel's. An agent would
// not recognize its shims. This library opens the file of the main thread instead, which comes from the kernel.

#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int open(const char *path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    int mode = flags & O_CREAT ? va_arg(arguments, int) : 0;
    va_end(arguments);
    char other[PATH_MAX];
    snprintf(other, sizeof other, "/proc/%d/stat", getpid());
    if (strcmp(path, other) == 0) {
        snprintf(other, sizeof other, "/proc/self/task/%d/stat", getpid());
        path = other;
    }
    return openat(AT_FDCWD, path, flags, mode);
}
