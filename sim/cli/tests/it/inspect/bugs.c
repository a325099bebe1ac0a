// Crashes after a second if it has an argument. Otherwise two threads deadlock.
#include <pthread.h>
#include <unistd.h>

static pthread_mutex_t first = PTHREAD_MUTEX_INITIALIZER, second = PTHREAD_MUTEX_INITIALIZER;
static volatile int *volatile invalid;

static void lock_both(pthread_mutex_t *one, pthread_mutex_t *other) {
    pthread_mutex_lock(one);
    sleep(1);
    pthread_mutex_lock(other);
}

static void *refund(void *unused) {
    lock_both(&second, &first);
    return unused;
}

static void charge(void) { lock_both(&first, &second); }

static void corrupt(void) { *invalid = 1; }

int main(int count, char **arguments) {
    pthread_t thread;
    if (count > 1) {
        sleep(1);
        corrupt();
    }
    pthread_create(&thread, 0, refund, 0);
    charge();
}
