/* The library that the Antithesis SDKs load. Coverage is accepted and ignored. */

#include <stdbool.h>
#include <stdint.h>

#include "message.h"

void fuzz_json_data(const char *json, size_t bytes) {
    struct iovec parts[] = {{json, bytes}, {"\n", 1}};
    append(parts, 2);
}

void fuzz_flush(void) {}

/* In the simulation, the seed determines the result of `getrandom`. */
uint64_t fuzz_get_random(void) {
    uint64_t value = 0;
    raw_syscall(SYS_getrandom, (long)&value, sizeof value, 0, 0);
    return value;
}

size_t init_coverage_module(size_t edges, const char *symbols) { return 0; }

/* Returning false tells the caller not to report this edge again. */
bool notify_coverage(size_t edge) { return false; }

void __sanitizer_cov_trace_pc_guard_init(uint32_t *begin, uint32_t *end) {}

void __sanitizer_cov_trace_pc_guard(uint32_t *guard) {}
