#include "check.h"
#include <sys/personality.h>
#include <sys/prctl.h>

int main(void) {
    CHECK(personality(PER_LINUX) == 0 && personality(0xffffffff) == 0);
    CHECK(proc_has(getpid(), "personality", "04040000"));
    FAILS(personality(ADDR_NO_RANDOMIZE), EPERM);
    FAILS(prctl(PR_SET_TSC, PR_TSC_ENABLE), EPERM);
#ifdef __x86_64__
    FAILS(syscall(SYS_arch_prctl, 0x1012, 1), EPERM); // ARCH_SET_CPUID

    // A trapped instruction changes neither the handler of SIGSEGV nor the signal mask.
    handle(SIGSEGV, 0);
    for (int is_blocked = 0; is_blocked < 2; is_blocked++) {
        sigset_t mask;
        struct sigaction action;
        sigemptyset(&mask), sigaddset(&mask, SIGSEGV);
        sigprocmask(is_blocked ? SIG_BLOCK : SIG_UNBLOCK, &mask, NULL);
        __asm__ volatile("rdtsc" ::: "rax", "rdx");
        CHECK(!sigaction(SIGSEGV, NULL, &action) && action.sa_handler == ignore);
        CHECK(!sigprocmask(SIG_BLOCK, NULL, &mask) && sigismember(&mask, SIGSEGV) == is_blocked);
    }
#endif
    return puts("done"), 0;
}
