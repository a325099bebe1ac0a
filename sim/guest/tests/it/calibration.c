// Prints how many clock reads calibration loops need, and what clock reads cost other programs.
#include <poll.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static long now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static long counter_ns(void) {
#ifdef __x86_64__
    return __builtin_ia32_rdtsc();
#else
    long value;
    __asm__ volatile("mrs %0, cntvct_el0" : "=r"(value));
    return value;
#endif
}

// Returns the largest number of reads until a measurement exceeds the threshold, for both parities.
static int calibrate(long (*read_ns)(void), long threshold_ns) {
    int most = 0;
    for (int parity = 0; parity < 2; parity++) {
        usleep(1);
        if (parity) read_ns();
        int reads = 2;
        for (; reads < 100; reads += 2) {
            long start = read_ns();
            if (read_ns() - start > threshold_ns) break;
            poll(NULL, 0, 0); // an intercepted syscall that does not block
        }
        most = reads > most ? reads : most;
    }
    return most;
}

int main(void) {
    for (long threshold_us = 1; threshold_us <= 1000; threshold_us *= 10) {
        printf("clock_%ld %d\n", threshold_us, calibrate(now_ns, threshold_us * 1000));
        printf("counter_%ld %d\n", threshold_us, calibrate(counter_ns, threshold_us * 1000));
    }
    long total_ns = 0;
    for (int request = 0; request < 1000; request++) {
        usleep(10000);
        long start = now_ns();
        for (int i = 0; i < 38; i++) now_ns();
        total_ns += now_ns() - start;
    }
    printf("request_us %ld\n", total_ns / 1000 / 1000);
    long reads = 0;
    for (long end = now_ns() + 1000000000; now_ns() < end;) reads++;
    printf("busy_wait %ld\n", reads);
}
