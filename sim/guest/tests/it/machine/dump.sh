# Prints the output of the program $1, and what /proc and /sys report about the machine.
"$1"
cd /proc
grep -H '' version cmdline loadavg diskstats interrupts vmstat pressure/cpu sys/fs/file-nr sys/kernel/osrelease sys/kernel/pid_max \
    /proc/self/../sys/net/core/somaxconn //proc/./sys/vm/overcommit_memory self/statm self/io self/cgroup
grep -hE '^(model name|flags|MemTotal|MemFree|cpu  |ctxt|VmRSS|Cpus_allowed:|Spec|Max pro)' cpuinfo meminfo stat self/status self/limits | sed -E "s/ *$//; s/^(cpu  0 0 0) [0-9]+/\1 IDLE/"
grep -hE ' /(sys|proc|dev/shm)' self/mountinfo | cut -d' ' -f4,5,7-
cut -d' ' -f10-19,23-24,39 self/stat
grep -H '' /sys/fs/cgroup/cpu.max /sys/fs/cgroup/memory.max /sys/fs/cgroup/pids.max /sys/devices/system/cpu/online
cat zoneinfo buddyinfo timer_list slabinfo kallsyms sys/fs/dentry-state self/sched net/softnet_stat 2>/dev/null
# Every other file must be the same in both runs. Those that stay real are excluded.
find /proc /sys -type f ! -path '/proc/[0-9]*' ! -path '/proc/sysvipc/*' ! -name locks -perm -400 2>/dev/null | sort >/tmp/files
echo "varies with the seed: $(xargs cat </tmp/files 2>/dev/null | cksum)"
