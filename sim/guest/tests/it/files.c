// Changes files in /tmp from argv[1] microseconds before the next whole second.
// After a restart, prints how far it got.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { FILES = 10, BLOCKS = 30 };
static char block[16384];

static char *name(int index) {
    static char text[32];
    sprintf(text, "/tmp/%d", index);
    return text;
}

static const char *progress(long done, long all) {
    return done == 0 ? "none" : done == all ? "all" : "some";
}

static void report(void) {
    struct stat it;
    int removed = 0;
    for (int i = 0; i < FILES; i++) removed += access(name(i), F_OK) != 0;
    stat("/tmp/state", &it);
    const char *state = it.st_size == 0 ? "empty" : it.st_size == 1 ? "old" : "new";
    stat("/tmp/large", &it);
    printf("%s %s %s\n", state, progress(removed, FILES), progress(it.st_size, BLOCKS * sizeof block));
}

int main(int argc, char **argv) {
    if (access("/tmp/state", F_OK) == 0) return report(), 0;
    for (int i = 0; i < FILES; i++) close(creat(name(i), 0644));
    close(creat("/tmp/large", 0644));
    if (write(creat("/tmp/state", 0644), "1", 1) != 1) return 1;
    usleep(950000); // only short sleeps are exact
    struct timespec start = {time(NULL), 1000000000 - 1000 * atol(argv[1])};
    clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &start, NULL);
    int state = open("/tmp/state", O_WRONLY | O_TRUNC);
    // As a shell's redirection does.
    if (dup2(state, 1) < 0 || close(state) || write(1, "22", 2) != 2) return 1;
    for (int i = 0; i < FILES; i++) unlink(name(i));
    int large = open("/tmp/large", O_WRONLY);
    close(creat("/tmp/log", 0644)); // the writes to the first file still take time
    for (int i = 0; i < BLOCKS; i++)
        if (write(large, block, sizeof block) < 0) return 1;
    pause();
}
