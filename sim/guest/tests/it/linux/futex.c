#include "check.h"
#include <linux/futex.h>
#include <sys/mman.h>

static long futex(void *word, int operation, int value, long second, void *other, int third) {
    return syscall(SYS_futex, word, operation, value, second, other, third);
}

static int start_waiter(int *word, int bitset) {
    int child = fork();
    if (!child) _exit(futex(word, FUTEX_WAIT_BITSET, 0, 0, NULL, bitset));
    return CHECK(reaches(child, ") S")), child;
}

int main(void) {
    int *word = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    FAILS(futex(NULL, FUTEX_WAIT, 0, 0, NULL, 0), EFAULT);
    FAILS(futex((char *)word + 1, FUTEX_WAIT, 0, 0, NULL, 0), EINVAL);
    FAILS(futex(word, FUTEX_WAIT_BITSET, 0, 0, NULL, 0), EINVAL);
    FAILS(futex(word, FUTEX_CMP_REQUEUE, 1, -1, word + 1, 0), EINVAL);

    int children[4];
    for (int index = 0; index < 4; index++) children[index] = start_waiter(word, 1 << index);
    CHECK(futex(word, FUTEX_WAKE_BITSET, 4, 0, NULL, 2) == 1 && exit_status(children[1]) == 0);
    CHECK(futex(word, FUTEX_CMP_REQUEUE, 1, 1, word + 1, 0) == 2 && exit_status(children[0]) == 0);
    CHECK(futex(word, FUTEX_WAKE, 4, 0, NULL, 0) == 1 && exit_status(children[3]) == 0);
    CHECK(futex(word + 1, FUTEX_WAKE, 4, 0, NULL, 0) == 1 && exit_status(children[2]) == 0);
    CHECK(futex(word, FUTEX_WAKE_OP, 1, 1, word + 1, FUTEX_OP(FUTEX_OP_ADD, -1, 0, 0)) == 0 && word[1] == -1);
    return puts("done"), 0;
}
