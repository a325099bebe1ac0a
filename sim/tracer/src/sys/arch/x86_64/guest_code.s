// The code that is mapped into every guest. See `sys/guest_code.rs`.
.globl squall_guest_code, squall_guest_code_end, squall_guest_syscall, squall_guest_mprotect_loop
.globl squall_guest_clock_gettime, squall_guest_gettimeofday, squall_guest_time
.globl squall_guest_clock_getres, squall_guest_getcpu, squall_guest_getrandom
squall_guest_code:
2:  lea r11, [rip + squall_guest_code + 4096]
    dec qword ptr [r11 + 8]
    js 3f
    mov rax, [r11 + 8]
    mov eax, [r11 + 4 * rax + 64]   // the step of this read
    add rax, [r11]
    mov [r11], rax
    test r10, r10
    jz 12f
    add rax, [r11 + 16]
12: xor edx, edx
    clc
    ret
3:  stc
    ret
squall_guest_clock_gettime:
    xor r10d, r10d
    cmp edi, 11
    ja 4f
    mov eax, 0x921
    bt eax, edi
    jc 6f
    mov eax, 0x0d2
    bt eax, edi
    jnc 4f
    jmp 5f
6:  mov r10d, 1
5:  call 2b
    jc 4f
    mov ecx, 1000000000
    div rcx
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
4:  mov eax, 228
    syscall
    ret
squall_guest_gettimeofday:
    test rdi, rdi
    jz 7f
    mov r10d, 1
    call 2b
    jc 7f
    mov ecx, 1000000000
    div rcx
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [rdi + 8], rax
    xor eax, eax
    ret
7:  mov eax, 96
    syscall
    ret
squall_guest_time:
    mov r10d, 1
    call 2b
    jc 8f
    mov ecx, 1000000000
    div rcx
    test rdi, rdi
    jz 9f
    mov [rdi], rax
9:  ret
8:  mov eax, 201
    syscall
    ret
squall_guest_clock_getres:
    mov eax, 229
    syscall
    ret
squall_guest_getcpu:
    xor eax, eax
    test rdi, rdi
    jz 13f
    mov [rdi], eax
13: test rsi, rsi
    jz 14f
    mov [rsi], eax
14: ret
squall_guest_getrandom:
    mov rax, -38
    ret
squall_guest_syscall:
    syscall
squall_guest_mprotect_loop:
15: mov rdi, [r10]
    mov rsi, [r10 + 8]
    mov rdx, [r10 + 16]
    mov eax, 10                     // mprotect
    syscall
    add r10, 24
    dec r8
    jnz 15b
    int3
