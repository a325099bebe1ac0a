#include "check.h"
#include <pty.h>
#include <sys/epoll.h>

// Starts a session leader on a new terminal, which waits for a signal.
static int start_session(int *master) {
    int child = forkpty(master, NULL, NULL, NULL);
    if (!child) handle(SIGWINCH, 0), pause(), _exit(7);
    return CHECK(reaches(child, ") S")), child;
}

int main(void) {
    int master, slave, epoll = epoll_create1(0);
    char text[64];
    signal(SIGINT, SIG_DFL), signal(SIGHUP, SIG_DFL); // a background job inherits ignored signals
    struct epoll_event event = {EPOLLIN};
    CHECK(!openpty(&master, &slave, NULL, NULL, NULL) && !epoll_ctl(epoll, EPOLL_CTL_ADD, master, &event));
    // The number of reads is part of the trace, so it must not depend on the kernel's timing.
    for (int round = 0; round < 100; round++) {
        CHECK(write(master, "a\n", 2) == 2 && write(master, "b\n", 2) == 2);
        CHECK(read(slave, text, 64) == 2 && read(slave, text, 64) == 2 && write(slave, "c\nd\n", 4) == 4);
        while (!epoll_wait(epoll, &event, 1, 0)) usleep(100);
        for (int length = 0; length < 12;) length += read(master, text + length, 64 - length);
        CHECK(!memcmp(text, "a\r\nb\r\nc\r\nd\r\n", 12));
    }

    int child = start_session(&master);
    CHECK(write(master, "\3", 1) == 1 && exit_status(child) == SIGINT);
    child = start_session(&master);
    CHECK(!ioctl(master, TIOCSWINSZ, &(struct winsize){24, 80}) && exit_status(child) == 7 << 8);
    child = start_session(&master);
    CHECK(!close(master) && exit_status(child) == SIGHUP);
    return puts("done"), 0;
}
