"""Runs tests of CPython's suite, each in a process of its own.

`cpython.py MODULE` lists the tests. `cpython.py MODULE TEST...` reports them as `go test -v` does.
"""

import contextlib
import importlib
import os
import signal
import sys
import tempfile
import unittest
from collections.abc import Iterator
from typing import NoReturn

TIMEOUT_SECONDS = 120
PASSED, FAILED, SKIPPED = 0, 1, 77


def cases(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from cases(test)
        else:
            yield test


def run_in_child(test: unittest.TestCase) -> NoReturn:
    os.setpgid(0, 0)
    result = unittest.TextTestRunner().run(unittest.TestSuite([test]))
    sys.stderr.flush()
    os._exit(FAILED if not result.wasSuccessful() else SKIPPED if result.skipped else PASSED)


def outcome_of(test: unittest.TestCase) -> str:
    child = os.fork()
    if child == 0:
        run_in_child(test)
    default = signal.signal(signal.SIGALRM, lambda *_: os.kill(child, signal.SIGKILL))
    signal.alarm(TIMEOUT_SECONDS)
    _, status = os.waitpid(child, 0)
    signal.alarm(0)
    signal.signal(signal.SIGALRM, default)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(child, signal.SIGKILL)
    return {PASSED: "PASS", SKIPPED: "SKIP"}.get(os.waitstatus_to_exitcode(status), "FAIL")


def main() -> None:
    module, *wanted = sys.argv[1:]
    os.chdir(tempfile.mkdtemp(dir=os.getcwd()))
    # A program in the background inherits an ignored SIGINT.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # Like regrtest, this skips the tests that need the internet or gigabytes.
    vars(importlib.import_module("test.support"))["use_resources"] = []
    suite = unittest.defaultTestLoader.loadTestsFromName(f"test.{module}")
    tests = {".".join(test.id().split(".")[-2:]): test for test in cases(suite)}
    if not wanted:
        print("\n".join(tests))
    for name in wanted:
        print(f"\n--- {outcome_of(tests[name])}: {name}", flush=True)


main()
