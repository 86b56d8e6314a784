//! The interactions with each report, and their expected effects.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::devtools::Tab;
use super::failure_view;

/// Strings that a report must show as plain text: markup, the end of a script element, a direction
/// override, right-to-left text, and template placeholders.
const MARKUP: [&str; 5] = [
    "<script>window.broken = 1</script>",
    "</script><img src=x onerror='window.broken = 2'>",
    "\u{202e}gnp.evil\u{202d} \u{2028}",
    "שלום עולם مرحبا",
    "{{script}} ${window.broken = 3} \\u003cb\\u003e",
];

/// The initial width of the viewport, in pixels.
const WIDTH: u32 = 1280;
/// The height of the viewport, in pixels.
const HEIGHT: u32 = 1400;

/// A JavaScript expression for the report's data.
pub(super) const DATA: &str = "JSON.parse(document.getElementById('data').textContent)";

/// An HTML report that the browser check has opened in headless Chromium.
pub struct Opened<'a> {
    /// The tab that shows the report.
    pub tab: &'a mut Tab,
    /// The number of checks made so far.
    pub checks: u32,
    name: String,
    out: PathBuf,
}

type Done = Result<(), String>;

impl<'a> Opened<'a> {
    /// Opens the report at `page`. Screenshots are written to `out`.
    ///
    /// # Errors
    /// If the report does not become ready.
    pub fn new(tab: &'a mut Tab, page: &Path, out: &Path) -> Result<Self, String> {
        tab.emulate(WIDTH, HEIGHT, "light")?;
        tab.load(page)?;
        let name = page.file_stem().unwrap_or_default();
        Ok(Self {
            tab,
            checks: 0,
            name: name.to_string_lossy().into_owned(),
            out: out.to_owned(),
        })
    }

    /// Checks that a JavaScript expression is true.
    pub(super) fn holds(&mut self, what: &str, expression: &str) -> Done {
        let is = self.tab.eval(expression)?;
        self.checks += 1;
        if is == Value::Bool(true) {
            Ok(())
        } else {
            Err(format!("{what}: {expression} is {is}"))
        }
    }

    fn equal(&mut self, what: &str, found: impl Into<Value>, wanted: impl Into<Value>) -> Done {
        self.checks += 1;
        let (found, wanted) = (found.into(), wanted.into());
        if found == wanted {
            Ok(())
        } else {
            Err(format!("{what}: found {found}, expected {wanted}"))
        }
    }

    pub(super) fn check(&mut self, what: &str, holds: bool) -> Done {
        self.equal(what, holds, true)
    }

    pub(super) fn number(&mut self, expression: &str) -> Result<f64, String> {
        let number = self.tab.eval(&format!("Number({expression})"))?;
        number
            .as_f64()
            .ok_or_else(|| format!("{expression} is {number}, which is not a number"))
    }

    /// Returns the range of the diagram's axis that is visible.
    pub(super) fn visible_range(&mut self) -> Result<(f64, f64), String> {
        let from = self.number("document.getElementById('diagram').dataset.from")?;
        let to = self.number("document.getElementById('diagram').dataset.to")?;
        Ok((from, to))
    }

    fn visible_width(&mut self) -> Result<f64, String> {
        self.visible_range().map(|(from, to)| to - from)
    }

    fn cursor(&mut self) -> Result<f64, String> {
        self.number("document.body.dataset.cursor")
    }

    fn filtered_events(&mut self) -> Result<f64, String> {
        self.number("document.body.dataset.wanted")
    }

    /// Returns a checksum of a canvas's pixels.
    fn drawn(&mut self, canvas: &str) -> Result<Value, String> {
        self.tab.eval(&format!(
            "[...document.getElementById({canvas:?}).toDataURL()].reduce((sum, c) => \
             (sum * 31 + c.codePointAt(0)) % 1000003, 7)"
        ))
    }

    /// Takes a screenshot of the top of the report.
    pub(super) fn picture(&mut self, what: &str) -> Done {
        self.tab.eval("scrollTo(0, 0)")?;
        self.tab.settle()?;
        self.picture_in_place(what)
    }

    fn picture_in_place(&mut self, what: &str) -> Done {
        let file = self.out.join(format!("{}-{what}.png", self.name));
        self.tab.picture(&file)
    }
}

