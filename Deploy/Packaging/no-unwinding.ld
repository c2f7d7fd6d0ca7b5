/* The tables for stack unwinding are a tenth of the program. Swift errors do not use them, and no code catches a
   C++ exception. A debugger can follow the frame pointers of Swift code without them. */
SECTIONS { /DISCARD/ : { *(.eh_frame) } } INSERT AFTER .text;
