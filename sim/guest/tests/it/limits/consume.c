// Consumes a resource in the way that its argument names, and prints its progress in MiB.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define MIB (1L << 20)
#define TOTAL 1200
#define IS(name) !strcmp(argv[1], name)

static char *map(long bytes, int flags, int fd) {
    return mmap(NULL, bytes, PROT_READ | PROT_WRITE, flags | MAP_NORESERVE, fd, 0);
}

static void touch(volatile char *memory, long bytes) {
    for (long offset = 0; offset < bytes; offset += 4096) memory[offset] = 1;
}

static void *idle(void *unused) { return pause(), unused; }

int main(int argc, char **argv) {
    static char zeros[MIB];
    setlinebuf(stdout);
    if (IS("no-syscalls")) touch(map(TOTAL * MIB, MAP_PRIVATE | MAP_ANONYMOUS, -1), TOTAL * MIB);
    if (IS("fallocate")) fallocate(memfd_create("", 0), 0, 0, TOTAL * MIB);
    if (IS("within-limit")) {
        // Released shared memory and pages shared after `fork` do not add up.
        for (int round = 0; round < 6; round++) {
            char *shared = map(10 * MIB, MAP_SHARED | MAP_ANONYMOUS, -1);
            touch(shared, 10 * MIB);
            munmap(shared, 10 * MIB);
        }
        touch(malloc(20 * MIB), 20 * MIB);
        for (int child = 0; child < 3; child++) if (!fork()) return sleep(1);
        while (wait(NULL) > 0);
        return puts("done"), 0;
    }
    if (IS("filled-later") || IS("single-bytes")) {
        static int ends[2500][2];
        for (int pair = 0; pair < 2500; pair++) if (pipe(ends[pair])) return 1;
        puts("created");
        int length = IS("single-bytes") ? 1 : MIB / 32;
        for (int count = 0; count < 5000; count++) if (write(ends[count % 2500][1], zeros, length) < 0) return 1;
        return puts("done"), 0;
    }
    int fd = argv[1][0] == '/' ? open(argv[1], O_CREAT | O_WRONLY, 0600) : memfd_create("", 0);
    for (int count = 1; count <= TOTAL; count++) {
        pthread_t thread;
        if (IS("heap")) {
            touch(malloc(MIB), MIB);
        } else if (IS("system-v")) {
            char *segment = shmat(shmget(IPC_PRIVATE, MIB, 0600), NULL, 0);
            touch(segment, MIB);
            shmdt(segment);
        } else if (IS("anonymous-shared") || IS("dev-zero")) {
            char *shared = IS("dev-zero") ? map(MIB, MAP_SHARED, open("/dev/zero", O_RDWR)) : map(MIB, MAP_SHARED | MAP_ANONYMOUS, -1);
            touch(shared, MIB);
            madvise(shared, MIB, MADV_DONTNEED); // the pages stay allocated
        } else if (IS("pipes")) {
            int ends[2];
            if (pipe2(ends, O_NONBLOCK) || write(ends[1], zeros, MIB) < 0) return 1;
        } else if (IS("sockets")) {
            for (int ends[2], pair = 0; pair < 16; pair++)
                if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) || write(ends[1], zeros, MIB / 16) < 0) return 1;
        } else if (IS("empty-pipes")) {
            for (int ends[2], pair = 0; pair < 6; pair++) if (pipe(ends) || close(ends[1])) return 1;
        } else if (IS("threads")) {
            if (pthread_create(&thread, NULL, idle, NULL)) return puts("denied"), 0;
        } else if (IS("zombies") || IS("reaped")) {
            int child = fork();
            if (child <= 0) return child < 0 && puts("denied") < 0;
            IS("reaped") ? wait(NULL) : usleep(1000);
            if (count == 30) return puts("done"), 0;
        } else if (argc > 2 ? fallocate(fd, 0, 0, count * MIB) : write(fd, zeros, MIB) != MIB) {
            return puts("denied"), 0;
        }
        printf("%d\n", count);
    }
    return 0;
}
