"""The external test suites: their tests, and the container and command that run them."""

import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
OUTPUT = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "checks/conformance"

CPYTHON_MODULES = """
    test_socket test_selectors test_poll test_epoll
    test_asyncio.test_events test_asyncio.test_sock_lowlevel test_asyncio.test_streams test_asyncio.test_subprocess
    test_threading test_signal test_subprocess test_pty
    test_os test_posix test_fcntl test_mmap test_time
""".split()
CPYTHON_FILES = ["/usr/bin", "/usr/lib", "/etc/protocols", "/etc/services"]


@dataclass(frozen=True)
class Suite:
    target_percent: float
    # The tests of a group share a container.
    groups: list[list[str]]
    # Returns the command that runs some tests of one group.
    command: Callable[[list[str]], list[str]]
    # Read-only mounts, by their path in the container.
    mounts: dict[str, Path]
    # Docker's results are cached until one of these files changes.
    inputs: list[Path]
    # What the suite prints when it kills a test that hangs.
    timeout_message: str | None = None
    user: str = "0:0"
    environment: dict[str, str] = field(default_factory=dict)


def cpython() -> Suite:
    python, driver = Path("/usr/bin/python3"), HERE / "cpython_driver.py"
    modules = {test: module for module, test in map(str.split, lines(python, driver, "list", *CPYTHON_MODULES))}
    # Guests have no UDP-Lite. Whether Docker has it depends on the host's kernel.
    modules = {test: module for test, module in modules.items() if "UDPLITE" not in test}
    groups = []
    for module in CPYTHON_MODULES:
        groups += chunks([test for test in modules if modules[test] == module], 100)
    return Suite(
        target_percent=99.7,
        groups=groups,
        command=lambda tests: [str(python), "/driver.py", "run", modules[tests[0]], *tests],
        mounts={"/driver.py": driver, **{path: Path(path) for path in CPYTHON_FILES}},
        inputs=[python, driver],
        environment={"LANG": "C.UTF-8"},
    )


def libuv() -> Suite:
    directory = OUTPUT / "libuv-build"
    runner = directory / "uv_run_tests_a"
    if not runner.exists():
        subprocess.run([HERE / "build-libuv.sh", directory], check=True)
    # The runner refuses to run as root.
    listing = lines("env", "UV_RUN_AS_ROOT=1", runner, "--list")
    script = f"(mkdir $test && cd $test && cp -r /opt/libuv/test . && /opt/libuv/{runner.name} $test)"
    return Suite(
        target_percent=99,
        groups=chunks([line.split()[0] for line in listing], 16),
        command=lambda tests: shell(script, tests),
        mounts={"/opt/libuv": directory},
        inputs=[runner],
        timeout_message="# timeout\n",
        user="65534:65534",
    )


def ltp() -> Suite:
    directory = Path(os.environ.get("LTPROOT", "/opt/ltp")).resolve() / "testcases/bin"
    tests = [test for line in (HERE / "ltp-tests.txt").read_text().splitlines() for test in line.split("#")[0].split()]
    if missing := [test for test in tests if not (directory / test).exists()]:
        sys.exit(f"{directory} lacks {' '.join(missing)}; install LTP, and set LTPROOT to its directory")
    return Suite(
        target_percent=90,
        groups=chunks(tests, 8),
        command=lambda tests: shell("$test", tests),
        mounts={"/opt/ltp/testcases/bin": directory},
        inputs=[directory / test for test in tests],
        timeout_message="Test timeouted",
        environment={"LTPROOT": "/opt/ltp", "PATH": "/opt/ltp/testcases/bin:/usr/sbin:/usr/bin"},
    )


SUITES = {"cpython": cpython, "libuv": libuv, "ltp": ltp}


def shell(command: str, tests: list[str]) -> list[str]:
    """Returns a command that runs a shell command for each `$test`. Its exit status is the result."""
    script = f"""
        index=0
        for test; do
            echo "conformance: $index started"
            {command} 2>&1
            printf '\\nconformance: %s status %s\\n' $index $?
            index=$((index + 1))
        done
        echo conformance: finished"""
    return ["sh", "-c", script, "sh", *tests]


def chunks(tests: list[str], size: int) -> list[list[str]]:
    return [tests[start : start + size] for start in range(0, len(tests), size)]


def lines(*command: str | Path) -> list[str]:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
