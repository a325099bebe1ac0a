/* The syscall ABI and the program entry of each supported architecture. */

#ifdef __x86_64__

enum { SYS_read = 0, SYS_write = 1, SYS_close = 3, SYS_writev = 20, SYS_nanosleep = 35 };
enum { SYS_exit_group = 231, SYS_openat = 257, SYS_unlinkat = 263, SYS_getrandom = 318 };
enum { SYS_clone = 56, SYS_execve = 59, SYS_wait4 = 61, SYS_kill = 62, SYS_setpgid = 109 };
enum { SYS_rt_sigprocmask = 14, SYS_rt_sigtimedwait = 128 };

#define CALL_RUN_WITH_STACK "mov %rsp, %rdi\ncall run"

static inline long arch_syscall(long number, long a, long b, long c, long d) {
    long result;
    register long r10 __asm__("r10") = d;
    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10)
                     : "rcx", "r11", "memory");
    return result;
}

#else /* arm64 */

enum { SYS_read = 63, SYS_write = 64, SYS_close = 57, SYS_writev = 66, SYS_nanosleep = 101 };
enum { SYS_exit_group = 94, SYS_openat = 56, SYS_unlinkat = 35, SYS_getrandom = 278 };
enum { SYS_clone = 220, SYS_execve = 221, SYS_wait4 = 260, SYS_kill = 129, SYS_setpgid = 154 };
enum { SYS_rt_sigprocmask = 135, SYS_rt_sigtimedwait = 137 };

#define CALL_RUN_WITH_STACK "mov x0, sp\nbl run"

static inline long arch_syscall(long number, long a, long b, long c, long d) {
    register long x0 __asm__("x0") = a, x1 __asm__("x1") = b, x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d, x8 __asm__("x8") = number;
    __asm__ volatile("svc #0" : "+r"(x0) : "r"(x1), "r"(x2), "r"(x3), "r"(x8) : "memory");
    return x0;
}

#endif