/// Checks the report of a failing run. `is_refuted` means that its history is not linearizable.
///
/// # Errors
/// The first check that fails.
pub fn failing_run(page: &mut Opened<'_>, replicas: u32, is_refuted: bool) -> Done {
    page.picture("light")?;
    failure_view::exchange(page)?;
    failure_view::legend(page)?;
    header(page, replicas)?;
    violation(page)?;
    zooming(page)?;
    filters(page)?;
    stepping(page)?;
    hovering(page)?;
    strip(page)?;
    if is_refuted {
        failure_view::transition(page)?;
        order(page)?;
        curve(page)?;
    }
    layouts(page)
}

fn header(page: &mut Opened<'_>, replicas: u32) -> Done {
    page.holds(
        "the verdict is shown as a failure",
        "document.querySelector('#verdict.failed').textContent.length > 3",
    )?;
    page.holds(
        "the replay command is shown",
        "document.querySelector('#reproduce code').textContent.includes('replay ')",
    )?;
    let lanes = page.number(&format!(
        "{DATA}.lanes.filter(lane => lane.sort === 'replica').length"
    ))?;
    page.equal("replicas", lanes, f64::from(replicas))?;
    page.holds(
        "percentiles are shown",
        "document.querySelectorAll('#waits tr').length > 3",
    )?;
    page.holds(
        "omitted events are reported",
        &format!(
            "{DATA}.window.before === 0 || \
             document.getElementById('window-note').textContent.includes('Omitted: ')"
        ),
    )
}

/// Checks that both the button and the `v` key jump to the violation.
fn violation(page: &mut Opened<'_>) -> Done {
    let at = page.number(&format!("{DATA}.violation[0]"))?;
    let time = page.number(&format!("{DATA}.violation[1]"))?;
    for way in ["click", "key"] {
        page.tab.key("Home")?;
        let away = page.cursor()?;
        page.check("Home moves away from the violation", away < at)?;
        match way {
            "click" => page.tab.click("#violation")?,
            _ => page.tab.key("v")?,
        }
        let there = page.cursor()?;
        page.check(
            "the cursor is at the violation",
            there <= at && there > away,
        )?;
        let (from, to) = page.visible_range()?;
        page.check("the violation is visible", from <= time && time <= to)?;
        page.holds(
            "the status line names the violation",
            "document.getElementById('status').textContent.startsWith('the violation')",
        )?;
    }
    page.holds(
        "the event is in the list",
        "document.querySelectorAll('#events li.cursor').length === 1",
    )
}

fn zooming(page: &mut Opened<'_>) -> Done {
    let first = page.visible_width()?;
    page.tab.click("#closer")?;
    let closer = page.visible_width()?;
    page.check("+ zooms in", closer < first * 0.9)?;
    page.tab.wheel("#diagram", -240.0)?;
    let wheel = page.visible_width()?;
    page.check("the wheel zooms in", wheel < closer * 0.9)?;
    page.tab.key("-")?;
    let wider = page.visible_width()?;
    page.check("- zooms out", wider > wheel * 1.1)?;
    let before = page.visible_range()?;
    let (x, y) = page.tab.middle("#diagram")?;
    page.tab.drag((x, y), (x + 200.0, y))?;
    let after = page.visible_range()?;
    page.check("a drag moves to earlier times", after.0 < before.0)?;
    page.check(
        "a drag does not zoom",
        ((after.1 - after.0) / (before.1 - before.0) - 1.0).abs() < 1e-6,
    )?;
    page.tab.key("0")?;
    let all = page.visible_width()?;
    page.check("0 shows all included events", all > first)?;
    page.picture("all")?;
    page.tab.click("#violation")
}

