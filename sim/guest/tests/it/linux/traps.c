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
#endif
    return puts("done"), 0;
}
