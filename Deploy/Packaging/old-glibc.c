// Functions that glibc 2.31 lacks. Debian's static libraries were compiled for a newer glibc, and call them.

#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// Zero tells the C++ library that the program may have several threads.
char __libc_single_threaded = 0;

// The functions of C23 also accept binary numbers such as 0b101. No caller needs that.
long __isoc23_strtol(const char *text, char **end, int base) { return strtol(text, end, base); }
unsigned long __isoc23_strtoul(const char *text, char **end, int base) { return strtoul(text, end, base); }
