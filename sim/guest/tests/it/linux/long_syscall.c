// A read of /dev/zero returns early if its thread is interrupted. The check for spin loops must not do that.
#include "check.h"
#include <pthread.h>

static volatile int is_set;
static char buffer[64 << 20];

static void *set(void *unused) {
    usleep(100000);
    is_set = 1;
    return unused;
}

int main(void) {
    // A thread that has spun once is checked sooner.
    pthread_create(&(pthread_t){0}, NULL, set, NULL);
    while (!is_set);
    int zero = open("/dev/zero", O_RDONLY);
    for (int round = 0; round < 4; round++) CHECK(read(zero, buffer, sizeof buffer) == sizeof buffer);
    puts("done");
}