fn filters(page: &mut Opened<'_>) -> Done {
    let all = page.filtered_events()?;
    // Filter by the slot of the last message before the violation that has a slot.
    let slot = page.number(&format!(
        "(data => data.messages.filter(it => it[5] && (it[3] || it[4][0])[0] <= \
         data.violation[0]).pop()[5][0])({DATA})"
    ))?;
    page.tab.click("#slot")?;
    for digit in format!("{slot}").chars() {
        page.tab.key(&digit.to_string())?;
    }
    let by_slot = page.filtered_events()?;
    page.check(
        "the slot filter keeps some events",
        by_slot > 0.0 && by_slot < all,
    )?;
    page.holds(
        "all listed events concern a slot",
        "[...document.querySelectorAll('#events li')].every(it => \
         /slot|accept|operation|invokes|completes|executes/.test(it.textContent))",
    )?;
    page.tab.key("Escape")?;
    let cleared = page.filtered_events()?;
    page.equal("Escape clears the filter", cleared, all)?;

    // Filter by the first message type in the legend.
    page.tab.click("#kinds button")?;
    let by_kind = page.filtered_events()?;
    page.check(
        "the type filter keeps some events",
        by_kind > 0.0 && by_kind < all,
    )?;
    page.holds(
        "the legend entry is pressed",
        "document.querySelector('#kinds button').getAttribute('aria-pressed') === 'true'",
    )?;
    page.tab.click("#kinds button")?;
    let released = page.filtered_events()?;
    page.equal("a second click clears the filter", released, all)?;

    for (select, what) in [("#node", "node"), ("#key", "key")] {
        page.tab
            .eval(&format!("document.querySelector({select:?}).focus()"))?;
        page.tab.key("ArrowDown")?;
        let left = page.filtered_events()?;
        page.check(
            &format!("the {what} filter keeps some events"),
            left > 0.0 && left < all,
        )?;
        page.tab.click("#clear")?;
        let cleared = page.filtered_events()?;
        page.equal("Clear clears the filter", cleared, all)?;
    }
    page.tab.eval("document.activeElement.blur()").map(|_| ())
}

fn stepping(page: &mut Opened<'_>) -> Done {
    page.tab.key("v")?;
    let here = page.cursor()?;
    page.tab.key("ArrowLeft")?;
    let before = page.cursor()?;
    page.check("the left arrow selects the previous event", before < here)?;
    page.tab.click("#next")?;
    let again = page.cursor()?;
    page.equal("the next button selects the next event", again, here)?;
    page.tab.click("#events li")?;
    let listed = page.cursor()?;
    page.check("a click on the event log selects that event", listed < here)?;
    page.holds(
        "only changed replica state is shown",
        "(() => { const changed = document.querySelectorAll('#replicas span.is').length; \
         document.getElementById('unchanged').click(); \
         const all = document.querySelectorAll('#replicas tr span').length; \
         document.getElementById('unchanged').click(); return changed < all; })()",
    )
}

/// Checks that hovering over a delivery highlights its causes, and that a click selects it.
fn hovering(page: &mut Opened<'_>) -> Done {
    page.tab.key("v")?;
    page.tab.key("-")?;
    let (x, y) = page.tab.middle("#diagram")?;
    let left = page.number("document.getElementById('diagram').getBoundingClientRect().left")?;
    let top = page.number("document.getElementById('diagram').getBoundingClientRect().top")?;
    let width = page.number("document.getElementById('diagram').clientWidth")?;
    let (from, to) = page.visible_range()?;
    // Find a visible delivery to a replica, before the violation.
    let found = page.tab.eval(&format!(
        "(data => {{ const seen = data.messages.filter(it => it[3] && it[1] < 3 && it[4].length > 0 \
         && it[4][0][1] > {from} && it[4][0][1] < {to} && it[4][0][0] < data.violation[0]); \
         const one = seen[Math.floor(seen.length / 2)]; \
         return one && [one[4][0][0], one[4][0][1], one[1], data.lanes.length]; }})({DATA})"
    ))?;
    let (Some(time), Some(lane), Some(lanes)) =
        (found[1].as_f64(), found[2].as_f64(), found[3].as_f64())
    else {
        return Err(format!(
            "no delivery is visible near the violation: {found}"
        ));
    };
    let gap = if lanes > 14.0 { 26.0 } else { 38.0 };
    let at = (
        left + 76.0 + (time - from) / (to - from) * (width - 76.0 - 14.0),
        top + 48.0 + lane * gap,
    );
    page.tab.point((x, y - 1000.0))?;
    let plain = page.drawn("diagram")?;
    page.tab.point(at)?;
    let pointed = page.drawn("diagram")?;
    page.check("hovering highlights the causes", plain != pointed)?;
    page.picture_in_place("causes")?;
    page.tab.click_at(at)?;
    let number = page.cursor()?;
    let (low, high) = (time - (to - from) * 0.01, time + (to - from) * 0.01);
    let near = page.tab.eval(&format!(
        "(data => data.messages.some(it => [it[3], ...it[4]].some(at => at && at[0] === {number} \
         && at[1] >= {low} && at[1] <= {high})) || data.happenings.some(it => it[0][0] === \
         {number} && it[0][1] >= {low} && it[0][1] <= {high}))({DATA})"
    ))?;
    page.equal("a click selects the hovered event", near, true)
}

fn strip(page: &mut Opened<'_>) -> Done {
    let before = page.cursor()?;
    let (x, y) = page.tab.middle("#strip")?;
    page.tab.click_at((x - 300.0, y))?;
    let after = page.cursor()?;
    page.check(
        "a click on the overview moves the selection",
        after != before,
    )?;
    page.holds(
        "the overview has leaders",
        &format!("{DATA}.spans.some(span => span.sort === 'leads')"),
    )
}

/// Checks that the failure probability curve is drawn.
fn curve(page: &mut Opened<'_>) -> Done {
    page.tab.middle("#bake-in")?;
    page.tab.settle()?;
    page.holds(
        "the curve is drawn",
        "document.getElementById('bake-in').getContext('2d').getImageData(0, 0, 2000, 120).data\
         .some(part => part > 0)",
    )?;
    page.picture_in_place("curve")
}

/// Checks that the longest partial linearization is listed and that its entries can be selected.
fn order(page: &mut Opened<'_>) -> Done {
    page.holds(
        "the counterexample is shown",
        "document.getElementById('why-text').textContent.includes('cannot be placed')",
    )?;
    page.tab.click("#why summary")?;
    page.holds(
        "the order is listed",
        &format!(
            "document.querySelectorAll('#order li').length === {DATA}.explanation.order.length"
        ),
    )?;
    page.tab.key("v")?;
    let before = page.cursor()?;
    page.tab.click("#order li")?;
    let after = page.cursor()?;
    page.check(
        "a click on the order selects that operation",
        after != before,
    )?;
    page.tab.click("#why summary")?;
    page.tab.key("v")
}

/// Checks the event-order axis, both themes, and a narrow viewport.
fn layouts(page: &mut Opened<'_>) -> Done {
    page.tab.key("v")?;
    page.tab.key("o")?;
    page.holds(
        "o switches the axis to event order",
        "document.getElementById('axis').value === 'order'",
    )?;
    page.picture("order")?;
    page.tab.key("o")?;
    let paper = "getComputedStyle(document.documentElement).backgroundColor";
    let light = page.tab.eval(paper)?;
    page.tab.click("#theme")?;
    let dark = page.tab.eval(paper)?;
    page.check("the button switches to the dark theme", light != dark)?;
    page.tab.click("#theme")?;
    page.tab.emulate(WIDTH, HEIGHT, "dark")?;
    let asked = page.tab.eval(paper)?;
    page.equal("the system preference selects the dark theme", asked, dark)?;
    page.picture("dark")?;
    page.tab.emulate(600, 1400, "light")?;
    page.holds(
        "nothing is wider than 600 pixels",
        "document.documentElement.scrollWidth <= 600",
    )?;
    page.tab.key("v")?;
    page.picture("narrow")?;
    page.tab.key("?")?;
    page.holds(
        "? lists the shortcuts",
        "!document.getElementById('keys').hidden",
    )
}

/// Checks the report of a passing run, which has no violation to jump to.
///
/// # Errors
/// The first check that fails.
pub fn passing_run(page: &mut Opened<'_>) -> Done {
    page.picture("light")?;
    page.holds(
        "nothing failed",
        "document.querySelector('#verdict').textContent === 'pass' && \
         document.getElementById('violation').disabled",
    )?;
    page.tab.key("v")?;
    page.holds(
        "v reports that there is no violation",
        "document.getElementById('status').textContent.includes('no violation')",
    )?;
    let before = page.visible_width()?;
    page.tab.key("+")?;
    let after = page.visible_width()?;
    page.check("+ zooms in", after < before)
}

