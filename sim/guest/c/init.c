/* `docker-init PATH NAME [ARGUMENT...]` is pid 1 of a container with `init: true`. Like tini, it runs the program
 * in a new process group, forwards signals to it, reaps orphans, and exits with the program's status. */

#include "arch.h"

enum { SIGILL = 4, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV = 11, SIGCHLD = 17, SIGTTIN = 21, SIGTTOU, SIGSYS = 31 };
enum { SIG_SETMASK = 2, WNOHANG = 1, ENOENT = 2 };

#define BIT(signal) (1ul << ((signal) - 1))

static const unsigned long FORWARDED = ~(BIT(SIGILL) | BIT(SIGTRAP) | BIT(SIGABRT) | BIT(SIGBUS) | BIT(SIGFPE) |
                                         BIT(SIGSEGV) | BIT(SIGTTIN) | BIT(SIGTTOU) | BIT(SIGSYS));

static void exit_with(long status) {
    for (;;) arch_syscall(SYS_exit_group, status, 0, 0, 0);
}

static void set_blocked_signals(unsigned long mask) {
    arch_syscall(SYS_rt_sigprocmask, SIG_SETMASK, (long)&mask, 0, sizeof mask);
}

/* `stack` holds argc, followed by argv and envp. */
static void execute(long *stack) {
    static const char error[] = "docker-init: cannot execute the container's command\n";
    arch_syscall(SYS_setpgid, 0, 0, 0, 0);
    set_blocked_signals(0);
    long result = arch_syscall(SYS_execve, stack[2], (long)&stack[3], (long)&stack[stack[0] + 2], 0);
    arch_syscall(SYS_write, 2, (long)error, sizeof error - 1, 0);
    exit_with(result == -ENOENT ? 127 : 126);
}

__attribute__((used)) static void run(long *stack) {
    set_blocked_signals(FORWARDED);
    long child = arch_syscall(SYS_clone, SIGCHLD, 0, 0, 0);
    if (child < 0) exit_with(1);
    if (child == 0) execute(stack);
    for (;;) {
        long signal = arch_syscall(SYS_rt_sigtimedwait, (long)&FORWARDED, 0, 0, sizeof FORWARDED);
        if (signal > 0 && signal != SIGCHLD) arch_syscall(SYS_kill, child, signal, 0, 0);
        int status;
        for (long pid; (pid = arch_syscall(SYS_wait4, -1, (long)&status, WNOHANG, 0)) > 0;) {
            if (pid == child) exit_with(status & 0x7f ? 128 + (status & 0x7f) : status >> 8 & 0xff);
        }
    }
}

__asm__(".text\n.globl _start\n_start: " CALL_RUN_WITH_STACK);
