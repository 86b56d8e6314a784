"""Tests the HTML pages in headless Chromium. Run it with `cargo xtask browser`.

It opens the reports of a short failing run, a very long one, a stalled run, a passing run, three
runs with copies, and a history that contains markup, and then the pages of four sweeps. Input is
sent as real mouse and keyboard events.
"""

import argparse
import faulthandler
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import event_log
import failure_view
import interactions
import markup
import overview
import sweep_page
from playwright.sync_api import Browser, sync_playwright
from report import CheckFailed, Report

FOLDER = Path(__file__).parent
BROWSERS = ["chromium", "chromium-browser", "google-chrome", "chrome-headless-shell"]
# The seeds that are searched for a failing run.
SEEDS = range(200)
# The runs that are compared with their event logs: the options, a part of the failure's message,
# and a part of the name of the run's copy.
COMPARED = {
    "stale-read": ("--bug commit-over-hole --only linearizability", "not linearizable", None),
    "outage": ("--bug accepted-before-fsync --checks client", "after a power loss", "an audit"),
    "fencing": ("--bug promise-before-fsync --checks client", "lower ballot", "an audit"),
    "second-fault": ("--bug phase1-picks-arbitrary-value", "in a copy of the run", "added faults"),
}
# The exclusive limit on the size of a report: `synod_reports::page::html::BYTES_MAX`.
BYTES_MAX = 3_000_000
# The time for one report. Playwright has no timeout for a script that never returns.
REPORT_SECONDS_MAX = 300


def find_browser() -> str:
    found = os.environ.get("SYNOD_BROWSER") or next(filter(None, map(shutil.which, BROWSERS)), None)
    if found is None:
        sys.exit(
            f"the browser check needs Chromium or Chrome, but none of {', '.join(BROWSERS)} is on "
            "PATH\nInstall one (on Debian: `apt-get install chromium`), or set "
            "SYNOD_BROWSER=/path/to/chromium"
        )
    return shutil.which(found) or found


def write_reports(synod: Path, out: Path) -> None:
    def run(statuses: set[int], *arguments: str | Path) -> int:
        command = [str(part) for part in (synod, *arguments)]
        status = subprocess.run(command, check=False, stdout=subprocess.DEVNULL).returncode
        if status not in statuses:
            raise CheckFailed(f"`{' '.join(command)}` exited with {status}, expected {statuses}")
        return status

    def trace(statuses: set[int], name: str, scenario: str | Path, options: str) -> int:
        fixed = ["--in-process", "--quiet", "--as", "html", "--out", str(out / f"{name}.html")]
        return run(statuses, "trace", scenario, *fixed, *options.split())

    def trace_first_failure(name: str, bug: str, check: str) -> None:
        for seed in SEEDS:
            options = f"--seed {seed} --bug {bug} --only {check}"
            # The run may also pass, or be vacuous or inconclusive.
            if trace({0, 1, 3, 4}, name, FOLDER / "short.toml", options) == 1:
                return
        raise CheckFailed(f"no seed in {SEEDS} of short.toml detects {bug}")

    def trace_with_log(name: str, options: str, message: str) -> None:
        selected: list[str | Path] = [FOLDER / "short.toml", *options.split()]
        seeds, folder = f"{SEEDS.start}..{SEEDS.stop}", out / f"{name}-sweep"
        limits = ["--seeds", seeds, "--max-fail", "20", "--shrink", "0", "--quiet"]
        run({1}, "sweep", *selected, *limits, "--out", folder)
        runs = map(json.loads, (folder / "results.jsonl").read_text(encoding="utf-8").splitlines())
        seed = next((it["seed"] for it in runs if message in it.get("message", "")), None)
        if seed is None:
            raise CheckFailed(f"no failure of `{options}` has `{message}`")
        trace({1}, name, FOLDER / "short.toml", f"--seed {seed} {options}")
        log = out / f"{name}.jsonl"
        run({1}, "trace", *selected, "--seed", str(seed), "--as", "jsonl", "--out", log)

    for name, (options, message, _) in COMPARED.items():
        trace_with_log(name, options, message)
    trace_first_failure("short", "commit-over-hole", "linearizability")
    add_failure_curve(out / "short.html")
    trace_first_failure("stalled", "no-accept-retransmit", "progress")
    trace({1}, "long", FOLDER / "long.toml", "--seed 0")
    trace({0}, "passing", "smoke/healthy-3", "--seed 0")
    for name, scenario in overview.SCENARIOS.items():
        trace({0}, name, scenario, "--seed 1")
    history = out / "markup.jsonl"
    history.write_text(markup.history(), encoding="utf-8")
    run({1}, "check-history", "--model", "kv", history, "--picture", out / "markup.html")


def add_failure_curve(file: Path) -> None:
    """Adds a made-up failure probability curve, ending at the violation, to a report."""
    head, tag, rest = file.read_text(encoding="utf-8").partition('application/json">')
    text, end_tag, tail = rest.partition("</script>")
    data = json.loads(text)
    at = data["violation"][0]
    data["bake_in"] = [(0, 0.02), (at // 2, 0.05), (at * 3 // 4, 0.7), (at, 1.0)]
    text = json.dumps(data, separators=(",", ":")).replace("<", "\\u003c")
    file.write_text(head + tag + text + end_tag + tail, encoding="utf-8")


def test_report(browser: Browser, file: Path, test: Callable[[Report], None]) -> None:
    began, size = time.monotonic(), file.stat().st_size
    print(f"{file.stem}, {size} bytes: ", end="", flush=True)
    if size >= BYTES_MAX:
        raise CheckFailed(f"the size exceeds the limit of {BYTES_MAX}")
    faulthandler.dump_traceback_later(REPORT_SECONDS_MAX, exit=True)
    with browser.new_page() as page:
        report = Report(page, file)
        test(report)
        report.require_no_problems()
    faulthandler.cancel_dump_traceback_later()
    print(f"{report.checks} checks ok in {time.monotonic() - began:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("synod", type=Path, help="the program that writes the reports")
    parser.add_argument("out", type=Path, help="the directory for the reports and screenshots")
    arguments = parser.parse_args()
    program, out = find_browser(), arguments.out.resolve()
    out.mkdir(parents=True, exist_ok=True)
    write_reports(arguments.synod.resolve(), out)
    sweeps = out / "sweeps"
    sweeps.mkdir(exist_ok=True)
    verdicts = sweep_page.write_sweeps(arguments.synod.resolve(), sweeps)
    tests: dict[str, Callable[[Report], None]] = {
        "short": lambda report: interactions.failing_run(report, replicas=3, is_refuted=True),
        "long": lambda report: interactions.failing_run(report, replicas=7, is_refuted=False),
        "stalled": failure_view.stall,
        "passing": interactions.passing_run,
        "markup": markup.is_inert,
        **overview.tests(),
        **{name: partial(event_log.agrees, copy=it[2]) for name, it in COMPARED.items()},
    }
    with sync_playwright() as playwright:
        flags = ["--disable-gpu", "--disable-quic"]
        with playwright.chromium.launch(executable_path=program, args=flags) as browser:
            for name, test in tests.items():
                test_report(browser, out / f"{name}.html", test)
            for name, verdict in verdicts.items():
                with browser.new_page() as page:
                    sweep_page.check_page(page, sweeps / name, verdict)
                print(f"the page of the {name} sweep: ok")
    print(f"screenshots are in {arguments.out}")


if __name__ == "__main__":
    main()
