#!/usr/bin/env bash
# Builds the release artifacts in target/dist: a tarball with the binary, man pages and completions, an equivalent
# Debian package, and checksums. To publish: `gh release create v0.1.0 target/dist/*`.
#
#     cargo xtask release           builds the binary first, which takes several minutes
#     cargo xtask release BINARY    packages an existing binary, as does setting SQUALL
set -euo pipefail
program=${1:-${SQUALL:-}}
program=${program:+$(realpath "$program")}
cd "$(dirname "$0")/.."

if [ -z "$program" ]; then
    cargo build --locked --release --features all --bin squall
    program=$PWD/target/release/squall
fi
version=$("$program" --version | cut -d ' ' -f 2)
# The newest glibc symbol version that the binary requires.
glibc=$(objdump -T "$program" | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -1)

dist=$PWD/target/dist
root=$(mktemp -d)
chmod 755 "$root"
trap 'rm -rf "$root"' EXIT
share=$root/usr/share
mkdir -p "$root/DEBIAN" "$share"/{bash-completion/completions,doc/squall,fish/vendor_completions.d,man/man1,zsh/vendor-completions}
install -D "$program" "$root/usr/bin/squall"
"$program" man "$share/man/man1" 2>/dev/null
gzip -9n "$share"/man/man1/*
"$program" completions bash >"$share/bash-completion/completions/squall"
"$program" completions fish >"$share/fish/vendor_completions.d/squall.fish"
"$program" completions zsh >"$share/zsh/vendor-completions/_squall"
install -m 644 CHANGELOG.md LICENSE-APACHE LICENSE-MIT "$share/doc/squall"
cat >"$root/DEBIAN/control" <<END
Package: squall
Version: $version
Architecture: amd64
Maintainer: Squall
Depends: libc6 (>= ${glibc#GLIBC_}), libgcc-s1
Suggests: haproxy, nginx, postgresql, redis-server
Section: devel
Priority: optional
Description: deterministic simulation testing for replicated services
 Squall shows what your users see when a server, a disk or the network fails. It simulates the system in a
 docker-compose.yml or in Kubernetes manifests, without Docker or a cluster.
END

rm -rf "$dist"
mkdir -p "$dist"
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
dpkg-deb --root-owner-group --build "$root" "$dist/squall_${version}_amd64.deb"
tar --sort=name --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" -C "$root/usr" -c bin share | gzip -9n >"$dist/squall-x86_64-linux.tar.gz"
cd "$dist"
sha256sum squall* | tee SHA256SUMS
