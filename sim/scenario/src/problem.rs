//! Errors and warnings about a scenario file, rendered with the source underlined. Rendering never
//! panics, for any text and any span.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use annotate_snippets::renderer::DecorStyle;
use annotate_snippets::{AnnotationKind, Level, Origin, Renderer, Snippet};

use crate::confusables;
use crate::units::Diagnostic;

/// The most problems that an error shows. Each takes a pass over the source, and a file in another format has one
/// on every line.
const RENDERED_PROBLEMS_MAX: usize = 50;

/// An error or warning with its location.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// The message.
    pub wrong: Diagnostic,
    /// The byte range in the [`Source`]; `None` if the problem concerns the whole file.
    pub place: Option<Range<usize>>,
}

impl Problem {
    /// Creates a problem at a byte range of the source.
    pub fn at(
        place: Range<usize>,
        title: impl Into<String>,
        label: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        Self {
            wrong: Diagnostic::new(title, label, help),
            place: Some(place),
        }
    }

    /// Converts an error of the TOML parser or deserializer.
    pub fn from_toml(error: &toml::de::Error) -> Self {
        Self {
            wrong: translate(error.message()),
            place: error.span(),
        }
    }

    /// Converts the text of a deserialization error, without a span.
    pub(super) fn from_message(message: &str) -> Self {
        Self {
            wrong: translate(message),
            place: None,
        }
    }

    /// Creates a problem that concerns the whole file.
    pub fn whole_file(title: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            wrong: Diagnostic::new(title, "", help),
            place: None,
        }
    }
}

/// Sorts problems into source order, after those that concern the whole file.
pub(super) fn sort_by_position(problems: &mut Vec<Problem>) {
    problems.sort_by_key(|problem| problem.place.as_ref().map_or(0, |place| place.start));
    // Each round of a repeated step has the same problems.
    let mut seen = std::collections::BTreeSet::new();
    problems.retain(|it| seen.insert(format!("{it:?}")));
}

/// Converts the text of a deserialization error. This crate's errors are a [`Diagnostic`] on three
/// lines. Those of `serde` and `toml` have one line, and their terms are replaced by those of the
/// scenario format.
fn translate(message: &str) -> Diagnostic {
    let mut lines = message.split('\n');
    let (first, label, help) = (lines.next().unwrap_or_default(), lines.next(), lines.next());
    if let (Some(label), Some(help)) = (label, help) {
        return Diagnostic::new(first, label, help);
    }
    if first.contains("recursion") {
        let title = "tables, lists and dotted keys may be nested at most 80 levels deep";
        return Diagnostic::new(title, "too deep", "");
    }
    if first == "duplicate key" {
        let help = "a key may appear only once in a table: remove one";
        return Diagnostic::new("duplicate key", "second occurrence", help);
    }
    if let Some(field) = first.strip_prefix("missing field ") {
        let title = format!("the key {field} is missing");
        return Diagnostic::new(title, "incomplete table", format!("add {field}"));
    }
    let (found, expected) = first.split_once(", expected ").unwrap_or((first, ""));
    // serde reads a list in the place of a table as the table's values.
    if found.starts_with("invalid length ") && expected.starts_with("struct ") {
        return Diagnostic::new("a list is not valid here", "wrong type", "write a table");
    }
    let found = ["invalid type: ", "invalid value: ", "invalid length "]
        .iter()
        .find_map(|prefix| found.strip_prefix(prefix));
    let Some(found) = found else {
        let (title, help) = match expected {
            "" => (first, String::new()),
            _ => (
                first.split(", expected ").next().unwrap_or(first),
                format!("write {expected}"),
            ),
        };
        return Diagnostic::new(title, "invalid here", help);
    };
    Diagnostic::new(
        format!("{} is not valid here", describe_found(found)),
        "wrong type or value",
        format!("write {}", describe_expected(expected)),
    )
}

/// Rewords serde's description of a type, which may be its name in Rust.
fn describe_expected(expected: &str) -> &str {
    match expected {
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "u32" | "u64" | "usize" => "a whole number of at least 0",
        "i8" | "i16" | "i32" | "i64" => "a whole number",
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "a string" => "a string in quotes",
        "a sequence" => "a list in brackets",
        "a map" => "a table",
        name if name.starts_with("struct ") => "a table",
        other => other,
    }
}

/// Rewords serde's description of an unexpected value.
fn describe_found(found: &str) -> String {
    let kinds = [
        ("integer ", "the number "),
        ("floating point ", "the fraction "),
        ("string ", "the string "),
        ("boolean ", ""),
    ];
    let known = kinds.iter().find_map(|(serde_term, term)| {
        let value = found.strip_prefix(serde_term)?;
        Some(format!("{term}{value}"))
    });
    known.unwrap_or_else(|| match found {
        "sequence" => "a list".to_owned(),
        "map" => "a table".to_owned(),
        other => other.to_owned(),
    })
}

/// The texts that problems refer to: a file, the files that it extends and the `--set` arguments.
/// They share one space of byte offsets, in that order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Source {
    path: String,
    text: String,
    newlines: Vec<usize>,
    appended: Vec<AppendedText>,
}

