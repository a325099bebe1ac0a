"""Process management and comparison for compare.py and http_mode.py."""
import itertools, os, pathlib, re, subprocess, sys, tempfile, threading, time, traceback

from isolation import run_isolated

ROOT = pathlib.Path(__file__).resolve().parents[4]
TARGET = os.environ.get("CARGO_TARGET_DIR", ROOT / "target")
NODE = os.environ.get("SQUALL_SERVICE", os.path.join(TARGET, "debug/squall-service"))
DEADLINE = 15
# Durations that a case needs to distinguish must be at least 500 ms apart.
TOLERANCE_MS = 300
DURATION = re.compile(r"<(\d+) ms>")


def since(begun):
    """Formats the time elapsed since `begun` as a DURATION."""
    return f"<{round((time.monotonic() - begun) * 1000)} ms>"


def timers(field):
    """Formats each timer of a log field such as `0/-1/3004` as a DURATION, except for -1."""
    return "/".join(part if part == "-1" else f"<{part} ms>" for part in field.split("/"))


def equivalent(left, right):
    """Compares durations with a tolerance and all other text exactly."""
    left, right = DURATION.split(left), DURATION.split(right)
    return left[::2] == right[::2] and all(abs(int(l) - int(r)) <= TOLERANCE_MS for l, r in zip(left[1::2], right[1::2]))


def wait_for(what, condition, timeout_s=DEADLINE):
    deadline = time.monotonic() + timeout_s
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out waiting for {what}")
        time.sleep(0.02)
    return result


class Proxy:
    """A HAProxy or emulator process. Subclasses define `wait_until_ready` and `log`."""

    def __init__(self, program, config):
        self.lines, self.seen = [], []
        self.file = tempfile.NamedTemporaryFile("w", suffix=".cfg")
        self.file.write(config)
        self.file.flush()
        command = ["haproxy"] if program == "haproxy" else [NODE, "haproxy"]
        # HAProxy logs to both stdout and stderr. squall-service's diagnostics are not compared.
        # One worker thread corresponds to `nbthread 1`.
        self.process = subprocess.Popen([*command, "-f", self.file.name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        text=True, env={**os.environ, "RUST_LOG": "off", "TOKIO_WORKER_THREADS": "1"})
        self.collector = threading.Thread(target=self.collect, daemon=True)
        self.collector.start()

    def collect(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def note(self, *what):
        self.seen.append(" ".join(str(part) for part in what))

    def wait_for_port(self, port):
        # A test connection would appear in the log and the statistics.
        wait_for(f"port {port}", lambda: f":{port:04X} 00000000:0000 0A" in pathlib.Path("/proc/net/tcp").read_text())

    def wait_for_log(self, text, start=0):
        wait_for(f"{text!r} in the log", lambda: any(text in line for line in self.lines[start:]))

    def end(self):
        self.process.kill()
        self.process.wait()
        self.collector.join()
        self.file.close()


def run(fixture_class, program, config, action):
    fixture, error = fixture_class(program, config), ""
    try:
        fixture.wait_until_ready()
        action(fixture)
        # Collect any unexpected log lines that follow the last event.
        time.sleep(0.3)
    except Exception:
        error = "\n".join([f"{program}: {traceback.format_exc()}output:", *fixture.lines])
    finally:
        fixture.end()
    return fixture.log(), fixture.seen, error


def main(fixture_class, cases):
    """Runs the (name, config, action) cases that the command line selects. An error on either side fails the case."""
    cases = [case for case in cases if any(word in case[0] for word in sys.argv[1:] or [""])]
    if not cases:
        sys.exit("no case matches")
    results = run_isolated(run, [(fixture_class, program, *case[1:]) for case in cases for program in ("haproxy", "squall")])
    failed = False
    for (name, _, _), theirs, ours in zip(cases, results[::2], results[1::2]):
        problems = [error for error in (theirs[2], ours[2]) if error]
        for left, right in zip(theirs[:2], ours[:2]):
            problems += [f"  haproxy: {l}\n  squall:  {r}"
                         for l, r in itertools.zip_longest(left, right, fillvalue="(nothing)") if not equivalent(l, r)]
        print(f"{'DIFFERS' if problems else 'same   '} {name} ({len(theirs[0])} lines, {len(theirs[1])} observations)",
              *problems, sep="\n")
        failed |= bool(problems)
    sys.exit(int(failed))
