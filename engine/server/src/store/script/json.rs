//! `cjson.encode` and `cjson.decode`. Each returns its value, or `nil` and the text of an error.

use mlua::{Lua, Table, Value};
use serde_json::Value as Json;

use super::{Conversion, Limits};

/// The longest text, and the most levels that `serde_json` decodes.
const MAX_BYTES: usize = 2 << 20;
const MAX_DEPTH: usize = 127;
const TOO_LONG: &str = "a JSON text exceeds the limit of 2 MiB";

type Outcome = mlua::Result<Result<Value, String>>;

pub(super) fn decode(lua: &Lua, text: &[u8], limits: &Limits) -> Outcome {
    match (text.len() <= MAX_BYTES).then(|| serde_json::from_slice(text)) {
        Some(Ok(json)) => to_lua(&mut Conversion::new(lua, limits), json).map(Ok),
        Some(Err(error)) => Ok(Err(format!("invalid JSON: {error}"))),
        None => Ok(Err(TOO_LONG.to_owned())),
    }
}

fn to_lua(to: &mut Conversion<'_>, json: Json) -> mlua::Result<Value> {
    let lua = to.lua;
    Ok(match json {
        Json::Null => Value::NULL,
        Json::Bool(flag) => Value::Boolean(flag),
        Json::Number(number) => Value::Number(number.as_f64().unwrap_or_default()),
        Json::String(text) => to.string(text)?,
        Json::Array(items) => {
            let table = lua.create_table_with_capacity(items.len(), 0)?;
            (1..)
                .zip(items)
                .try_for_each(|(index, it)| table.raw_seti(index, to_lua(to, it)?))?;
            Value::Table(table)
        }
        Json::Object(fields) => {
            let table = lua.create_table()?;
            fields
                .into_iter()
                .try_for_each(|(name, it)| table.raw_set(to.string(name)?, to_lua(to, it)?))?;
            Value::Table(table)
        }
    })
}

/// Writes the text itself, because a Lua string need not be UTF-8.
pub(super) fn encode(lua: &Lua, value: &Value, limits: &Limits) -> Outcome {
    let mut encoder = Encoder {
        lua,
        limits,
        out: Vec::new(),
    };
    match encoder.value(value, MAX_DEPTH) {
        Ok(()) => Ok(Ok(Value::String(lua.create_string(encoder.out)?))),
        Err(EncodeError::Invalid(reason)) => Ok(Err(format!("Cannot serialise: {reason}"))),
        Err(EncodeError::Lua(error)) => Err(error),
    }
}

#[derive(Debug, thiserror::Error)]
enum EncodeError {
    #[error("{0}")]
    Invalid(&'static str),
    #[error(transparent)]
    Lua(#[from] mlua::Error),
}

struct Encoder<'a> {
    lua: &'a Lua,
    limits: &'a Limits,
    out: Vec<u8>,
}

impl Encoder<'_> {
    fn value(&mut self, value: &Value, depth: usize) -> Result<(), EncodeError> {
        match value {
            _ if value.is_nil() || value.is_null() => self.out.extend(b"null"),
            Value::Boolean(flag) => self.out.extend(flag.to_string().bytes()),
            Value::Number(number) if !number.is_finite() => {
                return Err(EncodeError::Invalid("a number must not be NaN or Inf"));
            }
            Value::Integer(_) | Value::Number(_) => self.text(value, b"")?,
            Value::String(_) => self.text(value, b"\"")?,
            Value::Table(table) => self.table(
                table,
                depth
                    .checked_sub(1)
                    .ok_or(EncodeError::Invalid("excessive nesting"))?,
            )?,
            _ => return Err(EncodeError::Invalid("type not supported")),
        }
        Ok(())
    }

    fn text(&mut self, value: &Value, quote: &[u8]) -> Result<(), EncodeError> {
        let text = self.lua.coerce_string(value.clone())?;
        let text = text.ok_or(EncodeError::Invalid("a key must be a number or a string"))?;
        self.reserve(text.as_bytes().len())?;
        self.out.extend(quote);
        for byte in text.as_bytes().iter() {
            match b"\"\\/\x08\x0c\n\r\t".iter().position(|it| it == byte) {
                Some(index) => self.out.extend([b'\\', b"\"\\/bfnrt"[index]]),
                None if byte.is_ascii_control() => {
                    self.out.extend(format!("\\u{byte:04x}").bytes())
                }
                None => self.out.push(*byte),
            }
        }
        self.out.extend(quote);
        Ok(())
    }

    fn table(&mut self, table: &Table, depth: usize) -> Result<(), EncodeError> {
        self.limits.check_time()?;
        let length = array_length(table)?;
        self.reserve(length)?;
        let [open, close] = if length > 0 { *b"[]" } else { *b"{}" };
        self.out.push(open);
        for index in 1..=length {
            self.value(&table.raw_get(index)?, depth)?;
            self.out.push(b',');
        }
        for pair in table.pairs().take_while(|_| length == 0) {
            let (key, value) = pair?;
            self.text(&key, b"\"")?;
            self.out.push(b':');
            self.value(&value, depth)?;
            self.out.push(b',');
        }
        self.out.pop_if(|last| *last == b',');
        self.out.push(close);
        Ok(())
    }

    fn reserve(&self, bytes: usize) -> Result<(), EncodeError> {
        (self.out.len() + bytes <= MAX_BYTES)
            .then_some(())
            .ok_or(EncodeError::Invalid(TOO_LONG))
    }
}

/// Returns the highest key if all keys are positive integers, and otherwise 0.
fn array_length(table: &Table) -> Result<usize, EncodeError> {
    let (mut count, mut length) = (0, 0);
    for pair in table.pairs::<Value, Value>() {
        let Some(index @ 1..) = pair?.0.as_usize() else {
            return Ok(0);
        };
        (count, length) = (count + 1, length.max(index));
    }
    (length <= 10.max(2 * count))
        .then_some(length)
        .ok_or(EncodeError::Invalid("excessively sparse array"))
}
