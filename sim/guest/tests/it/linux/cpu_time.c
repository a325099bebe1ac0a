// CPU-time clocks, their timers and limits, and the validation of time arguments.
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(name, ...) printf("%s %s\n", name, (__VA_ARGS__) ? "ok" : "FAILED")
#define FAILS(error, ...) (syscall(__VA_ARGS__) == -1 && errno == error)

static volatile int caught;
static void on_signal(int signal) { caught = signal; }
static void exit_with_signal(int signal) { _exit(signal); }

static long ms(clockid_t clock) {
    struct timespec now;
    return clock_gettime(clock, &now) ? -1 : now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static long usage_ms(struct rusage *usage) {
    timeradd(&usage->ru_utime, &usage->ru_stime, &usage->ru_utime);
    return usage->ru_utime.tv_sec * 1000 + usage->ru_utime.tv_usec / 1000;
}

static long used_ms(int who) {
    struct rusage usage;
    getrusage(who, &usage);
    return usage_ms(&usage);
}

static long scan(const char *path, const char *format) {
    long first = 0, second = 0;
    FILE *file = fopen(path, "r");
    return file && fscanf(file, format, &first, &second) ? first + second : -1;
}

static void *compute(void *unused) {
    while (ms(CLOCK_THREAD_CPUTIME_ID) < 100);
    return unused;
}

// Returns true if an armed timer raises its signal while the thread spins, but not while it sleeps.
static int fires(int number) {
    caught = 0;
    signal(number, on_signal);
    usleep(50000);
    if (caught) return 0;
    while (!caught);
    return caught == number;
}

static int status_at_limit(rlim_t soft, rlim_t hard) {
    int status;
    if (!fork()) {
        signal(SIGXCPU, exit_with_signal);
        setrlimit(RLIMIT_CPU, &(struct rlimit){soft, hard});
        for (;;);
    }
    wait(&status);
    return status;
}

int main(void) {
    setlinebuf(stdout);
    usleep(200000);
    CHECK("sleep", ms(CLOCK_PROCESS_CPUTIME_ID) < 50);
    pthread_t thread;
    pthread_create(&thread, NULL, compute, NULL);
    pthread_join(thread, NULL);
    clockid_t process, self;
    clock_getcpuclockid(getpid(), &process);
    pthread_getcpuclockid(pthread_self(), &self);
    CHECK("clocks", ms(process) >= 100 && ms(self) >= 0 && ms(self) < 50);
    CHECK("getrusage", used_ms(RUSAGE_SELF) >= 99 && used_ms(RUSAGE_THREAD) < 50);
    const char *stat = "%*d %*s %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %ld %ld";
    CHECK("stat", scan("/proc/self/stat", stat) >= 8 && scan("/proc/thread-self/stat", stat) < 5);
    const char *start = "%*d %*s %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %ld";
    CHECK("starttime", ms(CLOCK_BOOTTIME) - 10 * scan("/proc/self/stat", start) < 60000UL);
    long cgroup_us = scan("/sys/fs/cgroup/cpu.stat", "usage_usec %ld");
    CHECK("cgroup", cgroup_us == -1 || cgroup_us >= 99000);

    struct rusage usage;
    struct tms ticks;
    if (!fork()) _exit(compute(NULL) != NULL);
    syscall(SYS_waitid, P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOWAIT, &usage);
    CHECK("waitid", usage_ms(&usage) >= 99 && used_ms(RUSAGE_CHILDREN) == 0);
    wait4(-1, NULL, WNOHANG, &usage);
    CHECK("wait4", usage_ms(&usage) >= 99 && used_ms(RUSAGE_CHILDREN) >= 99);
    times(&ticks);
    CHECK("times", ticks.tms_utime + ticks.tms_stime >= 8 && ticks.tms_cutime + ticks.tms_cstime >= 8);

    struct itimerval soon = {.it_value = {0, 20000}};
    CHECK("prof", !setitimer(ITIMER_PROF, &soon, NULL) && fires(SIGPROF));
    CHECK("virtual", !setitimer(ITIMER_VIRTUAL, &soon, NULL) && fires(SIGVTALRM));
    timer_t timer;
    timer_create(CLOCK_THREAD_CPUTIME_ID, NULL, &timer);
    struct itimerspec setting = {.it_value = {0, 20000000}};
    CHECK("posix", !timer_settime(timer, 0, &setting, NULL) && fires(SIGALRM));
    CHECK("soft", status_at_limit(1, 2) == SIGXCPU << 8);
    CHECK("hard", status_at_limit(1, 1) == SIGKILL);

    // This time has passed on the realtime clock, but not on the monotonic clock.
    int fd = timerfd_create(CLOCK_REALTIME, 0);
    timerfd_settime(fd, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = {500000000}}, NULL);
    usleep(1000);
    CHECK("absolute", !timerfd_gettime(fd, &setting) && setting.it_value.tv_sec == 0);
    struct timex state = {0};
    CHECK("adjtimex", adjtimex(&state) >= 0 && state.time.tv_sec / 2 - time(NULL) / 2 + 1 <= 2UL);
    setting.it_value.tv_nsec = -1;
    CHECK("EINVAL", FAILS(EINVAL, SYS_clock_gettime, 99, &setting) && FAILS(EINVAL, SYS_getrusage, -2, &usage)
        && FAILS(EINVAL, SYS_timerfd_create, -1, 0) && FAILS(EINVAL, SYS_timerfd_settime, fd, 0, &setting, NULL));
    CHECK("EFAULT", FAILS(EFAULT, SYS_gettimeofday, 8L, NULL) && FAILS(EFAULT, SYS_getitimer, ITIMER_REAL, 8L));
    CHECK("EBADF", FAILS(EBADF, SYS_timerfd_gettime, -1, &setting));
}
