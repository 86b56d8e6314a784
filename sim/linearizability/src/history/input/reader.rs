//! Reads history files: detects the syntax, runs its parser and feeds the builder.

use std::io::BufRead;

use serde_json::value::RawValue;

use crate::history::data_type::BuiltinModel;
use crate::history::input::builder::HistoryBuilder;
use crate::history::input::edn::{self, Edn};
use crate::history::input::error::InputError;
use crate::history::input::etcd::{self, EtcdOperation, Projection};
use crate::history::input::event::{Parsed, ProcessId};
use crate::history::input::format::Syntax;
use crate::history::input::json::{self, Object};
use crate::history::input::json_stream::JsonSplitter;
use crate::history::input::limits::{OPERATION_MAX_BYTES, admit_text, append};
use crate::history::input::line_error::{ParseError, SyntaxError};
use crate::history::input::loaded::LoadedHistory;
use crate::history::input::log_line;
use crate::history::input::operation_map::{self, Fields};
use crate::history::input::options::{ReadOptions, TimeField};
use crate::history::input::porcupine::{self, Interval};
use crate::history::input::text::Lines;
use crate::history::recorded::Outcome;

/// The fields under which a JSON document may hold its array of operations.
const WRAPPER_FIELDS: &[&str] = &["history", "operations", "ops", "events"];

/// The least text of an EDN file that is parsed at once.
const EDN_BATCH_BYTES: usize = if cfg!(test) { 1 } else { 1 << 20 };

/// Reads one history from one or more files.
///
/// ```
/// use synod_linearizability::history::input::{BuiltinModel, HistoryReader, ReadOptions};
///
/// let mut reader = HistoryReader::new(ReadOptions::new(BuiltinModel::Counter));
/// reader.read(&b"0 :invoke :add 2\n0 :ok :add 2\n"[..])?;
/// assert_eq!(reader.finish()?.history.operations.len(), 1);
/// # Ok::<(), synod_linearizability::history::input::InputError>(())
/// ```
pub struct HistoryReader {
    options: ReadOptions,
    builder: HistoryBuilder,
    syntax: Syntax,
    /// The name that is put before the client ids of the current file.
    client_prefix: Option<String>,
    etcd: Vec<EtcdOperation>,
    has_seen_map: bool,
}

impl HistoryReader {
    /// A reader that has read nothing.
    #[must_use]
    pub fn new(options: ReadOptions) -> Self {
        Self {
            builder: HistoryBuilder::new(&options),
            options,
            syntax: Syntax::Json,
            client_prefix: None,
            etcd: Vec::new(),
            has_seen_map: false,
        }
    }

    /// Reads a file to its end.
    ///
    /// # Errors
    /// Up to 20 malformed lines, the first event that contradicts earlier ones, or an I/O error.
    pub fn read(&mut self, input: impl BufRead) -> Result<(), InputError> {
        let mut lines = Lines::new(input)?;
        self.syntax = self.options.format.detect(&mut lines)?;
        match self.syntax {
            Syntax::Json => self.read_json(&mut lines),
            Syntax::Edn => self.read_edn(&mut lines),
            Syntax::Log => self.read_log(&mut lines),
        }?;
        self.builder.take_errors()
    }

    /// Reads one of several files of Porcupine operations. Its processes are called `name/ID`, so
    /// that the user can tell which file a line number refers to.
    ///
    /// # Errors
    /// As for [`HistoryReader::read`].
    pub fn read_client(&mut self, name: &str, input: impl BufRead) -> Result<(), InputError> {
        self.client_prefix = Some(name.into());
        let result = self.read(input);
        self.client_prefix = None;
        result
    }

    /// Returns the history of all files that were read.
    ///
    /// # Errors
    /// There is no operation, times or values contradict each other, or an option does not fit.
    pub fn finish(mut self) -> Result<LoadedHistory, InputError> {
        let initial = self.initial()?;
        if !self.etcd.is_empty() {
            let projection = Projection::new(&self.etcd);
            for events in self
                .etcd
                .iter()
                .flat_map(|operation| projection.events(operation))
            {
                self.builder.add_operation(events);
            }
            self.builder.warn(etcd::LIMITS.into());
        }
        self.builder.flush()?;
        let operations = &self.builder.history().operations;
        if let (TimeField::Named(name), Some(first)) =
            (&self.options.time_field, operations.first())
            && !(self.has_seen_map && self.builder.has_times())
        {
            let message = format!("the operation has no field `{name}`, which --time-field names");
            return Err(InputError::at(first.lines[0], message));
        }
        // Jepsen completes every operation, if only with `:info`.
        let pending = operations
            .iter()
            .find(|operation| operation.outcome == Outcome::Unknown && operation.lines[1] == 0);
        if let (Syntax::Log, Some(pending)) = (self.syntax, pending) {
            self.builder.warn(format!(
                "the operation of line {} never completes, so the log may be truncated; every \
                 operation without a completion counts as having an unknown outcome",
                pending.lines[0]
            ));
        }
        self.builder.finish(&self.options.wanted, initial.as_ref())
    }

