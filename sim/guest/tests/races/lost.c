// Two threads, each of which reads a number, computes, and writes it back.
#include <pthread.h>
#include <stdio.h>
volatile long total, noise;
static void *work(void *unused) {
    for (int i = 0; i < 1000; i++) {
        long seen = total;
        for (int j = 0; j < 100; j++) noise = j;
        total = seen + 1;
    }
    return unused;
}
int main(void) {
    pthread_t threads[2];
    for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, work, NULL);
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    printf("total %ld\n", total);
    return total != 2000;
}
