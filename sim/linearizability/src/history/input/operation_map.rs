//! Parses Jepsen's operation maps, in EDN or JSON: `process`, `type`, `f`, `value` and optional
//! fields. Unknown fields are ignored, so that other tools may add their own.

use crate::history::data_type::DataType;
use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind, Parsed, ProcessId};
use crate::history::input::function::Function;
use crate::history::input::json::{self, Object};
use crate::history::input::time::Timestamp;
use crate::history::input::transaction;
use crate::history::recorded::LogPosition;

/// The field that holds the time of an event, unless the user names another.
pub const TIME: &str = "time";

/// A map with named fields.
pub trait Fields {
    /// The value of a field. A field that is nil is present.
    fn field(&self, name: &str) -> Result<Option<Edn>, String>;

    /// The names of all fields.
    fn names(&self) -> Vec<&str>;

    /// The value of a field that is present and not nil.
    fn non_nil(&self, name: &str) -> Result<Option<Edn>, String> {
        Ok(self.field(name)?.filter(|value| *value != Edn::Nil))
    }
}

impl Fields for Edn {
    fn field(&self, name: &str) -> Result<Option<Edn>, String> {
        Ok(self.get(name).cloned())
    }

    fn names(&self) -> Vec<&str> {
        match self.untagged() {
            Edn::Map(pairs) => pairs.iter().filter_map(|(key, _)| key.name()).collect(),
            _ => Vec::new(),
        }
    }
}

impl Fields for Object<'_> {
    fn field(&self, name: &str) -> Result<Option<Edn>, String> {
        let found = self.fields().find(|(known, _)| *known == name);
        found.map(|(_, text)| json::value(text)).transpose()
    }

    fn names(&self) -> Vec<&str> {
        self.fields().map(|(name, _)| name).collect()
    }
}

/// Parses one map. Times are read from `time_field`, if there is one.
pub fn parse(
    line: u32,
    map: &dyn Fields,
    data_type: DataType,
    time_field: Option<&str>,
) -> Result<Parsed, String> {
    let missing = |name: &str| format!("missing field `{name}`");
    let process = ProcessId::of(&map.field("process")?.ok_or_else(|| missing("process"))?)?;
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
    if matches!(function, None | Some("txn"))
        && value.as_ref().is_some_and(transaction::is_list_append)
    {
        return Ok(Parsed::ListAppend);
    }
    let kind_field = kind_field.ok_or_else(|| missing("type"))?;
    let kind = kind.ok_or_else(|| {
        format!(
            "unknown type {}: expected invoke, ok, fail or info",
            kind_field.canonical()
        )
    })?;
    let function = match (function, &function_field) {
        (Some(name), _) => name,
        // Elle's histories may omit `:f :txn`.
        (None, None) if value.as_ref().is_some_and(transaction::is_read_write) => "txn",
        (None, None) => return Err(missing("f")),
        (None, Some(other)) => {
            return Err(format!(
                "unknown f {}: expected {}",
                other.canonical(),
                data_type.functions()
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
        event.mismatch = map
            .non_nil("mismatch")?
            .map(|mismatch| mismatch.as_bool().ok_or("`mismatch` must be true or false"))
            .transpose()?;
        event.has_error = map
            .non_nil("error")?
            .is_some_and(|error| error.name() != Some(""));
    }
    Ok(Parsed::Event(event))
}

/// The log position. An `index` without a `slot` is Jepsen's event number and is ignored.
fn place(map: &dyn Fields, function: Function) -> Result<Option<LogPosition>, String> {
    let Some(slot) = map.non_nil("slot")? else {
        return Ok(None);
    };
    let slot = slot
        .as_integer()
        .filter(|slot| *slot < LogPosition::SLOT_END);
    let slot = slot.ok_or("the slot must be an integer from 0 to 2^48 - 1")?;
    Ok(Some(match map.non_nil("index")? {
        None if function == Function::Read => LogPosition::after(slot),
        None => LogPosition::new(slot, 0),
        Some(index) => {
            let index = index
                .as_integer()
                .ok_or("the index must be an integer from 0 to 65535")?;
            LogPosition::new(slot, index)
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
