// Stops and continues a child many times, and counts the SIGCHLDs that arrive after each SIGCONT.
#define _GNU_SOURCE
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile sig_atomic_t is_notified;

static void on_child(int signal) { is_notified = 1; }

int main(void) {
    sigaction(SIGCHLD, &(struct sigaction){.sa_handler = on_child, .sa_flags = SA_RESTART}, NULL);
    pid_t child = fork();
    // With this policy, the child has a high scheduling latency on a busy machine.
    if (child == 0) sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){0});
    while (child == 0) raise(SIGSTOP);
    int notified = 0;
    for (int i = 0; i < 50; i++) {
        waitpid(child, NULL, WUNTRACED);
        is_notified = 0;
        kill(child, SIGCONT);
        notified += is_notified;
    }
    printf("notified %d\n", notified);
}