    /// Parses `--initial` in the syntax of the history.
    fn initial(&self) -> Result<Option<Edn>, InputError> {
        let Some(text) = &self.options.wanted.initial else {
            return Ok(None);
        };
        let value = if matches!(text.trim(), "nil" | "null") {
            Ok(Edn::Nil)
        } else if self.syntax == Syntax::Json {
            let raw = serde_json::from_str::<&RawValue>(text).map_err(SyntaxError::JsonDocument);
            raw.and_then(|raw| json::value(raw.get()))
        } else {
            let mut reader = edn::Reader::new(text, 1);
            match (reader.next(), reader.next()) {
                (Ok(Some((_, value))), Ok(None)) => Ok(value),
                (Err(error), _) => Err(error),
                _ => Err(SyntaxError::NotOneValue),
            }
        };
        let invalid = |message| InputError::Initial {
            value: text.clone(),
            message,
        };
        let value = value.map_err(|error| invalid(error.to_string()))?;
        match self.options.data_type {
            empty @ (BuiltinModel::Set | BuiltinModel::Queue) => {
                Err(invalid(format!("a {} always starts empty", empty.name())))
            }
            BuiltinModel::Counter if value.as_integer::<i64>().is_none() => {
                Err(invalid("a counter holds a 64-bit integer".into()))
            }
            _ => Ok(Some(value)),
        }
    }

    fn read_log(&mut self, lines: &mut Lines<'_>) -> Result<(), InputError> {
        while let Some(line) = lines.next()? {
            admit_text(&line.text).map_err(|error| InputError::at(line.number, error))?;
            let parsed = log_line::parse(&line, self.options.data_type);
            let is_closed = matches!(parsed, Ok(Parsed::Event(_)))
                && line.text.ends_with([']', '}', '"', ' ', '\t']);
            if !line.terminated && !is_closed && !line.is_blank_or_comment() {
                self.builder.warn(format!(
                    "line {} has no line end, so it may be cut off: {:?}",
                    line.number,
                    format!("{:.200}", line.text)
                ));
            }
            self.builder.add(line.number, parsed)?;
        }
        Ok(())
    }

    /// Reads maps that follow each other or form one list.
    fn read_edn(&mut self, lines: &mut Lines<'_>) -> Result<(), InputError> {
        let (mut text, mut place) = (String::new(), EdnPlace::default());
        loop {
            // An incomplete form is parsed again with twice the text.
            let (wanted, mut is_last) = (2 * text.len() + EDN_BATCH_BYTES, false);
            while text.len() < wanted {
                let Some(line) = lines.next()? else {
                    is_last = true;
                    break;
                };
                let refused = |error| InputError::at(line.number, error);
                // A whole history may be in this line, so copy the shorter part.
                if line.text.len() > text.len() {
                    let earlier = std::mem::replace(&mut text, line.text);
                    let reserved = text.try_reserve_exact(earlier.len() + 1);
                    reserved.map_err(|_| refused(SyntaxError::OutOfMemory))?;
                    text.insert_str(0, &earlier);
                } else {
                    append(&mut text, &line.text).map_err(refused)?;
                }
                text.extend(line.terminated.then_some('\n'));
            }
            let mut reader = edn::Reader::of_file(&text, place.offset, place.line + 1);
            match self.read_forms(&mut reader, text.len(), &mut place)? {
                Err(error) if is_last || !error.is_incomplete() => {
                    return self.builder.add(reader.line, Err(error.into()));
                }
                Ok(()) if is_last => return Ok(()),
                _ if text.len() - place.offset > OPERATION_MAX_BYTES => {
                    return Err(InputError::at(
                        place.line + 1,
                        SyntaxError::OperationTooLong,
                    ));
                }
                _ => {}
            }
            // The last character shows whether a line starts after it.
            let kept = text[..place.offset]
                .char_indices()
                .next_back()
                .map_or(0, |it| it.0);
            text.drain(..kept);
            place.offset -= kept;
        }
    }

    /// Reads the forms in a text of `length` bytes, and moves `place` past each. Returns the syntax error
    /// at which the text stops, if any.
    fn read_forms(
        &mut self,
        reader: &mut edn::Reader<'_>,
        length: usize,
        place: &mut EdnPlace,
    ) -> Result<Result<(), SyntaxError>, InputError> {
        loop {
            let mut list = place.list;
            let next = match next_form(reader, &mut list) {
                Ok(next) => next,
                Err(error) => return Ok(Err(error)),
            };
            *place = EdnPlace {
                offset: length - reader.rest().len(),
                line: reader.line - 1,
                list,
            };
            let (line, form) = match (next, list) {
                (None, List::Open(_)) => {
                    return Ok(Err(SyntaxError::Unterminated("list of operations")));
                }
                (None, _) => return Ok(Ok(())),
                (Some((line, _)), List::Closed) => {
                    reader.line = line;
                    return Ok(Err(SyntaxError::TextAfterList));
                }
                (Some(next), _) => next,
            };
            let parsed = match form.untagged() {
                Edn::Map(_) => self.parse_map(line, &form),
                _ => Err(ParseError::NotAMap),
            };
            self.builder.add(line, parsed)?;
        }
    }

