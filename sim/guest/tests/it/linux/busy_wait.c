// Busy-wait loops that change memory. The counts that they print must be the same in every run.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

static volatile int stage;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static atomic_long checks;
static volatile struct { unsigned count, neighbour; } polls = {7, 5};

static void *advance(void *unused) {
    for (int next = 1; next <= 2; next++) {
        usleep(100000);
        pthread_mutex_lock(&mutex);
        stage = next;
        pthread_mutex_unlock(&mutex);
    }
    return unused;
}

// Like MongoDB 8's oplog writer while the server becomes primary.
static __attribute__((noinline)) int poll_under_lock(void) {
    atomic_fetch_add(&checks, 1);
    pthread_mutex_lock(&mutex);
    int current = stage;
    polls.count += 3;
    pthread_mutex_unlock(&mutex);
    return current;
}

int main(void) {
    setlinebuf(stdout);
    pthread_t thread;
    pthread_create(&thread, NULL, advance, NULL);
    unsigned long spins = 0;
    while (stage < 1) spins++;
    printf("register %lu\n", spins);
    while (poll_under_lock() < 2);
    if (polls.count == (unsigned)(7 + 3 * checks) && polls.neighbour == 5) printf("locked %ld\n", checks);
    pthread_join(thread, NULL);
    // A loop that ends by itself must not be skipped.
    volatile long done = 0;
    while (done != 150000000) done++;
    printf("finite %ld\n", done);
    return 0;
}
