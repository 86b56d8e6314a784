"""The interactions with the report of a run, and their expected effects.

A position in the report's data is an event number and a time. A message has its recipient's lane
at index 1, the position of its send at 3, those of its deliveries at 4, and its slots at 5.
"""

import re
from functools import partial

import failure_view
from report import CheckFailed, Report


def failing_run(report: Report, *, replicas: int, is_refuted: bool) -> None:
    """`is_refuted` means that the history of the run is not linearizable."""
    report.screenshot("light")
    failure_view.exchange(report)
    failure_view.legend(report)
    header(report, replicas)
    violation(report)
    zooming(report)
    filters(report)
    stepping(report)
    hovering(report)
    overview(report)
    if is_refuted:
        failure_view.transition(report)
        order(report)
        curve(report)
    layouts(report)


def passing_run(report: Report) -> None:
    report.screenshot("light")
    report.check(
        "nothing failed",
        report.text("#verdict") == "pass" and report.page.locator("#violation").is_disabled(),
    )
    report.press("v")
    report.check("v reports that there is no violation", "no violation" in report.text("#status"))
    before = report.visible_width()
    report.press("+")
    report.check("+ zooms in", report.visible_width() < before)


def header(report: Report, replicas: int) -> None:
    report.check("the verdict is shown as a failure", len(report.text("#verdict.failed")) > 3)
    report.check("the replay command is shown", "replay " in report.text("#reproduce code"))
    lanes = [lane["sort"] for lane in report.data["lanes"]]
    report.equal("replicas", lanes.count("replica"), replicas)
    report.check("percentiles are shown", report.count("#waits tr") > 3)
    report.check(
        "omitted events are reported",
        report.data["window"]["before"] == 0 or "Omitted: " in report.text("#window-note"),
    )


def violation(report: Report) -> None:
    """Both the button and the `v` key jump to the violation."""
    at, time = report.data["violation"]
    for jump in [partial(report.click, "#violation"), partial(report.press, "v")]:
        report.press("Home")
        away = report.cursor()
        report.check("Home moves away from the violation", away < at)
        jump()
        report.check("the cursor is at the violation", away < report.cursor() <= at)
        start, end = report.visible_range()
        report.check("the violation is visible", start <= time <= end)
        status = report.text("#status")
        report.check("the status line names the violation", status.startswith("the violation"))
    report.equal("the event is in the list", report.count("#events li.cursor"), 1)


def zooming(report: Report) -> None:
    mouse = report.page.mouse
    first = report.visible_width()
    report.click("#closer")
    closer = report.visible_width()
    report.check("+ zooms in", closer < first * 0.9)
    x, y = report.middle("#diagram")
    mouse.move(x, y)
    start, end = report.visible_range()
    report.check("the selected event stays visible", start <= report.data["violation"][1] <= end)
    report.page.keyboard.down("Control")
    mouse.wheel(0, -240)
    report.settle()
    report.page.keyboard.up("Control")
    closest = report.visible_width()
    report.check("Ctrl and the wheel zoom in", closest < closer * 0.9)
    report.press("-")
    wider = report.visible_width()
    report.check("- zooms out", wider > closest * 1.1)
    start, _ = report.visible_range()
    mouse.down()
    mouse.move(x + 200, y, steps=2)
    mouse.up()
    report.settle()
    report.check("a drag moves to earlier times", report.visible_range()[0] < start)
    report.check("a drag does not zoom", abs(report.visible_width() / wider - 1) < 1e-6)
    top = report.page.evaluate("scrollY")
    mouse.wheel(0, 40 if top == 0 else -40)
    report.page.wait_for_function(f"() => scrollY !== {top}")
    report.check("the wheel alone only scrolls", abs(report.visible_width() / wider - 1) < 1e-6)
    report.press("0")
    report.check("0 shows all included events", report.visible_width() > first)
    report.screenshot("all")
    report.click("#violation")


def filters(report: Report) -> None:
    total = report.filtered_events()
    # Filter by the slot of the last message before the violation that has a slot.
    at, _ = report.data["violation"]
    slots = [it[5][0] for it in report.data["messages"] if it[5] and (it[3] or it[4][0])[0] <= at]
    report.click("#slot")
    report.press(*str(slots[-1]))
    report.check("the slot filter keeps some events", 0 < report.filtered_events() < total)
    listed = report.page.locator("#events li").all_text_contents()
    report.check(
        "all listed events concern a slot",
        all(re.search("slot|accept|operation|invokes|completes|executes", it) for it in listed),
    )
    report.press("Escape")
    report.equal("Escape clears the filter", report.filtered_events(), total)

    # Filter by the first message type in the legend.
    report.click("#kinds button")
    report.check("the type filter keeps some events", 0 < report.filtered_events() < total)
    pressed = report.page.locator("#kinds button").first.get_attribute("aria-pressed")
    report.equal("the legend entry is pressed", pressed, "true")
    report.click("#kinds button")
    report.equal("a second click clears the filter", report.filtered_events(), total)

    for name in ["node", "key"]:
        report.page.locator(f"#{name}").focus()
        report.press("ArrowDown")
        report.check(f"the {name} filter keeps some events", 0 < report.filtered_events() < total)
        report.click("#clear")
        report.equal("Clear clears the filter", report.filtered_events(), total)
    report.page.evaluate("document.activeElement.blur()")


