// Syscalls that sleep in the kernel: opens of FIFOs, splice, and transfers that exceed a buffer.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

// Repeats an attempt while the other side has not yet blocked.
#define UNTIL(condition) while (!(condition)) usleep(1000)
#define CHILD(code) if (!fork()) { code; _exit(0); }
#define SHOW(name, value) printf("%s: %ld\n", name, (long)(value))

static char data[1 << 20];
static volatile int handler_tid, has_started;
static void on_signal(int signal) { handler_tid = gettid(); }
static void *open_reader(void *_) { has_started = 1; return (void *)(long)open("f", O_RDONLY); }
static int status(void) { int status; wait(&status); return status; }
static void handle(int signal, int flags) {
    sigaction(signal, &(struct sigaction){.sa_handler = on_signal, .sa_flags = flags}, 0);
}
static long drain(int fd) {
    long total = 0, count;
    while ((count = read(fd, data, sizeof data)) > 0) total += count;
    close(fd);
    return total;
}

static void fifos(void) {
    int fd;
    handle(SIGCHLD, 0);
    CHILD(UNTIL((fd = open("f", O_WRONLY | O_NONBLOCK)) >= 0); write(fd, "abc", 3); unlink("f"));
    fd = open("f", O_RDONLY);
    signal(SIGCHLD, SIG_DFL);
    SHOW("flags", (fcntl(fd, F_GETFL) & O_NONBLOCK) | fcntl(fd, F_GETFD));
    status();
    struct pollfd polled = {fd, POLLIN};
    poll(&polled, 1, -1);
    SHOW("events", polled.revents);
    SHOW("reader first", drain(fd));

    mkfifo("f", 0600);
    CHILD(write(creat("f", 0600), "ab", 2));
    usleep(5000);
    SHOW("writer first", drain(open("f", O_RDONLY)));
    status();

    for (int i = 0; i < 2; i++) CHILD(_exit(open("f", O_WRONLY) < 0));
    usleep(5000);
    SHOW("writers that returned without a reader", waitpid(-1, 0, WNOHANG));
    UNTIL((close(open("f", O_RDONLY | O_NONBLOCK)), waitpid(-1, 0, WNOHANG) < 0));
    puts("a reader that closes at once releases them");

    handle(SIGALRM, 0);
    ualarm(5000, 5000);
    SHOW("interrupted", open("f", O_RDONLY) < 0 ? errno : 0);
    ualarm(0, 0);
    SHOW("no reader is left", open("f", O_WRONLY | O_NONBLOCK) < 0 ? errno : 0);

    handle(SIGALRM, SA_RESTART);
    CHILD(usleep(5000); kill(getppid(), SIGALRM); usleep(5000); write(open("f", O_WRONLY), "a", 1));
    SHOW("restarted", drain(open("f", O_RDONLY)));
    status();
}

static void signals_go_to_the_main_thread(void) {
    pthread_t thread;
    void *fd;
    int handled = 0;
    pthread_create(&thread, 0, open_reader, 0);
    UNTIL(has_started); // a starting thread unblocks its signals, and may then dequeue a pending one
    for (int i = 0; i < 10; i++) {
        handler_tid = 0;
        ualarm(1000, 0);
        UNTIL(handler_tid);
        handled += handler_tid == getpid();
    }
    SHOW("signals in the main thread", handled);
    close(open("f", O_WRONLY));
    pthread_join(thread, &fd);
    SHOW("empty", drain((long)fd));
}

static void transfers(void) {
    int from[2], to[2], pair[2];
    pipe(from), pipe(to), socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    CHILD(usleep(5000); write(from[1], "abc", 3));
    SHOW("splice", splice(from[0], 0, to[1], 0, 9, 0));
    status();
    handle(SIGALRM, 0);
    ualarm(5000, 5000);
    SHOW("interrupted splice", splice(from[0], 0, to[1], 0, 9, 0) < 0 ? errno : 0);
    ualarm(0, 0);

    struct msghdr message = {.msg_iov = &(struct iovec){data, sizeof data}, .msg_iovlen = 1};
    CHILD(write(pair[1], data, sizeof data); _exit(sendmsg(pair[1], &message, 0) != sizeof data));
    SHOW("recv of everything", recv(pair[0], data, sizeof data, MSG_WAITALL));
    SHOW("recvmsg of everything", recvmsg(pair[0], &message, MSG_WAITALL));
    SHOW("short sendmsg", status());
}

int main(void) {
    char directory[] = "/tmp/sleeping-XXXXXX";
    setbuf(stdout, 0);
    if (chdir(mkdtemp(directory)) || mkfifo("f", 0600)) return 1;
    fifos();
    signals_go_to_the_main_thread();
    transfers();
    return unlink("f") || rmdir(directory);
}
