#!/usr/bin/env bash
# Builds libuv's test runner from the source package of Debian 13, and installs it with its fixtures:
#
#     build-libuv.sh DIRECTORY
set -euo pipefail
destination=$(realpath -m "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# Private package lists leave the system's configuration unchanged, and do not need root.
mkdir -p lists/partial
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
echo "deb-src [signed-by=$keyring] http://deb.debian.org/debian trixie main" >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
  -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work")
"${apt[@]}" update
"${apt[@]}" source libuv1

cmake -S libuv1-*/ -B build -DCMAKE_C_FLAGS=-O0 >/dev/null
make -s -C build -j"$(nproc)" uv_run_tests_a >/dev/null
mkdir -p "$destination/test"
cp -r libuv1-*/test/fixtures "$destination/test/"
install -s build/uv_run_tests_a "$destination/"