def stepping(report: Report) -> None:
    report.press("v")
    here = report.cursor()
    report.press("ArrowLeft")
    report.check("the left arrow selects the previous event", report.cursor() < here)
    report.click("#next")
    report.equal("the next button selects the next event", report.cursor(), here)
    report.click("#events li")
    report.check("a click on the event log selects that event", report.cursor() < here)
    changed = report.count("#replicas span.is")
    report.click("#unchanged")
    report.check("only changed replica state is shown", changed < report.count("#replicas tr span"))
    report.click("#unchanged")
    report.page.locator("#unchanged").blur()


def hovering(report: Report) -> None:
    """Hovering over a delivery highlights its causes, and a click selects it."""
    report.press("v", "-")
    middle_x, middle_y = report.middle("#diagram")
    diagram = report.page.locator("#diagram")
    left, top, width = diagram.evaluate(
        "it => [it.getBoundingClientRect().left, it.getBoundingClientRect().top, it.clientWidth]"
    )
    start, end = report.visible_range()
    at, _ = report.data["violation"]
    delivered = [(it[1], *it[4][0]) for it in report.data["messages"] if it[3] and it[4]]
    visible = [it for it in delivered if it[0] < 3 and it[1] < at and start < it[2] < end]
    if not visible:
        raise CheckFailed("no delivery to a replica is visible before the violation")
    lane, _, time = visible[len(visible) // 2]
    x = left + 76 + (time - start) / (end - start) * (width - 76 - 14)
    y = top + 48 + lane * (26 if len(report.data["lanes"]) > 14 else 38)
    report.point(middle_x, middle_y - 1000)
    plain = diagram.evaluate("it => it.toDataURL()")
    report.point(x, y)
    pointed = diagram.evaluate("it => it.toDataURL()")
    report.check("hovering highlights the causes", plain != pointed)
    report.screenshot("causes", from_top=False)
    report.click_at(x, y)
    positions = [position for it in report.data["messages"] for position in (it[3], *it[4])]
    positions += [it[0] for it in report.data["happenings"]]
    near = [it[0] for it in positions if it and abs(it[1] - time) <= (end - start) * 0.01]
    report.check("a click selects the hovered event", report.cursor() in near)


def overview(report: Report) -> None:
    before = report.cursor()
    x, y = report.middle("#strip")
    report.click_at(x - 300, y)
    report.check("a click on the overview moves the selection", report.cursor() != before)
    spans = [span["sort"] for span in report.data["spans"]]
    report.check("the overview has leaders", "leads" in spans)


def curve(report: Report) -> None:
    report.middle("#bake-in")
    report.holds(
        "the failure probability curve is drawn",
        "document.getElementById('bake-in').getContext('2d').getImageData(0, 0, 2000, 120).data"
        ".some(part => part > 0)",
    )
    report.screenshot("curve", from_top=False)


def order(report: Report) -> None:
    """The longest partial linearization is listed, and its entries can be selected."""
    report.check("the counterexample is shown", "cannot be placed" in report.text("#why-text"))
    report.click("#why summary")
    length = len(report.data["explanation"]["order"])
    report.equal("the order is listed", report.count("#order li"), length)
    report.press("v")
    before = report.cursor()
    report.click("#order li")
    report.check("a click on the order selects that operation", report.cursor() != before)
    report.click("#why summary")
    report.press("v")


def layouts(report: Report) -> None:
    """The event-order axis, both themes, and a narrow viewport."""
    report.press("v", "o")
    axis = report.page.locator("#axis").input_value()
    report.equal("o switches the axis to event order", axis, "order")
    report.screenshot("order")
    report.press("o")
    background = "getComputedStyle(document.documentElement).backgroundColor"
    light = report.page.evaluate(background)
    report.click("#theme")
    dark = report.page.evaluate(background)
    report.check("the button switches to the dark theme", light != dark)
    report.click("#theme")
    report.emulate("dark")
    preferred = report.page.evaluate(background)
    report.equal("the system preference selects the dark theme", preferred, dark)
    report.screenshot("dark")
    report.emulate("light", width=600)
    report.holds("nothing is wider than 600 pixels", "document.documentElement.scrollWidth <= 600")
    report.press("v")
    report.screenshot("narrow")
    report.press("?")
    report.check("? lists the shortcuts", report.page.locator("#keys").is_visible())
    report.press("Escape")
    report.check("Escape closes them", report.page.locator("#keys").is_hidden())
    report.page.set_viewport_size({"width": 720, "height": 800})
    report.page.evaluate("scrollTo(0, document.body.scrollHeight)")
    report.press("v")
    tools, diagram = (report.page.locator(it).bounding_box() for it in ("#tools", "#diagram"))
    report.check(
        "v shows the diagram below a low toolbar",
        tools is not None and diagram is not None and tools["height"] <= diagram["y"] < 400,
    )
