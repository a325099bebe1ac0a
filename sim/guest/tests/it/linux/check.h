// Assertions for programs that run both natively and as a guest.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition) ((condition) || dprintf(1, "line %d: %s (errno %d)\n", __LINE__, #condition, errno))
#define FAILS(call, error) CHECK((call) == -1 && errno == (error))
#define MS(ms) (&(struct timespec){0, (ms) * 1000000})

static void ignore(int signal) {}

static void handle(int signal, int flags) {
    sigaction(signal, &(struct sigaction){.sa_handler = ignore, .sa_flags = flags}, NULL);
}

static int exit_status(int child) {
    int status = -1;
    return waitpid(child, &status, 0), status;
}

// Returns true if a file in /proc/TID contains the text.
static int proc_has(int tid, const char *name, const char *text) {
    char buffer[4096] = "";
    sprintf(buffer, "/proc/%d/%s", tid, name);
    int fd = open(buffer, O_RDONLY), length = read(fd, buffer, sizeof buffer - 1);
    return close(fd), length > 0 && (buffer[length] = 0, strstr(buffer, text));
}

// Waits for up to 30 s until a thread is in a state such as `") S"`.
static int reaches(int tid, const char *state) {
    for (int tries = 0; tries < 3000; tries++, usleep(10000)) if (proc_has(tid, "stat", state)) return 1;
    return 0;
}
