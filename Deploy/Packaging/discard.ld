/* The tables for stack unwinding are a tenth of the program. Swift errors do not use them, and no code catches a
   C++ exception. A debugger can follow the frame pointers of Swift code without them.

   Only the compiler reads .swift_modhash, to skip unchanged files. This hash can differ between two builds that give
   the same code. */
SECTIONS { /DISCARD/ : { *(.eh_frame .swift_modhash) } } INSERT AFTER .text;