/// An extended file or a `--set` argument, whose offsets follow those of the main file.
#[derive(Clone, PartialEq, Eq, Debug)]
struct AppendedText {
    start: usize,
    /// `None` for a `--set` argument.
    path: Option<String>,
    text: String,
    newlines: Vec<usize>,
}

/// Returns the offsets of the newlines, so that looking up the line of each step is not quadratic.
fn newlines(text: &str) -> Vec<usize> {
    text.match_indices('\n').map(|(at, _)| at).collect()
}

impl Source {
    /// Creates the source of one file.
    pub fn new(path: impl Into<String>, text: impl Into<String>) -> Self {
        let text = text.into();
        Self {
            path: path.into(),
            newlines: newlines(&text),
            text,
            appended: Vec::new(),
        }
    }

    /// Appends a `--set` argument and returns its start offset.
    pub(crate) fn add_set_argument(&mut self, line: &str) -> usize {
        self.add(None, line)
    }

    /// Appends an extended file and returns its start offset.
    pub fn add_file(&mut self, path: &str, text: &str) -> usize {
        self.add(Some(path.to_owned()), text)
    }

    fn add(&mut self, path: Option<String>, text: &str) -> usize {
        let last = self.appended.last();
        let end = last.map_or(self.text.len(), |last| last.start + last.text.len());
        let start = end + 1;
        self.appended.push(AppendedText {
            start,
            path,
            newlines: newlines(text),
            text: text.to_owned(),
        });
        start
    }

    fn appended_at(&self, place: &Range<usize>) -> Option<&AppendedText> {
        let mut texts = self.appended.iter().rev();
        texts.find(|text| place.start >= text.start)
    }

    /// Returns whether `place` is in a `--set` argument.
    pub(crate) fn is_in_set_argument(&self, place: &Range<usize>) -> bool {
        self.appended_at(place)
            .is_some_and(|text| text.path.is_none())
    }

    /// Returns whether `place` is in a file that the main file extends.
    pub(crate) fn is_inherited(&self, place: &Range<usize>) -> bool {
        self.appended_at(place)
            .is_some_and(|text| text.path.is_some())
    }

    /// Returns the path, the text and the start offset of the file or argument that holds `place`.
    fn text_at(&self, place: &Range<usize>) -> (&str, &str, usize) {
        self.appended_at(place)
            .map_or((&self.path, &self.text, 0), |appended| {
                let path = appended.path.as_deref().unwrap_or("--set");
                (path, &appended.text, appended.start)
            })
    }

    /// Returns the line of `place` in its file, from 1, or 0 in a `--set` argument.
    pub fn line(&self, place: &Range<usize>) -> u32 {
        let (newlines, start) = match self.appended_at(place) {
            None => (&self.newlines, 0),
            Some(AppendedText { path: None, .. }) => return 0,
            Some(text) => (&text.newlines, text.start),
        };
        let before = newlines.partition_point(|at| at + start < place.start);
        u32::try_from(before + 1).unwrap_or(u32::MAX)
    }

    /// Returns the span of the quoted string `word` within `place`, or else `place`.
    pub fn find(&self, place: Range<usize>, word: &str) -> Range<usize> {
        let (_, text, start) = self.text_at(&place);
        let inside = place
            .start
            .checked_sub(start)
            .zip(place.end.checked_sub(start))
            .and_then(|(from, to)| text.get(from..to));
        match inside.and_then(|inside| inside.find(&format!("\"{word}\""))) {
            Some(offset) => place.start + offset..place.start + offset + word.len() + 2,
            None => place,
        }
    }

    /// Returns the span of the key `name` that precedes `value` on its line, or else `value`.
    pub(crate) fn key_span(&self, value: Range<usize>, name: &str) -> Range<usize> {
        let (_, text, start) = self.text_at(&value);
        let before = value
            .start
            .checked_sub(start)
            .and_then(|end| text.get(..end))
            .unwrap_or("");
        let line_at = before.rfind('\n').map_or(0, |newline| newline + 1);
        match before[line_at..].rfind(name) {
            Some(offset) => start + line_at + offset..start + line_at + offset + name.len(),
            None => value,
        }
    }
}

/// The errors that prevent a scenario from loading, with any warnings found alongside them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadError {
    source: Box<Source>,
    problems: Vec<Problem>,
    warnings: Vec<Problem>,
}

impl LoadError {
    /// Creates an error from at least one problem.
    pub fn new(source: Source, problems: Vec<Problem>) -> Self {
        Self {
            source: Box::new(source),
            problems,
            warnings: Vec::new(),
        }
    }

    /// Adds the warnings that were found along with the errors.
    pub(super) fn with_warnings(self, warnings: Vec<Problem>) -> Self {
        Self { warnings, ..self }
    }

    /// Creates an error for a scenario that cannot be found or read.
    pub fn unreadable(
        path: impl Into<String>,
        title: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        let problem = Problem::whole_file(title, help);
        Self::new(Source::new(path, ""), vec![problem])
    }

