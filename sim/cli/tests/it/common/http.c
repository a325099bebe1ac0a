// An HTTP client and server on port 80, for tests that need no particular program.
//
//   http get HOST[/PATH] [SECONDS]   succeeds after any response; the exit statuses are those of curl
//   http serve [SECONDS]             serves files; exits if idle for this duration after a request
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

enum { USAGE = 2, UNRESOLVED = 6, REFUSED = 7, TIMED_OUT = 28, NO_RESPONSE = 52 };

static void on_timeout(int number) { _exit(TIMED_OUT); }

static void set_timeout(const char *seconds) {
    long us = seconds ? atof(seconds) * 1e6 : 0;
    signal(SIGALRM, on_timeout);
    setitimer(ITIMER_REAL, &(struct itimerval){.it_value = {us / 1000000, us % 1000000}}, NULL);
}

static int get(char *path, const char *timeout) {
    char *host = strsep(&path, "/"), response[4096];
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *address;
    set_timeout(timeout);
    if (getaddrinfo(host, "80", &hints, &address)) return UNRESOLVED;
    int peer = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(peer, address->ai_addr, address->ai_addrlen)) return REFUSED;
    dprintf(peer, "GET /%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", path ? path : "", host);
    ssize_t length, total = 0;
    while ((length = read(peer, response, sizeof response)) > 0) total += length;
    return length == 0 && total > 0 ? 0 : NO_RESPONSE;
}

// Responds with the first 4 KiB of a file. The body for a directory is empty.
static void respond(int peer) {
    char request[4096] = "", path[256], body[4096];
    if (read(peer, request, sizeof request - 1) <= 0 || sscanf(request, "GET %255s", path) != 1) return;
    int file = open(path, O_RDONLY), length = read(file, body, sizeof body);
    if (length < 0) length = 0;
    dprintf(peer, "HTTP/1.0 %s\r\nContent-Length: %d\r\n\r\n%.*s", file < 0 ? "404 Not Found" : "200 OK",
            length, length, body);
    close(file);
}

static int serve(const char *idle_timeout) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(80)};
    int listener = socket(AF_INET, SOCK_STREAM, 0), peer;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 16)) return 1;
    while ((peer = accept(listener, NULL, NULL)) >= 0) {
        respond(peer);
        close(peer);
        set_timeout(idle_timeout);
    }
    return 1;
}

int main(int count, char **args) {
    signal(SIGPIPE, SIG_IGN);
    if (count > 2 && !strcmp(args[1], "get")) return get(args[2], args[3]);
    if (count > 1 && !strcmp(args[1], "serve")) return serve(args[2]);
    return USAGE;
}
