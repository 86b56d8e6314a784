"""Compares a report with the event log of its run, and tests the links to its events."""

import json
import re
from typing import Any

from report import Report

# Steps through all events, and returns the text of each list entry with its details.
WALK = """() => {
  const press = (key) => document.dispatchEvent(new KeyboardEvent("keydown", { key }));
  const text = (selector) => document.querySelector(selector).textContent;
  press("Home");
  return Array.from({ length: Number(document.body.dataset.wanted) }, () => {
    const shown = [text("#events li.cursor"), text("#detail")];
    press("ArrowRight");
    return shown;
  });
}"""
ENTRY = re.compile(r"(\d+\.\d{6}) s #(\d+) (.*)", re.DOTALL)
# The distance from the violation up to which a report has the contents of messages.
CONTENT_EVENTS = 2_000


def agrees(report: Report, *, copy: str | None) -> None:
    """`copy` is a part of the name of the run's copy, if it has one."""
    lines = report.file.with_suffix(".jsonl").read_text(encoding="utf-8").splitlines()
    log: list[dict[str, Any]] = [json.loads(line) for line in lines]
    figures(report, log)
    events(report, log, copy)
    filters(report)
    links(report)


def seconds(nanoseconds: int) -> str:
    return f"{nanoseconds // 10**9}.{nanoseconds // 1000 % 10**6:06}"


def figures(report: Report, log: list[dict[str, Any]]) -> None:
    def count(pattern: str) -> str:
        return f"{sum(bool(re.search(pattern, line['text'])) for line in log):,}"

    names, values = (report.page.locator(f"#figures {it}").all_inner_texts() for it in ("dt", "dd"))
    expected = {
        "simulated": f"{seconds(log[-1]['time'])} s",
        "events": f"#0 to #{log[-1]['number']}",
        "messages delivered": count(r"^\w+ receives from "),
        "client operations": count(r"^\w+ invokes "),
        "faults injected": count(r"^(?!an observation ).* (begins|is injected)$"),
    }
    shown = dict(zip(names, values, strict=True))
    report.equal("the figures", {name: shown[name] for name in expected}, expected)


def events(report: Report, log: list[dict[str, Any]], copy: str | None) -> None:
    by_number = {line["number"]: line for line in log}
    sends, lost, copied = 0, 0, []
    for entry, detail in report.page.evaluate(WALK):
        time, number, text = next(ENTRY.finditer(entry)).groups()
        line = by_number[int(number)]
        report.equal(f"the time of #{number}", time, seconds(line["time"]))
        if re.match(r"\w+ sends to ", text):
            sends += 1
            lost += detail.count(", which is lost")
            is_near = abs(int(number) - report.data["violation"][0]) <= CONTENT_EVENTS
            start = line["text"][:200] if is_near else line["text"].split(":")[0]
            report.check(f"{text} starts with {start}", text.startswith(start))
        elif re.match(r"\w+ receives ", text):
            ends = text.replace(" again", "").split(":")[0]
            report.equal(f"the ends of #{number}", ends, line["text"].split(":")[0])
        elif re.match(r"\w+ (accepts|commits|applies) ", text):
            report.equal(f"the text of #{number}", text[:200], line["text"][:200])
        copied.append("only in " in detail)
    report.equal("the sends", sends, sum(" sends to " in line["text"] for line in log))
    # A fault may also drop one copy of a message that arrives.
    dropped = sum(" is dropped by " in line["text"] for line in log)
    report.check(f"{lost} lost messages fit {dropped} drops", 0.8 * dropped <= lost <= dropped)
    report.equal("a copy is the end of the run", copied, sorted(copied))
    report.equal("some events are a copy's", any(copied), copy is not None)
    if copy:
        report.check("the header explains the copy", copy in report.shown("#copies"))
        report.check("the run's own events come first", not copied[0])


def filters(report: Report) -> None:
    """Under each filter, `v` finds the violation or says that it is hidden."""
    at, _ = report.data["violation"]
    views = [f"node={lane}" for lane in range(len(report.data["lanes"]))]
    views += [f"kind={kind}" for kind in report.data["kinds"][:8]]
    views += ["slot=1", "slot=5", "key=k0", "key=k1", "text=heartbeat", "text=R1"]
    found = 0
    for view in views:
        visit(report, f"event=0&time=0~1&{view}")
        report.press("v")
        status = report.text("#status")
        if status.startswith("the violation"):
            found += 1
            report.equal(f"the violation under {view}", report.cursor(), at)
        else:
            report.check(f"{status} under {view}", status.startswith("the filters hide"))
    report.check("some filters hide the violation", found < len(views))
    listed = report.page.locator("#events li").all_text_contents()
    report.check("the search ignores case", bool(listed) and all("r1" in it for it in listed))


def visit(report: Report, fragment: str) -> None:
    report.page.evaluate(
        """(hash) => new Promise((done) => {
          addEventListener("hashchange", done, { once: true });
          location.hash = hash;
        })""",
        fragment,
    )
    report.settle()


def links(report: Report) -> None:
    report.press("Escape", "Home")
    link = report.page.locator("#decisive a").first
    number = float(link.inner_text()[1:])
    # The page may save its previous view before it learns of the click.
    link.evaluate("it => { it.click(); history.replaceState(null, '', '#event=0'); }")
    report.page.wait_for_url(re.compile(f"#event={number:.0f}&"))
    report.equal("a link selects its event", report.cursor(), number)
    report.page.locator("#node").select_option("1")
    report.page.locator("#axis").select_option("order")
    report.page.wait_for_url(re.compile("node=1&order="))
    before = (report.cursor(), report.filtered_events(), report.visible_range())
    report.page.goto("about:blank")
    report.page.go_back()
    report.settle()
    after = (report.cursor(), report.filtered_events(), report.visible_range())
    report.equal("Back restores the view", after, before)
    controls = [report.page.locator(it).input_value() for it in ("#node", "#axis")]
    report.equal("the controls match the view", controls, ["1", "order"])
    entry = report.page.locator("#events li").nth(2)
    number = float(entry.locator("a").inner_text().split("#")[1])
    entry.dblclick()
    report.equal("a double click selects its line", report.cursor(), number)
