// Two processes claim slots in shared memory, and count the slots that the other claimed meanwhile. That
// needs a preemption between two reads. The argument selects a lock: none, mutex, spin or file.
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static struct {
    pthread_mutex_t mutex;
    pthread_spinlock_t spin;
    volatile int next, duplicates;
    char buffer[1 << 14];
} *shared;
static int file;

static void set_locked(const char *kind, int is_locked) {
    struct flock range = {.l_type = is_locked ? F_WRLCK : F_UNLCK};
    if (!strcmp(kind, "mutex")) (is_locked ? pthread_mutex_lock : pthread_mutex_unlock)(&shared->mutex);
    if (!strcmp(kind, "spin")) (is_locked ? pthread_spin_lock : pthread_spin_unlock)(&shared->spin);
    if (!strcmp(kind, "file")) fcntl(file, F_SETLKW, &range);
}

int main(int count, char **args) {
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutex_init(&shared->mutex, &attributes);
    pthread_spin_init(&shared->spin, PTHREAD_PROCESS_SHARED);
    file = open("/tmp/lock", O_RDWR | O_CREAT, 0600);
    pid_t child = fork();
    sleep(5);
    for (int i = 0; i < 100; i++) {
        usleep(2000);
        if (i % 50 == 0) memset(shared->buffer, i, sizeof shared->buffer);
        if (i % 10 == 0 && pwrite(file, shared->buffer, 1, 0) != 1) perror("pwrite");
        set_locked(args[1], 1);
        int slot = shared->next;
        if (shared->next != slot) shared->duplicates++;
        __atomic_fetch_add(&shared->next, 1, __ATOMIC_RELAXED);
        set_locked(args[1], 0);
    }
    if (child && wait(NULL)) printf("duplicates %d\n", shared->duplicates);
}
