"""Runs functions concurrently, each in its own network namespace. The nginx comparison also uses this module.

Requires root.
"""
import contextlib, ctypes, fcntl, multiprocessing, os, resource, socket, struct, time

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1
# Jobs use the CPU mainly at startup, so there are more workers than cores and starts are spaced out.
WORKERS, START_INTERVAL = 16, 0.2
TIMEOUT_S, CPU_LIMIT_S = 120, 20
_jobs = []


def _run(index):
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot create a network namespace; run this script as root")
    resource.setrlimit(resource.RLIMIT_CPU, (CPU_LIMIT_S, CPU_LIMIT_S))
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    function, arguments = _jobs[index]
    return function(*arguments)


def run_isolated(function, argument_lists):
    """Calls `function` with each argument list in a new process, and returns the results in order."""
    # Jobs measure durations. Real-time scheduling, if permitted, keeps other load from delaying them.
    # A nice value is insufficient, because it applies only within one autogroup.
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    # Workers inherit the jobs through fork, because closures cannot be pickled.
    _jobs[:] = [(function, arguments) for arguments in argument_lists]
    with multiprocessing.get_context("fork").Pool(WORKERS, maxtasksperchild=1) as pool:
        results = []
        for index in range(len(_jobs)):
            results.append(pool.apply_async(_run, (index,)))
            time.sleep(START_INTERVAL)
        return [result.get(TIMEOUT_S) for result in results]
