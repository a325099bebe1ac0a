// The code that is mapped into every guest. See `sys/guest_code.rs`.
.globl squall_guest_code, squall_guest_code_end, squall_guest_syscall, squall_guest_mprotect_loop
.globl squall_guest_clock_gettime, squall_guest_gettimeofday, squall_guest_getrandom
.globl squall_guest_clock_getres
.p2align 2
squall_guest_code:
.Lsquall_code:

// Advances the clock, and returns seconds in x10 and nanoseconds in x11. Adds the realtime offset
// unless x12 is 0. Branches to `exhausted` if no clock reads are left.
.macro squall_read_clock exhausted
    adr x9, .Lsquall_code + 4096
    ldp x11, x10, [x9]
    subs x10, x10, #1
    str x10, [x9, #8]
    b.mi \exhausted
    add x10, x9, x10, lsl #2
    ldr w10, [x10, #64]             // the step of this read
    add x11, x11, x10
    str x11, [x9]
    cbz x12, 9f
    ldr x10, [x9, #16]
    add x11, x11, x10
9:  mov x9, #0xca00
    movk x9, #0x3b9a, lsl #16       // 1,000,000,000
    udiv x10, x11, x9
    msub x11, x10, x9, x11
.endm

squall_guest_clock_gettime:
    cmp w0, #11
    b.hi 2f
    mov w9, #1
    lsl w9, w9, w0
    mov w10, #0x9f3                 // the realtime and monotonic clocks
    tst w9, w10
    b.eq 2f
    mov w10, #0x921                 // the realtime clocks
    and w12, w9, w10
    squall_read_clock 2f
    stp x10, x11, [x1]
    mov x0, #0
    ret
2:  mov x8, #113                    // clock_gettime
    svc #0
    ret

squall_guest_gettimeofday:
    cbz x0, 3f
    mov x12, #1
    squall_read_clock 3f
    mov x9, #1000
    udiv x11, x11, x9
    stp x10, x11, [x0]
    mov x0, #0
    ret
3:  mov x8, #169                    // gettimeofday
    svc #0
    ret

squall_guest_clock_getres:
    mov x8, #114                    // clock_getres
    svc #0
    ret

squall_guest_getrandom:
    mov x0, #-38                    // ENOSYS
    ret

squall_guest_syscall:
    svc #0

squall_guest_mprotect_loop:
4:  ldp x0, x1, [x3], #16
    ldr x2, [x3], #8
    svc #0
    subs x4, x4, #1
    b.ne 4b
    brk #0

.purgem squall_read_clock
squall_guest_code_end:
