/* Sends messages with raw Linux syscalls. */

#include <stddef.h>

#include "arch.h"

/* Must match `MESSAGE_DIRECTORY` and `LIBRARY_FILE` in src/lib.rs. */
#define MESSAGE_DIRECTORY "/dev/antithesis"
#define MESSAGE_FILE MESSAGE_DIRECTORY "/library.jsonl"

enum { O_WRONLY = 01, O_CREAT = 0100, O_APPEND = 02000, O_CLOEXEC = 02000000 };
enum { AT_FDCWD = -100, EINTR = 4 };

struct iovec {
    const void *base;
    size_t length;
};

/* Makes a syscall, and restarts it if a signal interrupts it. */
static long raw_syscall(long number, long a, long b, long c, long d) {
    long result;
    do {
        result = arch_syscall(number, a, b, c, d);
    } while (result == -EINTR);
    return result;
}

/* Appends to the message file in one atomic write. Returns a negative errno on failure. The fd is
 * not kept open, because programs close and reuse fds that they do not know. */
static long append(const struct iovec *parts, long count) {
    long flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC;
    long fd = raw_syscall(SYS_openat, AT_FDCWD, (long)MESSAGE_FILE, flags, 0666);
    if (fd < 0) return fd;
    long result = raw_syscall(SYS_writev, fd, (long)parts, count, 0);
    raw_syscall(SYS_close, fd, 0, 0, 0);
    return result;
}
