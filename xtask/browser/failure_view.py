"""Checks that a report explains its failure when it opens."""

from report import Report


def exchange(report: Report) -> None:
    """The view is centred on the decisive exchange, and zooming out removes the arrow labels."""
    focus = report.dataset("#data", "focus")
    report.check("the exchange has messages", len(focus["messages"]) > 0)
    start, end = report.visible_range()
    sent = [it[3][1] for it in report.data["messages"] if it[3] and it[3][0] in focus["messages"]]
    shown = [time for time in sent if start < time < end] + [report.data["violation"][1]]
    report.check("the last messages of the exchange are visible", max(sent) in shown)
    report.check("they are spread over the view", max(shown) - min(shown) > (end - start) / 10)
    kinds = {label.split(" ")[0] for label in report.dataset("#diagram", "labels")}
    report.check(
        "arrows are labelled with their message type",
        len(kinds) > 0 and kinds <= set(report.data["kinds"]),
    )
    report.press("0")
    report.equal("the widest view has no arrow labels", report.dataset("#diagram", "labels"), [])
    report.press("v")


def legend(report: Report) -> None:
    canvases = report.page.locator("#kinds canvas")
    marks = canvases.evaluate_all("marks => marks.map(mark => mark.toDataURL())")
    report.check(
        "there are more legend entries than colours, and all marks differ",
        len(marks) > 8 and len(set(marks)) == len(marks),
    )


def transition(report: Report) -> None:
    """The report of a non-linearizable history shows the illegal transition."""
    report.check(
        "the state before the illegal step is shown",
        report.page.locator("#transition").is_visible()
        and " = " in report.shown("#transition-state"),
    )
    allowed = report.shown("#transition-allowed")
    report.check(
        "the observed result differs from the allowed result",
        " → " in allowed and not report.shown("#transition-observed").endswith(allowed),
    )
    report.check(
        "the header does not repeat the transition as figures",
        "diagnosis" not in report.text("#figures"),
    )


def stall(report: Report) -> None:
    """The report of a liveness failure opens where progress stopped."""
    report.screenshot("light")
    report.check(
        "the header says where progress stopped",
        report.shown("#stall").startswith("Progress stopped at "),
    )
    _, end = report.visible_range()
    report.check("the view ends over 1 s before the deadline", end < report.data["end"][1] - 1e9)
    selected = report.text("#events li.cursor")
    report.check("the selected event applies a slot", "applies slot" in selected)
    exchange(report)
    legend(report)
