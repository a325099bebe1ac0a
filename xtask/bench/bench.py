#!/usr/bin/env python3
# Measures the CPU time of simulations with real programs (docs/src/speed.md).
#
#     cargo xtask bench                          every workload, 5 seeds each
#     cargo xtask bench --baseline OLD_BINARY    interleaved with another build, with the ratio of the medians
#     cargo xtask bench ring-100 --seeds 1       one workload
#     cargo xtask bench --scaling                cost by hosts, requests and virtual time
#     cargo xtask bench --commands [PROJECT]     each command and the library at two sizes, with peak memory
#     cargo xtask bench etcd-6s --seeds 20 --without-preemption     interleaved with runs that disable preemption
#     cargo xtask bench --shadow BINARY          interleaved with Shadow
#     cargo xtask bench jdk --write DIR          writes the project to DIR/jdk, for profiling
#
# Needs perf, cc, curl, javac, nginx, ab and etcd. `shop` also needs the programs of examples/backend/guests, and the Git history.

import argparse
import copy
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
import commands  # noqa: E402
import shadow  # noqa: E402
from workloads import SCALING, TABLE  # noqa: E402

# Squall's disks are in memory too.
SHADOW_DATA = Path(f"/dev/shm/bench-shadow-{os.getpid()}")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD", help=", ".join(TABLE))
    parser.add_argument("--squall", default=os.environ.get("SQUALL"), help="the binary to measure. Default: $SQUALL")
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--scaling", action="store_true")
    parser.add_argument("--commands", action="store_true")
    parser.add_argument("--write", type=Path, metavar="DIR")
    reference = parser.add_mutually_exclusive_group()
    reference.add_argument("--baseline", metavar="BINARY")
    reference.add_argument("--without-preemption", action="store_true")
    reference.add_argument("--shadow", metavar="BINARY")
    args = parser.parse_args()
    if not args.squall and not args.write:
        parser.error("set SQUALL or pass --squall")
    if args.commands:
        if args.scaling or args.write or args.without_preemption or args.shadow:
            parser.error("--commands accepts only --squall and --baseline")
        return commands.main(args.workloads, args.squall, args.baseline)
    known = TABLE | SCALING
    names = args.workloads or list(SCALING if args.scaling else TABLE)
    if args.shadow and "shop" in names:
        print("skipping shop: Shadow cannot inject its faults", file=sys.stderr)
        names = [name for name in names if name != "shop"]
    if unknown := [name for name in names if name not in known]:
        parser.error(f"unknown workload {unknown[0]}; expected one of {', '.join(known)}")

    with tempfile.TemporaryDirectory() as temporary:
        for name in names:
            directory = (args.write or Path(temporary)) / name
            directory.mkdir(parents=True, exist_ok=True)
            workload = known[name](directory)
            scenario = write(directory / "bench.yaml", workload.scenario)
            if args.write:
                print(scenario)
            else:
                report(name, measure(workload, builds(args, workload, scenario), args.seeds))


def builds(args, workload, scenario):
    """Returns the binary and scenario file of each build, with the reference last."""
    result = [(args.squall, scenario)]
    if args.baseline:
        has_old_format = "--twice" in subprocess.run([args.baseline, "run", "--help"], capture_output=True, text=True).stdout
        result.append((args.baseline, has_old_format and workload.old_scenario or scenario))
    if args.without_preemption:
        plain = copy.deepcopy(workload.scenario)
        plain["system"]["preemptions"] = []
        result.append((args.squall, write(scenario.with_name("plain.yaml"), plain)))
    if args.shadow:
        result.append((args.shadow, shadow.configure(workload.scenario, scenario.parent, SHADOW_DATA)))
    return result


def measure(workload, builds, seeds):
    """Returns the CPU seconds of each build for each seed. Builds alternate, so that they see the same noise."""
    rounds = [[run(workload, binary, scenario, seed) for binary, scenario in builds] for seed in range(seeds)]
    return list(zip(*rounds))


def run(workload, binary, scenario, seed):
    """Returns the CPU seconds of the whole process tree. Exits if the run did not complete its work."""
    counters = scenario.with_name("perf.csv")
    # `getrusage` omits processes that are killed with their pid namespace. The counter includes them.
    perf = ["perf", "stat", "--event=task-clock", "--field-separator=;", f"--output={counters}", "--"]
    arguments = [scenario.name] if scenario.stem == "shadow" else ["run", scenario.name, "--logs"]
    command = [*perf, Path(binary).resolve(), *arguments, "--seed", str(seed)]
    # Without a container engine, the installed programs run in place of images.
    environment = os.environ | {"LC_ALL": "C", "SQUALL_PULL": "never", "DOCKER_HOST": "unix:///nonexistent"}
    result = subprocess.run(command, cwd=scenario.parent, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    count = sum(workload.marker in line for line in (result.stdout + shadow.take_output(SHADOW_DATA)).splitlines())
    if count < workload.count:
        sys.exit(f"{result.stdout[-4000:]}\nerror: {binary}, seed {seed}: found `{workload.marker}` {count} times, expected {workload.count}")
    milliseconds, unit, *_ = counters.read_text().splitlines()[-1].split(";")
    assert unit == "msec", counters.read_text()
    return float(milliseconds) / 1000


def report(name, times):
    columns = [f"median {statistics.median(each):7.2f} s  mean {statistics.mean(each):7.2f} s" for each in times]
    if len(times) == 2:
        median, mean = (average(times[0]) / average(times[1]) for average in (statistics.median, statistics.mean))
        columns.append(f"ratio of medians {median:.2f}, of means {mean:.2f}")
    print(f"{name:16}" + "  |  ".join(columns), flush=True)


def write(path, scenario):
    path.write_text(json.dumps(scenario, indent=1))
    return path


if __name__ == "__main__":
    main()
