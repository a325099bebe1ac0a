// A guest with one bug per mode. It logs a line when the bug is triggered, and exits with status 1
// only seconds later. Other rounds have the same random events without consequences.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { ROUNDS = 20, CRITICAL = 12, ROUND_US = 200000, INCREMENTS = 300 };

static volatile int counter;

static int send_datagrams(void) {
    struct addrinfo hints = {.ai_family = AF_INET}, *to;
    while (getaddrinfo("receiver", "7000", &hints, &to)) usleep(ROUND_US);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    sleep(1);
    for (char round = 0; round < ROUNDS; round++, usleep(ROUND_US)) {
        printf("sending %d\n", round);
        for (char part = 0; part < 2; part++, usleep(500))
            sendto(fd, (char[]){round, part}, 2, 0, to->ai_addr, to->ai_addrlen);
    }
    return pause();
}

// Returns true if the critical round's second datagram is lost, or arrives before the first.
static int receive_datagrams(int needs_order) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(7000)};
    int fd = socket(AF_INET, SOCK_DGRAM, 0), last_part = -1, has_second = 0;
    bind(fd, (struct sockaddr *)&address, sizeof address);
    sleep(6);
    for (char data[2]; recv(fd, data, 2, MSG_DONTWAIT) == 2;)
        if (data[0] == CRITICAL) last_part = data[1], has_second |= data[1];
    return needs_order ? last_part == 0 : !has_second;
}

// Returns true if a power loss has discarded the unsynced write of an earlier process.
static int lose_write(void) {
    int fd = open("/data/log", O_RDWR | O_CREAT | O_APPEND, 0600);
    off_t size = lseek(fd, 0, SEEK_END);
    if (size > 0) return size == 1;
    write(fd, "a", 1), fsync(fd), fsync(open("/data", O_RDONLY)), write(fd, "b", 1);
    return 0;
}

static void *increment(void *unused) {
    for (int i = 0; i < INCREMENTS; i++) {
        int value = counter;
        counter = value + 1;
        for (volatile int work = 0; work < 4; work++) {}
    }
    return unused;
}

// Returns true if the random event of this mode occurs in one round.
static int is_triggered(const char *mode, int round) {
    unsigned char byte = 255;
    if (!strcmp(mode, "getrandom")) getrandom(&byte, 1, 0);
    if (!strcmp(mode, "urandom")) read(open("/dev/urandom", O_RDONLY), &byte, 1);
    if (!strcmp(mode, "disk")) return write(open("/data/log", O_WRONLY | O_CREAT | O_APPEND, 0600), "a", 1) < 0;
    if (!strcmp(mode, "race") && round % 6 == 0) {
        pthread_t threads[2];
        counter = 0;
        for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, increment, NULL);
        for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
        return counter != 2 * INCREMENTS;
    }
    return byte < 50;
}

int main(int argc, char **argv) {
    const char *mode = argv[argc - 1];
    int has_failed = 0;
    setlinebuf(stdout);
    if (!strcmp(mode, "send")) return send_datagrams();
    if (!strcmp(mode, "loss") || !strcmp(mode, "order")) has_failed = receive_datagrams(mode[0] == 'o');
    else if (!strcmp(mode, "power")) has_failed = lose_write(), sleep(2);
    else
        for (int round = 0; round < ROUNDS; round++, usleep(ROUND_US)) {
            printf("round %d\n", round);
            if (is_triggered(mode, round) && round == CRITICAL) has_failed = 1, puts("triggered");
        }
    return has_failed ? 1 : pause();
}
