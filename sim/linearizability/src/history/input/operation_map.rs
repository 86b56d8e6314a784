//! Parses Jepsen's operation maps, in EDN or JSON: `process`, `type`, `f`, `value` and optional
//! fields. Unknown fields are ignored, so that other tools may add their own.

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind, Parsed, ProcessId};
use crate::history::input::function::Function;
use crate::history::input::json::{self, Object};
use crate::history::input::line_error::ParseError;
use crate::history::input::time::Timestamp;
use crate::history::input::transaction;
use crate::history::recorded::LogPosition;

/// The field that holds the time of an event, unless the user names another.
pub const TIME: &str = "time";

const KINDS: &str = "invoke, ok, fail or info";

/// A map with named fields.
pub trait Fields {
    /// The value of a field. A field that is nil is present.
    fn field(&self, name: &str) -> Result<Option<Edn>, ParseError>;

    /// The names of all fields.
    fn names(&self) -> Vec<&str>;

    /// The value of a field that is present and not nil.
    fn non_nil(&self, name: &str) -> Result<Option<Edn>, ParseError> {
        Ok(self.field(name)?.filter(|value| *value != Edn::Nil))
    }
}

impl Fields for Edn {
    fn field(&self, name: &str) -> Result<Option<Edn>, ParseError> {
        Ok(self.get(name).cloned())
    }

    fn names(&self) -> Vec<&str> {
        match self.untagged() {
            Edn::Map(pairs) => {
                let names = pairs.iter().filter_map(|(key, _)| match key {
                    Edn::Other(symbol) => Some(&symbol[..]),
                    key => key.name(),
                });
                names.collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Fields for Object<'_> {
    fn field(&self, name: &str) -> Result<Option<Edn>, ParseError> {
        let found = self.fields().find(|(known, _)| *known == name);
        Ok(found.map(|(_, text)| json::value(text)).transpose()?)
    }

    fn names(&self) -> Vec<&str> {
        self.fields().map(|(name, _)| name).collect()
    }
}

/// Parses one map. Times are read from `time_field`, if there is one.
pub fn parse(
    line: u32,
    map: &dyn Fields,
    data_type: BuiltinModel,
    time_field: Option<&str>,
) -> Result<Parsed, ParseError> {
    let missing = ParseError::MissingField;
    let Some(process) = map.field("process")? else {
        let mut names = map.names().into_iter();
        let similar = names.find(|name| name.to_ascii_lowercase().contains("process"));
        return Err(similar.map_or(missing("process"), |it| {
            ParseError::MiswrittenProcess(it.into())
        }));
    };
    let process = ProcessId::of(&process)?;
    let (kind_field, function_field) = (map.field("type")?, map.field("f")?);
    let kind = kind_field
        .as_ref()
        .and_then(Edn::name)
        .and_then(Kind::named);
    let function = function_field.as_ref().and_then(Edn::name);
    if process.is_nemesis(kind, function) {
        return Ok(Parsed::Nemesis);
    }
    let value = map.field("value")?;
    let kind_field = kind_field.ok_or(missing("type"))?;
    let kind = kind.ok_or(ParseError::UnknownName("type", kind_field, KINDS))?;
    let function = match (function, &function_field) {
        (Some(name), _) => name,
        // Elle's histories may omit `:f :txn`.
        (None, None)
            if value.as_ref().is_some_and(|it| {
                transaction::is_read_write(it) || transaction::is_list_append(it)
            }) =>
        {
            "txn"
        }
        (None, None) => return Err(missing("f")),
        (None, Some(other)) => {
            return Err(ParseError::UnknownName(
                "f",
                other.clone(),
                data_type.functions(),
            ));
        }
    };
    let mut event = Event::named(line, process, kind, function, value, data_type)?;
    event.key = map.field("key")?;
    if let Some(name) = time_field
        && let Some(time) = map.non_nil(name)?
    {
        event.time = Timestamp::parse(&time)?;
    }
    event.place = place(map, event.function)?;
    if kind == Kind::Fail {
        event.saw = map.field("saw")?;
        let invalid = ParseError::InvalidField("`mismatch`", "true or false");
        event.mismatch = map
            .non_nil("mismatch")?
            .map(|mismatch| mismatch.as_bool().ok_or(invalid))
            .transpose()?;
        event.has_error = map
            .non_nil("error")?
            .is_some_and(|error| error.name() != Some(""));
    }
    Ok(Parsed::Event(event))
}

/// The log position. An `index` without a `slot` is Jepsen's event number and is ignored.
fn place(map: &dyn Fields, function: Function) -> Result<Option<LogPosition>, ParseError> {
    let Some(slot) = map.non_nil("slot")? else {
        return Ok(None);
    };
    let invalid = ParseError::InvalidField("the slot", "an integer from 0 to 2^48 - 1");
    let slot = slot
        .as_integer()
        .filter(|slot| *slot < LogPosition::SLOT_END);
    let slot = slot.ok_or(invalid)?;
    Ok(Some(match map.non_nil("index")? {
        None if function == Function::Read => LogPosition::after(slot),
        None => LogPosition::new(slot, 0),
        Some(index) => {
            let invalid = ParseError::InvalidField("the index", "an integer from 0 to 65535");
            LogPosition::new(slot, index.as_integer().ok_or(invalid)?)
        }
    }))
}

/// The name of a field that appears to hold the event's time, such as `timestamp` or `created_at`.
pub fn time_like_field(map: &dyn Fields) -> Option<String> {
    let is_time_like = |name: &&str| {
        let lower = name.to_ascii_lowercase();
        let is_time_word = |word| {
            [
                "t", "ts", "at", "when", "date", "clock", "nanos", "ns", "us", "micros", "ms",
                "millis", "epoch",
            ]
            .contains(&word)
        };
        let named = lower.replace("timeout", "").contains("time")
            || name.ends_with("At")
            || lower.split(['_', '-', '@']).any(is_time_word) && !lower.contains("timeout");
        named && matches!(map.non_nil(name), Ok(Some(value)) if Timestamp::parse(&value).is_ok())
    };
    map.names().into_iter().find(is_time_like).map(String::from)
}
