//! Checks that a report explains its failure when it opens: the decisive exchange, the arrow
//! labels, the legend, the illegal transition, and the point at which progress stopped.

use super::interactions::{DATA, Opened};

/// A JavaScript expression for the decisive exchange.
const FOCUS: &str = "JSON.parse(document.getElementById('data').dataset.focus)";
/// A JavaScript expression for the arrow labels that are currently drawn.
const LABELS: &str = "JSON.parse(document.getElementById('diagram').dataset.labels)";

/// Checks that the view is centred on the decisive exchange, and that zooming out removes labels.
pub(super) fn exchange(page: &mut Opened<'_>) -> Result<(), String> {
    page.holds(
        "the exchange has messages",
        &format!("{FOCUS}.messages.length > 0"),
    )?;
    let first = page.number(&format!("{FOCUS}.from[1]"))?;
    let last = page.number(&format!("{FOCUS}.to[1]"))?;
    let (from, to) = page.visible_range()?;
    page.check("the whole exchange is visible", from < first && last < to)?;
    let offset = f64::midpoint(from, to) - f64::midpoint(first, last);
    page.check("the exchange is centred", offset.abs() < (to - from) / 20.0)?;
    page.holds(
        "arrows are labelled with their message type",
        &format!(
            "(kinds => {LABELS}.length > 0 && \
             {LABELS}.every(label => kinds.includes(label.split(' ')[0])))({DATA}.kinds)"
        ),
    )?;
    page.tab.key("0")?;
    page.holds(
        "the widest view has no arrow labels",
        &format!("{LABELS}.length === 0"),
    )?;
    page.tab.key("v")
}

/// Checks that no two legend entries have the same mark.
pub(super) fn legend(page: &mut Opened<'_>) -> Result<(), String> {
    page.holds(
        "there are more legend entries than colours, and all marks differ",
        "(marks => marks.length > 8 && new Set(marks).size === marks.length)\
         ([...document.querySelectorAll('#kinds canvas')].map(mark => mark.toDataURL()))",
    )
}

/// Checks that the report of a non-linearizable history shows the illegal transition.
pub(super) fn transition(page: &mut Opened<'_>) -> Result<(), String> {
    let text = |part: &str| format!("document.getElementById('transition-{part}').innerText");
    page.holds(
        "the state before the illegal step is shown",
        &format!(
            "!document.getElementById('transition').hidden && {}.includes(' = ')",
            text("state")
        ),
    )?;
    page.holds(
        "the observed result differs from the allowed result",
        &format!(
            "(allowed => allowed.includes(' → ') && !{}.trim().endsWith(allowed))({}.trim())",
            text("observed"),
            text("allowed")
        ),
    )?;
    page.holds(
        "the header does not repeat the transition as figures",
        "!document.getElementById('figures').textContent.includes('diagnosis')",
    )
}

/// Checks that the report of a liveness failure opens where progress stopped.
pub(super) fn stall(page: &mut Opened<'_>) -> Result<(), String> {
    page.picture("light")?;
    page.holds(
        "the header says where progress stopped",
        "document.getElementById('stall').innerText.startsWith('Progress stopped at ')",
    )?;
    let end = page.number(&format!("{DATA}.end[1]"))?;
    let (_, to) = page.visible_range()?;
    page.check("the view ends over 1 s before the deadline", to < end - 1e9)?;
    page.holds(
        "the selected event applies a slot",
        "document.querySelector('#events li.cursor').textContent.includes('applies slot')",
    )?;
    exchange(page)?;
    legend(page)
}
