#include "check.h"
#include <pthread.h>

static void *sleeper(void *unused) { return pause(), unused; }

int main(void) {
    CHECK(proc_has(getpid(), "stat", ") R") && proc_has(getpid(), "status", "TracerPid:\t0\n"));
    int child = fork();
    if (!child) return pause();
    CHECK(reaches(child, ") S") && proc_has(child, "status", "State:\tS (sleeping)\n"));
    kill(child, SIGSTOP);
    CHECK(reaches(child, ") T") && proc_has(child, "status", "State:\tT (stopped)\n"));
    kill(child, SIGKILL);
    CHECK(reaches(child, ") Z") && proc_has(child, "wchan", "0"));

    pthread_t thread;
    if (!(child = fork())) pthread_create(&thread, NULL, sleeper, NULL), syscall(SYS_exit, 0);
    CHECK(reaches(child, ") Z"));
    kill(child, SIGKILL);
    return puts("done"), 0;
}