/// Checks that markup in a history is shown as text and never executed.
///
/// # Errors
/// The first check that fails.
pub fn markup_is_inert(page: &mut Opened<'_>) -> Done {
    page.picture("light")?;
    failure_view::transition(page)?;
    page.holds(
        "no script from the history ran",
        "window.broken === undefined",
    )?;
    page.holds(
        "no markup from the history became an element",
        "document.scripts.length === 2 && \
         document.querySelectorAll('img, iframe, object, embed, svg').length === 0",
    )?;
    let texts = json!(MARKUP[..2]);
    page.holds(
        "the markup is shown as text",
        &format!(
            "{texts}.every(text => document.body.innerText.includes(text) || \
             document.getElementById('why-text').textContent.includes(text.slice(0, 8)))"
        ),
    )?;
    page.holds(
        "the direction of each text is isolated",
        "[...document.querySelectorAll('#events bdi')].length > 3",
    )?;
    page.holds(
        "direction overrides are shown as escapes",
        "!/[\\u202a-\\u202e\\u2028]/.test(document.body.innerText) && \
         document.body.innerText.includes('\\\\u{202e}')",
    )?;
    page.holds(
        "the list reads from left to right",
        "[...document.querySelectorAll('#events li')].every(it => \
         it.querySelector('.when').getBoundingClientRect().left < \
         it.querySelector('bdi').getBoundingClientRect().right)",
    )?;
    page.tab.key("0")?;
    page.tab.key("v")?;
    page.tab.click("#events li")?;
    page.tab.eval("document.querySelector('#key').focus()")?;
    page.tab.key("ArrowDown")?;
    page.holds(
        "the key filter is applied",
        "document.getElementById('status').textContent.includes(' of ')",
    )?;
    page.tab.click("#clear")?;
    page.tab.click("#why summary")?;
    page.tab.click("#order li")?;
    page.holds(
        "no script ran after the interactions",
        "window.broken === undefined",
    )?;
    page.tab.emulate(600, 1400, "dark")?;
    page.holds(
        "nothing is wider than 600 pixels",
        "document.documentElement.scrollWidth <= 600",
    )?;
    page.picture("narrow-dark")?;
    policy_is_enforced(page)
}

/// Checks the second line of defence: the content security policy blocks an inserted script and all
/// network requests. The requests target a local listener, which must see no connection.
fn policy_is_enforced(page: &mut Opened<'_>) -> Done {
    page.tab.take_problems()?;
    let failed = |error: std::io::Error| format!("local listener: {error}");
    let listener = TcpListener::bind("127.0.0.1:0").map_err(failed)?;
    listener.set_nonblocking(true).map_err(failed)?;
    let url = format!("http://{}/", listener.local_addr().map_err(failed)?);
    page.tab.eval(
        "document.body.append(Object.assign(document.createElement('script'), \
         {textContent: 'window.broken = 4'}))",
    )?;
    page.tab.eval(&format!(
        "document.body.append(Object.assign(document.createElement('img'), {{src: '{url}x.png'}}))"
    ))?;
    page.tab.eval(&format!("fetch('{url}').catch(() => 0)"))?;
    page.check("no request reaches the network", listener.accept().is_err())?;
    page.holds(
        "an inserted script does not run",
        "window.broken === undefined",
    )?;
    let complaints = page.tab.take_problems().err().unwrap_or_default();
    let refused = complaints.matches("Content Security Policy").count();
    page.check(
        &format!("the policy blocks the script, the image and the fetch: {complaints}"),
        refused >= 3,
    )
}

/// Returns a non-linearizable history whose keys and values are the [`MARKUP`] strings.
pub fn markup_history() -> String {
    let mut lines = Vec::new();
    let mut time = 0;
    let mut record = |process: usize, kind: &str, f: &str, key: &str, value: Value| {
        time += 10;
        lines.push(json!({
            "process": process, "type": kind, "f": f, "key": key, "value": value, "time": time,
        }));
    };
    for (process, key) in MARKUP.iter().enumerate() {
        for value in MARKUP {
            let value = json!(format!("{value} by {process}"));
            record(process, "invoke", "write", key, value.clone());
            record(process, "ok", "write", key, value);
        }
    }
    // A stale read of an overwritten value.
    record(9, "invoke", "read", MARKUP[0], Value::Null);
    record(
        9,
        "ok",
        "read",
        MARKUP[0],
        json!(format!("{} by 0", MARKUP[1])),
    );
    lines.iter().map(|line| format!("{line}\n")).collect()
}
