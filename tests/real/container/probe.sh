#!/bin/bash
# shellcheck disable=SC2016
# Prints what a process can observe of its container, one `KEY VALUE` per line. It needs only Debian's base
# system. Container ids and addresses are replaced by placeholders.
mask() { sed -E 's/\b[0-9a-f]{12}\b/ID/g; s/\b(10|172|192)(\.[0-9]+){3}\b/ADDRESS/g' | tr -s '\t ' ' '; }
say() { echo "$1 $(eval "$2" 2>&1 | tr '\n' ' ' | mask)"; }
can() { say "$1" "if { $2; } >/dev/null 2>&1; then echo yes; else echo no; fi"; }
# Prints one observation for each `ITEM [VALUE]` line of the output, so that a difference can be listed by item.
each() { eval "$2" 2>&1 | mask | while read -r item value; do echo "$1.$item ${value:-yes}"; done; }
status() { sed -n "s/^$2:\s*//p" "/proc/$1/status"; }
by_first_word() { awk '/^[^#]/ { key = $1; $1 = ""; rest[key] = rest[key] $0 } END { for (key in rest) print key rest[key] }' "$1"; }
finish() { echo "$1.done yes"; exec sleep infinity; }

# With a volume at /state, the second and third starts print what survived a restart and a recreation.
start=start
if [ -d /state ]; then
    [ -e /state/start ] && start=restart
    [ -e /state/restart ] && start=recreate
    can "$start.hostname" "grep -qx $(hostname) /state/start"
    hostname >"/state/$start"
    for directory in /var/tmp /dev/shm /anonymous /memory; do
        can "$start.$directory" "test -e $directory/marker"
        touch "$directory/marker"
    done
fi
[ $start = start ] || finish $start

say hostname hostname
say hostname.full 'hostname -f'
say hostname.address 'hostname -i'
say domainname 'cat /proc/sys/kernel/domainname'
say etc.hostname 'cat /etc/hostname'
each etc.hosts 'by_first_word <(sed "s/::0/::/" /etc/hosts)' # the notation depends on Docker's version
each etc.resolv.conf 'by_first_word /etc/resolv.conf | grep -v ^options'
each etc.resolv.conf.options 'sed -n "s/^options//p" /etc/resolv.conf | xargs -rn1 | tr : " "'
can etc.hosts.rename 'mv /etc/hosts /etc/hosts.old && mv /etc/hosts.old /etc/hosts'
can hostname.dns 'getent -s dns ahostsv4 $(hostname)'
say localhost 'perl -MSocket=:all -le "(undef, @all) = getaddrinfo(q(localhost), 0, {socktype => SOCK_STREAM}); print +(getnameinfo(\$_->{addr}, NI_NUMERICHOST))[1] for @all"'
say localhost.addrconfig 'getent ahosts localhost'
say ipv6.addresses 'cat /proc/net/if_inet6'
say ipv6.disabled 'cat /proc/sys/net/ipv6/conf/{lo,eth0}/disable_ipv6'
for address in ::1 2001:db8::1; do say "ipv6.connect.$address" "(: <>/dev/tcp/$address/9) 2>&1 | sed 's/.*: //'"; done
can dockerenv 'test -f /.dockerenv'
each environment 'env -u _ -u SHLVL -u OLDPWD | sed "s/=/ =/"'
say user 'id -u; id -g'
say groups 'id -G'
say umask umask
say directory pwd
say pid 'echo $$ $PPID'
say init 'cat /proc/1/comm'
for limit in c d e f i l m n q r s t u v x; do say "ulimit.$limit" "ulimit -S$limit; ulimit -H$limit"; done
for field in CapInh CapPrm CapEff CapBnd CapAmb NoNewPrivs SigIgn; do say "status.$field" "status $$ $field"; done
say oom_score_adj 'cat /proc/self/oom_score_adj'
each dev 'find /dev -mindepth 1 -maxdepth 1 -printf "%f %Y\n"'
can pty 'exec 9<>/dev/ptmx && test -c /dev/pts/0'
for path in / /proc /sys /sys/fs/cgroup /dev /dev/pts /dev/mqueue /dev/shm /memory /anonymous; do
    say "mount.$path" "awk '\$2 == \"$path\" { print \$3 }' /proc/mounts | tail -1 | sed -E 's/ext4|xfs|btrfs/disk/'"
done
for path in /dev/shm /memory; do
    [ -d $path ] || continue
    each "flags.$path" "awk '\$2 == \"$path\" { print \$4 }' /proc/mounts | tail -1 | grep -owE 'ro|rw|nosuid|nodev|noexec'"
    say "owner.$path" "stat -c '%a %u %g' $path"
    say "size.$path" "df -k --output=size $path | awk 'NR == 2 { print (\$1 > 500000 ? \"large\" : \$1) }'"
    can "execute.$path" "cp /bin/true $path/true && $path/true"
    for size_mib in 2 70; do can "holds.$size_mib.$path" "fallocate -l ${size_mib}M $path/file"; rm -f $path/file 2>/dev/null; done
done
can write.root 'touch /var/tmp/file'
can chown 'touch /dev/shm/owned && chown 7 /dev/shm/owned'
[ -d /bind ] && can rename.bind 'perl -e "rename(q(/bind/old), q(/bind/new)) or exit 1"'
can rename.image 'perl -e "rename(q(/usr/share/doc), q(/usr/share/moved)) or exit 1"'
say cgroup.pids 'cat /sys/fs/cgroup/pids.max 2>/dev/null || cat /sys/fs/cgroup/pids/pids.max'
say cgroup.memory 'cat /sys/fs/cgroup/memory.max 2>/dev/null || sed s/^9223.*/max/ /sys/fs/cgroup/memory/memory.limit_in_bytes'
for name in net/core/somaxconn net/ipv4/ip_unprivileged_port_start net/ipv4/ip_local_port_range kernel/shmmax; do
    say "sysctl.$name" "cat /proc/sys/$name"
done
can sysctl.write 'echo 1 >/proc/sys/net/core/somaxconn'
say stdin "stat -Lc %F /proc/$$/fd/0"
can stdin.terminal "test -t 0"
can stdin.blocks 'read -rt 1; [ $? -gt 128 ]'
say forks 'perl -e "for (1..40) { \$pid = fork // last; \$pid or sleep(9), exit; push @all, \$pid } print @all < 40 ? q(limited) : 40; kill 9, @all; 1 while wait > 0"'
finish start
