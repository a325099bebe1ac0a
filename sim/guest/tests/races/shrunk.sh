#!/usr/bin/env bash
# Checks that each program here loses an update within 40 seeds, and that `shrink` reduces the run to one preemption.
# SQUALL is the path of the binary. The arguments select languages. Default: all.
set -euo pipefail
squall=$(realpath "${SQUALL:-target/release/squall}")
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
cp "$(dirname "$0")"/[lL]ost.* "$project"
cd "$project"
# The project name is fixed, because random streams depend on host names.
echo '{name: races, services: {one: {image: mine}}}' >docker-compose.yml

status=0
for language in ${*:-c rust python go java}; do
    command=./lost
    case $language in
    c) cc -O2 -pthread -o lost lost.c ;;
    rust) rustc -O lost.rs ;;
    go) go build lost.go ;;
    # A request to the JIT compiler is a syscall inside the loop, which loses updates without a preemption.
    java) javac Lost.java && command='java -Xint -cp . Lost' ;;
    python) command='python3 lost.py' ;;
    esac
    cat >race.yaml <<END
scenario: $language
system:
  compose: docker-compose.yml
  use: {one: {run: [sh, -c, 'sleep 1; $command && exec sleep 1000']}}
phases: [{phase: all, for: 5s}]
END
    rm -rf squall
    "$squall" sweep race.yaml --seeds 0..40 --until-failure --shrink >sweep.txt 2>&1 || true
    shrunk=$(echo squall/findings/*.yaml)
    "$squall" run "$shrunk" --logs >run.txt 2>&1 || true
    if grep -qE 'preemptions: \[[0-9]+\]' "$shrunk" && grep -qE '\| total (1?[0-9]{1,3})$' run.txt; then
        echo "$language: $(grep -o 'total .*' run.txt | head -n 1), $(grep -o 'thread .* was preempted.*' run.txt)"
    else
        echo "$language: no lost update with one preemption"
        cat sweep.txt "$shrunk" run.txt || true
        status=1
    fi
done
exit $status
