"""Lists or runs tests of CPython's test suite, and prints the markers that `platforms.py` reads.

    cpython_driver.py list MODULE...
    cpython_driver.py run MODULE TEST...
"""

import os
import sys
import unittest
from collections.abc import Iterator

from test import support


class Result(unittest.TestResult):
    """Reports each test as soon as it ends, so that a later hang does not lose its result."""

    def __init__(self, names: tuple[str, ...]) -> None:
        super().__init__()
        self.names = names

    def startTest(self, test: unittest.TestCase) -> None:
        super().startTest(test)
        self.errors, self.failures, self.skipped = [], [], []
        write(f"conformance: {self.names.index(name(test))} started")

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        # A test that skips only some of its subtests still passes.
        skips = [f"skipped: {reason}" for skipped, reason in self.skipped if skipped is test]
        problems = [traceback for _, traceback in self.errors + self.failures] + skips
        write("\n".join(problems))
        write(f"conformance: {self.names.index(name(test))} status {int(bool(problems))}")


def write(text: str) -> None:
    # Tests replace `sys.stdout`, and may leave a line unfinished.
    os.write(1, f"\n{text}\n".encode(errors="replace"))


def name(test: unittest.TestCase) -> str:
    return test.id().removeprefix("test.")


def flatten(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        yield from flatten(test) if isinstance(test, unittest.TestSuite) else [test]


def load(module: str) -> dict[str, unittest.TestCase]:
    __import__(f"test.{module}")
    suite = unittest.defaultTestLoader.loadTestsFromModule(sys.modules[f"test.{module}"])
    return {name(test): test for test in flatten(suite)}


def main(action: str, *arguments: str) -> None:
    # The defaults of `python3 -m test`: no access to the internet, and no stress tests.
    support.use_resources, support.verbose = [], 0
    if action == "list":
        for module in arguments:
            for test in load(module):
                print(module, test)
    else:
        tests, names = load(arguments[0]), arguments[1:]
        unittest.TestSuite(tests[test] for test in names).run(Result(names))
        write("conformance: finished")


if __name__ == "__main__":
    main(*sys.argv[1:])