    fn read_json(&mut self, lines: &mut Lines<'_>) -> Result<(), InputError> {
        let mut splitter = JsonSplitter::default();
        while let Some(line) = lines.next()? {
            splitter.feed(line.number, &line.text, &mut |(line, text)| match text {
                Ok(text) => self.read_document(line, &text),
                Err(error) => self.builder.add(line, Err(error.into())),
            })?;
        }
        match splitter.finish() {
            Some((line, Err(error))) => self.builder.add(line, Err(error.into())),
            _ => Ok(()),
        }
    }

    /// Reads a top-level object: an operation, or a wrapper such as `{"history": [...]}`.
    fn read_document(&mut self, line: u32, text: &str) -> Result<(), InputError> {
        let object = Object::parse(text);
        let array = object
            .as_ref()
            .ok()
            .filter(|object| object.find(&["process", "input", "call"]).is_none());
        let Some(array) = array
            .and_then(|object| object.find(WRAPPER_FIELDS))
            .filter(|array| array.starts_with('['))
        else {
            let parsed = object
                .map_err(ParseError::from)
                .and_then(|object| self.parse_object(line, text, &object));
            return self.builder.add(line, parsed);
        };
        let before = &text[..array.as_ptr().addr() - text.as_ptr().addr()];
        let skipped = u32::try_from(before.matches('\n').count()).unwrap_or(0);
        let mut splitter = JsonSplitter::default();
        for (number, text) in (line + skipped..).zip(array.lines()) {
            splitter.feed(number, text, &mut |(line, text)| {
                let parsed = text
                    .map_err(ParseError::from)
                    .and_then(|text| self.parse_object(line, &text, &Object::parse(&text)?));
                self.builder.add(line, parsed)
            })?;
        }
        Ok(())
    }

    fn parse_object(
        &mut self,
        line: u32,
        text: &str,
        object: &Object<'_>,
    ) -> Result<Parsed, ParseError> {
        admit_text(text)?;
        if !Interval::is_in(object) {
            return self.parse_map(line, object);
        }
        let mut interval = Interval::parse(line, object)?;
        if let Some(prefix) = &self.client_prefix {
            interval.client = ProcessId::Name(format!("{prefix}/{}", interval.client));
        }
        if EtcdOperation::is_in(object) {
            if self.options.data_type != BuiltinModel::KeyValue {
                return Err(ParseError::EtcdModel);
            }
            self.builder
                .count_retained(size_of::<EtcdOperation>() + text.len());
            self.etcd.push(EtcdOperation::parse(interval, object)?);
            return Ok(Parsed::Other);
        }
        let operation = porcupine::parse(interval, object, self.options.data_type)?;
        if operation.is_numbered {
            self.builder.warn(
                "numeric ops are read as 0 = get, 1 = put and 2 = append, as in Porcupine's \
                 key-value example; write their names if yours differ"
                    .into(),
            );
        }
        if operation.is_ambiguous {
            self.builder.warn(
                "`Ok: false` is read as an unknown outcome, which can hide a violation; write \
                 `Exists: false` for a missing key, or `Unknown: true` for a timeout"
                    .into(),
            );
        }
        self.builder.add_operation(operation.events);
        Ok(Parsed::Other)
    }

    fn parse_map(&mut self, line: u32, map: &dyn Fields) -> Result<Parsed, ParseError> {
        let time_field = match &self.options.time_field {
            TimeField::Default => Some(operation_map::TIME),
            TimeField::Named(name) => Some(name.as_str()),
            TimeField::LineOrder => None,
        };
        let parsed = operation_map::parse(line, map, self.options.data_type, time_field)?;
        if matches!(parsed, Parsed::Event(_))
            && !std::mem::replace(&mut self.has_seen_map, true)
            && self.options.time_field == TimeField::Default
            && map.non_nil(operation_map::TIME)?.is_none()
            && let Some(name) = operation_map::time_like_field(map)
        {
            self.builder.warn(format!(
                "the field `{name}` is ignored and the order of the lines is used as the time; pass \
                 `--time-field {name}` to use the field, or `--time-field none` to confirm"
            ));
        }
        Ok(parsed)
    }
}

/// The position after the last complete form of an EDN file.
#[derive(Default)]
struct EdnPlace {
    /// The offset in the text that is being parsed.
    offset: usize,
    /// The number of earlier lines.
    line: u32,
    list: List,
}

/// The state of the list that may enclose the operations of an EDN file.
#[derive(Clone, Copy, Default)]
enum List {
    #[default]
    Undecided,
    Absent,
    /// It ends with this bracket.
    Open(u8),
    Closed,
}

/// Returns the next form, after entering or leaving the enclosing `list`.
fn next_form(
    reader: &mut edn::Reader<'_>,
    list: &mut List,
) -> Result<Option<(u32, Edn)>, SyntaxError> {
    if let List::Undecided = list {
        *list = match reader.enter()? {
            Some(end) => List::Open(end),
            None if reader.rest().is_empty() => List::Undecided,
            None => List::Absent,
        };
    }
    if let List::Open(end) = *list
        && reader.leave(end)?
    {
        *list = List::Closed;
    }
    reader.next()
}
