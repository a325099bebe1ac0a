// Computes in the way that the argument selects, while a second thread logs every 400 ms.
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

static volatile unsigned long state = 1;

// The loop uses only registers, so its speed does not depend on store forwarding.
__attribute__((noinline)) void hash(long rounds) {
    unsigned long value = state;
    while (rounds--) value = value * 6364136223846793005ul + 1;
    state = value;
}

static void *beat(void *unused) {
    for (int i = 0; i < 2; i++) {
        usleep(400000);
        write(1, "beat\n", 5);
    }
    return unused;
}

int main(int argc, char **argv) {
    const char *mode = argv[1];
    int epoll = epoll_create1(0);
    struct epoll_event event;
    struct timespec now;
    pthread_t thread;
    pthread_create(&thread, NULL, beat, NULL);
    write(dup(1), "job 7 starts\n", 13);
    if (!strcmp(mode, "late")) usleep(200000);
    if (!strcmp(mode, "endless")) hash(-1);
    for (int i = 0; i < 200 && strcmp(mode, "idle"); i++) {
        hash(500000);
        if (!strcmp(mode, "syscalls") && i % 50 == 0) clock_gettime(CLOCK_MONOTONIC, &now);
        if (!strcmp(mode, "syscalls")) getppid();
        if (!strcmp(mode, "poll")) poll(NULL, 0, 0);
        if (!strcmp(mode, "epoll")) epoll_wait(epoll, &event, 1, 0);
    }
    write(1, "job ends\n", 9);
    pthread_join(thread, NULL);
}
