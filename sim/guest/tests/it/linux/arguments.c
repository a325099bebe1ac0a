#include "check.h"
#include <poll.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/socket.h>

int main(void) {
    void *none = mmap(NULL, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    void *read_only = mmap(NULL, 4096, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    struct timespec negative = {-1, 0}, denormal = {0, 1000000000};
    struct epoll_event event;
    long word = 0, cpus[128];
    int ends[2], epoll = epoll_create1(0);
    CHECK(!pipe(ends));
    FAILS(read(ends[1], &word, 1), EBADF);
    struct sockaddr kernel = {AF_NETLINK};
    FAILS(syscall(SYS_sendto, socket(AF_NETLINK, SOCK_RAW, 0), "", -1L, 0, &kernel, sizeof kernel), EMSGSIZE);

    FAILS(syscall(SYS_ppoll, none, 1, NULL, NULL, 8), EFAULT);
    FAILS(syscall(SYS_ppoll, NULL, -1, NULL, NULL, 8), EINVAL);
    FAILS(syscall(SYS_ppoll, NULL, 0, &denormal, NULL, 8), EINVAL);
    FAILS(syscall(SYS_ppoll, NULL, 0, NULL, &word, 4), EINVAL);
    struct { fd_set set; long after; } guarded = {.after = -1};
    FAILS(pselect(-1, &guarded.set, NULL, NULL, MS(1), NULL), EINVAL);
    FAILS(pselect(1, none, NULL, NULL, NULL, NULL), EFAULT);
    FAILS(pselect(1, read_only, NULL, NULL, MS(1), NULL), EFAULT);
    FAILS(pselect(0, NULL, NULL, NULL, &negative, NULL), EINVAL);
    CHECK(pselect(65536, &guarded.set, NULL, NULL, MS(1), NULL) == 0 && guarded.after == -1);
    FAILS(epoll_wait(epoll, &event, 0, -1), EINVAL);
    FAILS(epoll_wait(ends[0], &event, 1, -1), EINVAL);
    FAILS(epoll_pwait(epoll, &event, 1, -1, none), EFAULT);

    FAILS(syscall(SYS_getrandom, read_only, 8, 0), EFAULT);
    FAILS(syscall(SYS_getrandom, &word, 8, 64), EINVAL);
    FAILS(syscall(SYS_sysinfo, read_only), EFAULT);
    FAILS(syscall(SYS_getcpu, none, NULL, NULL), EFAULT);
    FAILS(syscall(SYS_prlimit64, 0, RLIMIT_NPROC, NULL, none), EFAULT);
    FAILS(syscall(SYS_prlimit64, 0, RLIMIT_NPROC, (long[]){2, 1}, NULL), EINVAL);
    FAILS(syscall(SYS_sched_getaffinity, 0, 0, cpus), EINVAL);
    FAILS(syscall(SYS_sched_getaffinity, -1, sizeof cpus, cpus), ESRCH);
    FAILS(syscall(SYS_sched_getaffinity, getpid(), sizeof cpus, none), EFAULT);

    FAILS(syscall(SYS_rt_sigsuspend, none, 8), EFAULT);
    FAILS(syscall(SYS_rt_sigtimedwait, none, NULL, NULL, 8), EFAULT);
    FAILS(syscall(SYS_rt_sigtimedwait, &word, NULL, &negative, 8), EINVAL);
    // A signal that is not in the set interrupts the wait.
    handle(SIGUSR1, 0);
    int child = fork();
    if (!child) _exit(syscall(SYS_rt_sigtimedwait, &word, NULL, NULL, 8) != -1 || errno != EINTR);
    CHECK(reaches(child, ") S") && !kill(child, SIGUSR1) && exit_status(child) == 0);

    // `infop` is optional.
    if (!(child = fork())) usleep(1000), _exit(0);
    CHECK(!syscall(SYS_waitid, P_PID, child, NULL, WEXITED | WNOWAIT, NULL));
    CHECK(!syscall(SYS_waitid, P_PID, child, NULL, WEXITED, NULL));
    FAILS(waitpid(child, NULL, WNOHANG), ECHILD);

    // After `SA_RESETHAND`, the second signal has the default action and does not interrupt a sleep.
    handle(SIGWINCH, SA_RESETHAND), raise(SIGWINCH);
    if (!(child = fork())) _exit(usleep(10000) || kill(getppid(), SIGWINCH));
    CHECK(!nanosleep(MS(50), NULL) && exit_status(child) == 0);
    handle(SIGUSR2, SA_RESETHAND), raise(SIGUSR2);
    if (!(child = fork())) pause(), _exit(0);
    CHECK(reaches(child, ") S") && !kill(child, SIGUSR2) && exit_status(child) == SIGUSR2);
    return puts("done"), 0;
}
