// Prints the microseconds that 100 waits of 20 µs take with each kind of timeout.
#define _GNU_SOURCE
#include <linux/futex.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static long now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

#define MEASURE(name, ...) { \
    long start = now_us(); \
    for (int i = 0; i < 100; i++) { struct timespec wait = {0, 20000}; __VA_ARGS__; } \
    printf("%s %ld\n", name, now_us() - start); \
}

int main(void) {
    int word = 0, epoll = epoll_create1(0), timer = timerfd_create(CLOCK_MONOTONIC, 0);
    struct epoll_event event;
    uint64_t count;
    MEASURE("usleep", usleep(20))
    MEASURE("zero", usleep(0))
    MEASURE("nanosleep", syscall(SYS_nanosleep, &wait, NULL))
    MEASURE("ppoll", ppoll(NULL, 0, &wait, NULL))
    MEASURE("pselect", pselect(0, NULL, NULL, NULL, &wait, NULL))
    MEASURE("epoll_pwait2", syscall(SYS_epoll_pwait2, epoll, &event, 1, &wait, NULL, 8))
    MEASURE("futex", syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, 0, &wait))
    MEASURE("timerfd", timerfd_settime(timer, 0, &(struct itimerspec){.it_value = wait}, NULL); read(timer, &count, 8))
    MEASURE("poll", poll(NULL, 0, 1))
    MEASURE("long", poll(NULL, 0, 150))
}
