// A fault terminates a process that blocks or ignores its signal. With musl and recent glibc, `abort` in an init process ends in this way.
#include "check.h"

int main(int count, char **words) {
    sigset_t all;
    sigfillset(&all);
    if (!strcmp(words[1], "blocked")) handle(SIGSEGV, 0), sigprocmask(SIG_BLOCK, &all, NULL);
    else signal(SIGSEGV, SIG_IGN);
    dprintf(1, "%s\n", words[1]);
    return *(volatile int *)8 & 0;
}
