/* `$SQUALL` and `$ANTITHESIS_STOP_FAULTS`: sends its arguments to the runner, and waits for the response.
 *
 * The response is a file with the exit status as one digit, followed by the text for stderr. */

#include "message.h"

/* Must match `MessageWatcher::respond` in src/watcher.rs. */
#define RESPONSE_PREFIX MESSAGE_DIRECTORY "/response-"

/* Polls every 5 ms for 150 s, which is longer than the runner waits for a step. */
enum { POLL_NS = 5000000, POLLS_MAX = 30000, BUFFER_BYTES = 1 << 16 };

static void exit_with(long status, const char *error) {
    long length = 0;
    while (error[length]) length++;
    if (length > 0) raw_syscall(SYS_write, 2, (long)error, length, 0);
    for (;;) raw_syscall(SYS_exit_group, status, 0, 0, 0);
}

/* The `put` functions append to a string, and return its new end. */
static char *put(char *end, const char *text) {
    while ((*end = *text++)) end++;
    return end;
}

static char *put_hex(char *end, unsigned char byte) {
    const char *digits = "0123456789abcdef";
    return put(end, (char[]){digits[byte >> 4], digits[byte & 15], 0});
}

/* `stack` holds argc, followed by argv. */
__attribute__((used)) static void run(long *stack) {
    /* Containers with separate pids can share the directory, so the id is random. */
    unsigned char id[8];
    if (raw_syscall(SYS_getrandom, (long)id, sizeof id, 0, 0) < 0) exit_with(1, "getrandom failed\n");
    char path[64], buffer[BUFFER_BYTES];
    char *id_text = put(path, RESPONSE_PREFIX), *end = id_text;
    for (size_t i = 0; i < sizeof id; i++) end = put_hex(end, id[i]);

    end = put(put(put(buffer, "{\"squall_request\":{\"id\":\""), id_text), "\",\"args\":[");
    for (long i = 2; i <= stack[0]; i++) {
        end = put(end, i > 2 ? ",\"" : "\"");
        for (const unsigned char *c = (const unsigned char *)stack[i];; c++) {
            if (end - buffer > BUFFER_BYTES - 16) exit_with(2, "the arguments are too long\n");
            if (*c == 0) break;
            if (*c < ' ' || *c == '"' || *c == '\\') end = put_hex(put(end, "\\u00"), *c);
            else *end++ = *c;
        }
        end = put(end, "\"");
    }
    struct iovec message = {buffer, put(end, "]}}\n") - buffer};
    if (append(&message, 1) < 0) exit_with(1, "cannot write " MESSAGE_FILE "\n");

    for (long polls = 0; polls < POLLS_MAX; polls++) {
        long delay[] = {0, POLL_NS};
        raw_syscall(SYS_nanosleep, (long)delay, (long)delay, 0, 0);
        long fd = raw_syscall(SYS_openat, AT_FDCWD, (long)path, O_CLOEXEC, 0);
        long length = fd < 0 ? 0 : raw_syscall(SYS_read, fd, (long)buffer, BUFFER_BYTES - 1, 0);
        if (length <= 0) continue;
        raw_syscall(SYS_unlinkat, AT_FDCWD, (long)path, 0, 0);
        buffer[length] = 0;
        exit_with(buffer[0] - '0', buffer + 1);
    }
    exit_with(1, "the runner did not respond\n");
}

__asm__(".text\n.globl _start\n_start: " CALL_RUN_WITH_STACK);
