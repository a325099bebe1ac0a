// Prints which pairs of sockets can share a port, and which of two listeners gets a connection.
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const struct { const char *ip; int is_ipv6_only; } ADDRESSES[] = {
    {"127.0.0.1"}, {"0.0.0.0"}, {"::1"}, {"::"}, {"::", 1},
};
// SO_KEEPALIVE has no effect on binding.
static const int OPTIONS[] = {SO_KEEPALIVE, SO_REUSEADDR, SO_REUSEPORT};
static int port = 20000;

static struct addrinfo *resolve(int address) {
    char service[8];
    struct addrinfo *info;
    sprintf(service, "%d", port);
    if (getaddrinfo(ADDRESSES[address].ip, service, &(struct addrinfo){AI_NUMERICHOST}, &info)) abort();
    return info;
}

static int bound(int type, int address, int option) {
    struct addrinfo *info = resolve(address);
    int fd = socket(info->ai_family, type, 0);
    setsockopt(fd, SOL_SOCKET, OPTIONS[option], &(int){1}, sizeof(int));
    if (info->ai_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &ADDRESSES[address].is_ipv6_only, sizeof(int));
    return bind(fd, info->ai_addr, info->ai_addrlen) ? close(fd), -1 : fd;
}

// Returns `b` or `l` if the second socket fails to bind or to listen.
static char share(int type, int listens_early, int one, int two, int options) {
    int first = bound(type, one, options / 3);
    if (listens_early) listen(first, 1);
    int second = bound(type, two, options % 3);
    char result = second < 0 ? 'b' : type == SOCK_STREAM && (listen(first, 1) || listen(second, 1)) ? 'l' : '.';
    return close(first), close(second), result;
}

// Returns the number of the listener that gets a connection to 127.0.0.1.
static int receiver(int one, int two) {
    struct pollfd fds[] = {{bound(SOCK_STREAM, one, 2), POLLIN}, {bound(SOCK_STREAM, two, 2), POLLIN}};
    listen(fds[0].fd, 1), listen(fds[1].fd, 1);
    struct addrinfo *info = resolve(0);
    if (connect(socket(AF_INET, SOCK_STREAM, 0), info->ai_addr, info->ai_addrlen)) return 0;
    poll(fds, 2, 5000);
    return !!fds[0].revents + 2 * !!fds[1].revents;
}

int main(void) {
    for (int one = 0; one < 5; one++) for (int two = 0; two < 5; two++, port++) {
        printf("%d %d", one, two);
        for (int kind = 0; kind < 3; kind++) {
            putchar(' ');
            for (int options = 0; options < 9; options++)
                putchar(share(kind ? SOCK_STREAM : SOCK_DGRAM, kind == 2, one, two, options));
        }
        if (one != two) printf(" %d", receiver(one, two));
        putchar('\n');
    }
}