    /// Returns the errors, without the warnings.
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }

    /// Renders the errors, then the warnings, each with its source line underlined. Beyond the first 50, it only counts them.
    pub fn render(&self, colour: bool) -> String {
        let errors = self.problems.iter().map(|it| (Level::ERROR, it));
        let warnings = self.warnings.iter().map(|it| (Level::WARNING, it));
        let mut all = errors.chain(warnings);
        let shown = all.by_ref().take(RENDERED_PROBLEMS_MAX);
        let mut rendered: Vec<String> = shown
            .map(|(level, problem)| render(level, problem, &self.source, colour))
            .collect();
        if let more @ 1.. = all.count() {
            rendered.push(format!("... and {more} more"));
        }
        rendered.join("\n\n")
    }
}

/// A part of a valid scenario that can have no effect, or that is not used as written.
///
/// [`Display`](fmt::Display) gives one line; [`render`](Self::render) also shows the source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Warning {
    source: Arc<Source>,
    problem: Problem,
}

impl Warning {
    /// Creates a warning about `source`.
    pub const fn new(source: Arc<Source>, problem: Problem) -> Self {
        Self { source, problem }
    }

    /// Returns whether the warning points at a value of `--set`, and not at a line of the file.
    pub fn is_about_set_argument(&self) -> bool {
        self.problem
            .place
            .iter()
            .any(|place| self.source.is_in_set_argument(place))
    }

    /// Renders the warning with its source line underlined.
    pub fn render(&self, colour: bool) -> String {
        render(Level::WARNING, &self.problem, &self.source, colour)
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.problem.place.clone().unwrap_or_default();
        f.write_str(self.source.text_at(&place).0)?;
        if self.problem.place.is_some() && !self.source.is_in_set_argument(&place) {
            write!(f, ":{}", self.source.line(&place))?;
        }
        let Diagnostic { title, label, help } = &self.problem.wrong;
        write!(f, ": {title} ({label}); {help}")
    }
}

fn render(level: Level<'_>, problem: &Problem, source: &Source, colour: bool) -> String {
    let renderer = if colour {
        Renderer::styled()
    } else {
        Renderer::plain()
    }
    .decor_style(DecorStyle::Ascii)
    .term_width(160);
    let title = level.primary_title(problem.wrong.title.as_str());
    let help = (!problem.wrong.help.is_empty())
        .then(|| Level::HELP.message(synod_reports::escape::escape_controls(&problem.wrong.help)));
    let Some(place) = &problem.place else {
        let group = title.element(Origin::path(source.path.as_str()));
        return renderer.render(&[group.elements(help)]);
    };
    let (path, text, start) = source.text_at(place);
    let span = clamp_to_line(
        text,
        place.start.saturating_sub(start)..place.end.saturating_sub(start),
    );
    let advice = confusables::advice(text, span.clone()).map(|it| Level::NOTE.message(it));
    let mark = AnnotationKind::Primary
        .span(span)
        .label((!problem.wrong.label.is_empty()).then_some(problem.wrong.label.as_str()));
    let group = title.element(Snippet::source(text).path(path).annotation(mark));
    renderer.render(&[group.elements(advice).elements(help)])
}

/// Clamps a byte range to character boundaries of `text` and to the line on which it starts.
fn clamp_to_line(text: &str, range: Range<usize>) -> Range<usize> {
    let mut start = range.start.min(text.len());
    while !text.is_char_boundary(start) {
        start -= 1;
    }
    let line = text[start..]
        .find('\n')
        .map_or(text.len(), |length| start + length);
    let mut end = range.end.clamp(start, line);
    while !text.is_char_boundary(end) {
        end += 1;
    }
    start..end
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(false))
    }
}

impl std::error::Error for LoadError {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_the_first_problems_are_rendered() {
        let problems = vec![Problem::at(0..1, "wrong", "here", ""); RENDERED_PROBLEMS_MAX + 7];
        let text = LoadError::new(Source::new("x.toml", "a = 1\n"), problems).to_string();
        assert_eq!(text.matches("wrong").count(), RENDERED_PROBLEMS_MAX);
        assert!(text.ends_with("... and 7 more"), "{text}");
    }

    #[test]
    fn set_arguments_have_their_own_spans() {
        let mut source = Source::new("x.toml", "a = 1\nb = 2\n");
        let first = source.add_set_argument("a = 2");
        let second = source.add_set_argument("b = 3");
        assert_eq!(
            (source.line(&(6..7)), source.line(&(first..first + 1))),
            (2, 0)
        );
        let error = LoadError::new(
            source,
            vec![Problem::at(second..second + 1, "no", "here", "do")],
        );
        assert!(
            error.to_string().contains("--> --set:1:1") && error.to_string().contains("b = 3"),
            "{error}"
        );
    }

    proptest! {
        #[test]
        fn rendering_never_panics(
            text in "\\PC{0,20}(\n\t?\\PC{0,9}){0,3}",
            start in 0..50usize,
            length in 0..50usize,
        ) {
            let error = LoadError::new(
                Source::new("x", text),
                vec![Problem::at(start..start + length, "t", "l", "h")],
            );
            prop_assert!(!error.to_string().is_empty());
        }
    }
}
