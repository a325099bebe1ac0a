#include "check.h"
#include <mqueue.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

// Evaluates a condition in a child process, and waits until the child blocks.
#define START(condition) ({ int pid = fork(); if (!pid) _exit(!(condition)); CHECK(reaches(pid, ") S")); pid; })

int main(void) {
    time_t start = time(NULL) - 1;
    int set = semget(IPC_PRIVATE, 1, 0600);
    struct sembuf down = {0, -1, 0}, up = {0, 1, 0};
    FAILS(semtimedop(set, &down, 1, MS(10)), EAGAIN);
    FAILS(semop(set, &(struct sembuf){0, -1, IPC_NOWAIT}, 1), EAGAIN);
    int first = START(!semop(set, &down, 1)), second = START(semop(set, &down, 1) && errno == EIDRM);
    CHECK(semctl(set, 0, GETNCNT) == 2 && semctl(set, 0, GETZCNT) == 0);
    CHECK(!semop(set, &up, 1) && semctl(set, 0, GETVAL) == 0 && exit_status(first) == 0);
    struct semid_ds semaphores;
    CHECK(!semctl(set, 0, IPC_STAT, &semaphores) && start <= semaphores.sem_ctime);
    CHECK(semaphores.sem_ctime <= semaphores.sem_otime && semaphores.sem_otime <= time(NULL) + 1);
    int holder = START(!semop(set, (struct sembuf[]){{0, 1, 0}, {0, -1, SEM_UNDO}}, 2) && pause());
    CHECK(!kill(holder, SIGKILL) && exit_status(second) == 1 << 8); // `SEM_UNDO` released it
    second = START(semop(set, &down, 1) && errno == EIDRM);
    CHECK(!semctl(set, 0, IPC_RMID) && exit_status(second) == 0);

    int queue = msgget(IPC_PRIVATE, 0600);
    struct { long type; char text[8192]; } message = {1};
    handle(SIGUSR1, SA_RESTART);
    first = START(msgrcv(queue, &message, 1, 0, 0) == -1 && errno == EINTR);
    CHECK(!kill(first, SIGUSR1) && exit_status(first) == 0);
    while (!msgsnd(queue, &message, 8192, IPC_NOWAIT));
    first = START(!msgsnd(queue, &message, 8192, 0));
    CHECK(msgrcv(queue, &message, 8192, 0, 0) == 8192 && exit_status(first) == 0);
    struct msqid_ds status;
    CHECK(!msgctl(queue, IPC_STAT, &status) && start <= status.msg_rtime && status.msg_stime <= time(NULL) + 1);
    CHECK(status.msg_lspid == first && status.msg_lrpid == getpid());
    msgctl(queue, IPC_RMID, NULL);

    int segment = shmget(IPC_PRIVATE, 1, 0600);
    struct shmid_ds memory;
    CHECK(!shmctl(segment, IPC_STAT, &memory) && !memory.shm_atime && !memory.shm_dtime);
    CHECK(shmat(segment, NULL, 0) != (void *)-1 && !shmdt(shmat(segment, NULL, 0)));
    CHECK(!shmctl(segment, IPC_RMID, NULL) && !shmctl(segment, IPC_STAT, &memory));
    CHECK(start <= memory.shm_ctime && memory.shm_ctime <= memory.shm_atime);
    CHECK(memory.shm_atime <= memory.shm_dtime && memory.shm_dtime <= time(NULL) + 1);
    CHECK(memory.shm_cpid == getpid() && memory.shm_lpid == getpid());

    char name[32];
    sprintf(name, "/ipc-test-%d", getpid());
    mqd_t posix = mq_open(name, O_CREAT | O_RDWR, 0600, &(struct mq_attr){.mq_maxmsg = 1, .mq_msgsize = 1});
    mq_unlink(name);
    FAILS(mq_timedreceive(posix, name, 1, NULL, MS(1)), ETIMEDOUT);
    first = START(mq_timedreceive(posix, name, 1, NULL, &(struct timespec){start + 600}) == 1);
    CHECK(!kill(first, SIGUSR1) && !usleep(10000) && !mq_send(posix, "x", 1, 0) && exit_status(first) == 0);
    return puts("done"), 0;
}
