// Uses a pseudoterminal in the way that the argument names.
#include <pty.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define IS(name) !strcmp(arguments[1], name)

int main(int count, char **arguments) {
    int master, slave, value = 1;
    static char data[1000];
    if (openpty(&master, &slave, NULL, NULL, NULL)) return 1;
    for (int round = 0; round < 6; round++) {
        if ((IS("stream") || IS("unread")) && write(slave, data, sizeof data) < 0) return 1;
        if (IS("stream") && read(master, data, sizeof data) != sizeof data) return 1;
    }
    if (IS("newlines")) {
        memset(data, '\n', 50);
        for (int round = 0; round < 4; round++)
            if (write(slave, data, sizeof data) < 0) return 1;
    }
    for (int round = 0; IS("separate") && round < 6; round++)
        if (openpty(&master, &slave, NULL, NULL, NULL) || write(slave, data, sizeof data) < 0) return 1;
    if (IS("incomplete") && write(master, "a\n", 2) + write(master, "b", 1) != 3) return 1;
    if (IS("count")) ioctl(master, FIONREAD, &value);
    if (IS("packet")) ioctl(master, TIOCPKT, &value);
    return puts("done"), 0;
}
