"""Checks that markup in a history is shown as text and never executed."""

import json
import re
import select
import socket

import failure_view
from report import Report

# Markup, the end of a script element, a direction override, right-to-left text, and placeholders.
MARKUP = [
    "<script>window.broken = 1</script>",
    "</script><img src=x onerror='window.broken = 2'>",
    "\u202egnp.evil\u202d \u2028",
    "שלום עולם مرحبا",
    "{{script}} ${window.broken = 3} \\u003cb\\u003e",
]
NOTHING_RAN = "window.broken === undefined"


def history() -> str:
    """Returns a non-linearizable history whose keys and values are the `MARKUP` strings."""
    events: list[tuple[int, str, str, str, str | None]] = [
        (process, kind, "write", key, f"{value} by {process}")
        for process, key in enumerate(MARKUP)
        for value in MARKUP
        for kind in ("invoke", "ok")
    ]
    # A stale read of an overwritten value.
    events.append((9, "invoke", "read", MARKUP[0], None))
    events.append((9, "ok", "read", MARKUP[0], f"{MARKUP[1]} by 0"))
    fields = ("process", "type", "f", "key", "value")
    lines = (dict(zip(fields, event), time=10 * at) for at, event in enumerate(events, start=1))
    return "".join(json.dumps(line, ensure_ascii=False) + "\n" for line in lines)


def is_inert(report: Report) -> None:
    report.screenshot("light")
    failure_view.transition(report)
    report.holds("no script from the history ran", NOTHING_RAN)
    report.check(
        "no markup from the history became an element",
        report.count("script") == 2 and report.count("img, iframe, object, embed, svg") == 0,
    )
    body, why = report.shown("body"), report.text("#why-text")
    report.check(
        "the markup is shown as text", all(text in body or text[:8] in why for text in MARKUP[:2])
    )
    report.check("the direction of each text is isolated", report.count("#events bdi") > 3)
    report.check(
        "direction overrides are shown as escapes",
        not re.search("[\u202a-\u202e\u2028]", body) and "\\u{202e}" in body,
    )
    report.holds(
        "the list reads from left to right",
        "[...document.querySelectorAll('#events li')].every(it => "
        "it.querySelector('.when').getBoundingClientRect().left < "
        "it.querySelector('bdi').getBoundingClientRect().right)",
    )
    report.press("0", "v")
    report.click("#events li")
    report.page.locator("#key").focus()
    report.press("ArrowDown")
    report.check("the key filter is applied", " of " in report.text("#status"))
    for selector in ["#clear", "#why summary", "#order li"]:
        report.click(selector)
    report.holds("no script ran after the interactions", NOTHING_RAN)
    report.emulate("dark", width=600)
    report.holds("nothing is wider than 600 pixels", "document.documentElement.scrollWidth <= 600")
    report.screenshot("narrow-dark")
    policy_is_enforced(report)


def policy_is_enforced(report: Report) -> None:
    """The second line of defence: the content security policy blocks scripts and requests."""
    report.require_no_problems()
    insert = "([tag, set]) => document.body.append(Object.assign(document.createElement(tag), set))"
    fetch = "url => fetch(url, {signal: AbortSignal.timeout(5000)}).then(() => 0, () => 0)"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
        report.page.evaluate(insert, ["script", {"textContent": "window.broken = 4"}])
        report.page.evaluate(insert, ["img", {"src": f"{url}x.png"}])
        report.page.evaluate(fetch, url)
        connected, _, _ = select.select([listener], [], [], 0)
    report.check("no request reaches the network", not connected)
    report.holds("an inserted script does not run", NOTHING_RAN)
    problems = report.take_problems()
    report.check(
        f"the policy blocks the script, the image and the fetch: {problems}",
        "\n".join(problems).count("Content Security Policy") >= 3,
    )
