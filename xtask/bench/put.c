// An etcd client: `put HOST COUNT`. Writes 50 keys per second through the JSON gateway, over one connection.
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static int connect_to(const char *host) {
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    for (;; usleep(200000)) {
        if (getaddrinfo(host, "2379", &hints, &found)) continue;
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        int failed = connect(fd, found->ai_addr, found->ai_addrlen);
        freeaddrinfo(found);
        if (!failed) return fd;
        close(fd);
    }
}

// Returns true if etcd acknowledged the write. The key is eight digits, which is valid Base64.
static int put(int fd, int key) {
    char request[128], response[4096];
    // In Shadow, `dprintf` fails on a socket.
    sprintf(request, "POST /v3/kv/put HTTP/1.1\r\nHost: etcd\r\nContent-Length: 33\r\n\r\n{\"key\":\"%08d\",\"value\":\"AAAA\"}", key);
    if (write(fd, request, strlen(request)) < 0) exit(1);
    ssize_t length = read(fd, response, sizeof response - 1);
    if (length <= 0) exit(1);
    response[length] = 0;
    return strstr(response, "\"revision\"") != NULL;
}

int main(int argc, char **argv) {
    if (argc != 3) return 2;
    int fd = connect_to(argv[1]), count = atoi(argv[2]);
    while (!put(fd, 0)) usleep(200000);
    struct timespec due;
    clock_gettime(CLOCK_MONOTONIC, &due);
    for (int key = 1; key < count; key++) {
        due.tv_nsec += 20000000;
        due.tv_sec += due.tv_nsec / 1000000000;
        due.tv_nsec %= 1000000000;
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
        if (!put(fd, key)) return 1;
    }
    dprintf(1, "puts complete\n");
    pause();
}
