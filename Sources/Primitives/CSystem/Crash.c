// What a crash leaves behind: the addresses of its calls, and nothing from the memory.

#define _GNU_SOURCE
#include "CSystem.h"

#include <execinfo.h>
#include <stdlib.h>
#include <unistd.h>
#include <unwind.h>

enum { frame_limit = 64, report_seconds = 5 };

struct frames {
    void *addresses[frame_limit];
    int count;
};

static _Unwind_Reason_Code add_frame(struct _Unwind_Context *context, void *argument) {
    struct frames *frames = argument;
    int is_exact = 0;
    const uintptr_t address = _Unwind_GetIPInfo(context, &is_exact);
    if (address == 0) return _URC_END_OF_STACK;
    // A return address may already belong to the next line or function.
    frames->addresses[frames->count++] = (void *)(address - !is_exact);
    return frames->count < frame_limit ? _URC_NO_REASON : _URC_END_OF_STACK;
}

static void report_crash(int signal_number) {
    // The crash may have left a lock taken that the unwinder needs.
    csystem_exit_at_latest(128 + signal_number, report_seconds);
    static const char heading[] = "glm-agent has crashed. Report these lines and the output of `glm-agent version`:\n";
    (void)!write(STDERR_FILENO, heading, sizeof heading - 1);
    // backtrace() would load libgcc_s, which the package does not demand of a node.
    struct frames frames = {0};
    _Unwind_Backtrace(add_frame, &frames);
    backtrace_symbols_fd(frames.addresses, frames.count, STDERR_FILENO);
    raise(signal_number);
}

void csystem_keep_memory_private(void) {
    prctl(PR_SET_DUMPABLE, 0UL, 0UL, 0UL, 0UL);
    if (getenv("SWIFT_BACKTRACE") != NULL) {
        return;
    }
    // The handler needs its own stack after an overflow. A sanitizer has set one, and unmaps it when the thread ends.
    static char stack[128 << 10];
    stack_t present;
    if (sigaltstack(NULL, &present) == 0 && present.ss_flags & SS_DISABLE) {
        sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    }
    const struct sigaction action = {.sa_handler = report_crash, .sa_flags = SA_ONSTACK | SA_RESETHAND};
    const int crashes[] = {SIGQUIT, SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
    for (size_t index = 0; index < sizeof crashes / sizeof *crashes; index++) {
        sigaction(crashes[index], &action, NULL);
    }
}
