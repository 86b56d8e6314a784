"""Compares the page of a sweep, `index.html`, with the sweep's `summary.json`."""

import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from playwright.sync_api import Page
from report import CheckFailed

# `synod_reports::overview::BYTES_MAX`.
BYTES_MAX = 2_000_000
MARKUP = "<img src=x onerror=alert(1)>"


def require(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise CheckFailed(f"{what}: found {found!r}, expected {expected!r}")


def write_sweeps(synod: Path, out: Path) -> dict[str, str]:
    """Runs the sweeps, and returns the verdict of each folder."""

    def run(status: int, *arguments: str | Path) -> str:
        command = [str(part) for part in (synod, *arguments)]
        done = subprocess.run(command, cwd=out, check=False, capture_output=True, text=True)
        require(f"the status of {command}, after {done.stderr}", done.returncode, status)
        return done.stderr

    run(0, "sweep", "--seeds", "0..40", "--out", out / "passing")
    scenario = out / f"{MARKUP}.toml"
    scenario.write_text((Path(__file__).parent / "short.toml").read_text(encoding="utf-8"))
    failing = ["sweep", str(scenario), "--seeds", "0..40", "--bug", "commit-over-hole"]
    progress = run(1, *failing, "--shrink", "1", "--out", out / "failing")
    for words in ("shrinking ", "shrank ", "shrunk.html"):
        require(f"{words!r} in {progress}", words in progress, True)
    shards = [out / f"shard-{number}" for number in (1, 2)]
    for number, shard in enumerate(shards, 1):
        run(1, *failing, "--shrink", "1", "--shard", f"{number}/2", "--out", shard)
    run(1, "merge", *shards, "--out", out / "merged")
    shutil.rmtree(out / "engine", ignore_errors=True)
    run(0, "new-harness", "engine", "--lang", "python")
    node = shlex.join([sys.executable, str(out / "engine/node.py")])
    run(0, "sweep", "--exec", node, "short/crashes", "--seeds", "0..6", "--out", out / "child")
    return {"passing": "passed", "failing": "failed", "merged": "failed", "child": "passed"}


def check_failures(page: Page, summary: dict[str, Any], folder: Path) -> None:
    require("the failures", page.locator(".failure").count(), len(summary["failures"]))
    for failure in summary["failures"]:
        card = page.locator(f'.failure[data-fingerprint="{failure["fingerprint"]}"]')
        rate = card.locator(".rate").inner_text()
        require(rate, rate.startswith(f"{failure['count']} of {summary['runs']} runs"), True)
        require(f"the name in {rate}", f"{MARKUP} seed {failure['seed']}" in rate, True)
        message = card.locator(".message").inner_text()
        require(message, failure["message"].startswith(message) and message != "", True)
        shrunk = folder / "failures" / failure["fingerprint"] / "shrunk.toml"
        if shrunk.exists():
            require("the cause", "the failure occurs with" in card.inner_text(), True)
            card.get_by_text("The shrunk run", exact=True).click()
            steps, lines = card.locator(".steps").inner_text(), shrunk.read_text().splitlines()
            needed = [line for line in lines if line.startswith(("title", "[[")) or "# " in line]
            require("the shrunk run", [it for it in steps.splitlines() if it in needed], needed)
        command = shlex.split(card.locator(".command").inner_text(), comments=True)
        require(str(command), command[-1].endswith("shrunk.toml"), shrunk.exists())
        file = Path(command[-1].replace("${REPORT?}", str(folder)))
        require("a file to replay", file.is_file(), True)
        report = (shrunk.parent / "report.html").read_text(encoding="utf-8")
        require("the report's link to this page", '"overview":"../../index.html"' in report, True)
        for link in card.locator("a").all():
            require("a linked file", (folder / (link.get_attribute("href") or "")).is_file(), True)


def check_states(page: Page, folder: Path, summary: dict[str, Any], is_child: bool) -> None:
    rows = page.locator("#check-states tbody tr, #unavailable-checks tbody tr").all()
    states = dict(row.locator("td").all_text_contents()[:2] for row in rows)
    failed = {failure["check"] for failure in summary["failures"]}
    details = [json.loads(it.read_text()) for it in folder.glob("failures/*/failure.json")]
    failed |= {it["inner_check"] for it in details if it["inner_check"]}
    held = {name for name, it in summary["checks"].items() if it["times"] > 0} - failed
    # The assertions of the built-in engine are not counted in the summary.
    uncounted = not is_child and "contract" not in failed
    for state, count in (("failed", len(failed)), ("held", len(held) + uncounted)):
        require(f"the checks that {state}", list(states.values()).count(state), count)
    require("a check without input", "never exercised" in states.values(), True)
    require(
        "`reference-model` is unavailable", states["reference-model"] == "unavailable", is_child
    )
    for name in summary.get("unjudged", {}):
        require(name, states.get(name, "unavailable"), "unavailable")


def check_coverage(page: Page, summary: dict[str, Any]) -> None:
    pairs = summary["coverage"]["fault_pairs"]
    titles = page.locator("#heat-map td[title]").evaluate_all("all => all.map(it => it.title)")
    shown = sorted(int(title.split()[-2].replace(",", "")) for title in titles)
    require("the heat map", shown, sorted(runs for it in pairs.values() for runs in it.values()))
    require("its empty cells", page.locator("#heat-map .heat-0").count(), shown.count(0))
    if states := summary["coverage"]["states"]["distinct"]:
        caption = page.locator("#state-growth figcaption").inner_text()
        require(caption, caption.startswith(f"{states:,} in all"), True)
    if clients := summary["first_answers"]["count"]:
        caption = page.locator("#recovery-plot figcaption").inner_text()
        require(caption, caption.startswith(f"{clients:,} client"), True)
    for line in page.locator("polyline").all():
        box = line.bounding_box()
        require("a line is drawn", box is not None and box["width"] + box["height"] > 50, True)
    require("the latency plot", page.locator("#latency-plot polyline").count(), 3)


def check_page(page: Page, folder: Path, verdict: str) -> None:
    file, summary = folder / "index.html", json.loads((folder / "summary.json").read_text())
    require("the size is within the limit", file.stat().st_size < BYTES_MAX, True)
    problems: list[str] = []
    page.on("console", lambda message: problems.append(message.text))
    page.on("request", lambda it: None if it.url == file.as_uri() else problems.append(it.url))
    page.set_viewport_size({"width": 1200, "height": 900})
    page.goto(file.as_uri())
    require("the verdict", page.locator("#verdict").inner_text(), verdict)
    runs = page.locator("#runs").inner_text()
    counts = [f"{count:,} {name}" for name, count in summary["verdicts"].items() if count]
    require(runs, runs.startswith(f"{summary['runs']:,} runs of "), True)
    require(runs, runs.endswith(f": {', '.join(counts)}."), True)
    require("the digest", summary["digest"] in page.locator("#sums").inner_text(), True)
    require("the scenarios", page.locator("#scenarios tbody tr").count(), len(summary["scenarios"]))
    excused = page.locator("#excused-runs tbody tr").count()
    require("the excused runs", excused, summary["verdicts"]["excused"])
    check_failures(page, summary, folder)
    check_states(page, folder, summary, is_child=folder.name == "child")
    check_coverage(page, summary)
    require("markup from a name", page.locator("img, script").count(), 0)
    require("problems", problems, [])
    page.screenshot(path=folder.with_suffix(".png"), full_page=True)
    page.emulate_media(color_scheme="dark")
    page.set_viewport_size({"width": 400, "height": 900})
    require("the width on a phone", page.evaluate("document.documentElement.scrollWidth"), 400)
    page.screenshot(path=folder.with_name(f"{folder.name}-narrow.png"))
    if summary["failures"]:
        page.get_by_text("Report of the shrunk run").first.click()
        page.locator("body[data-ready=yes]").wait_for(state="attached")
        # The report soon adds its view to the address.
        name = page.url.partition("#")[0].rpartition("/")[2]
        require("the report of the shrunk run", name, "shrunk.html")
