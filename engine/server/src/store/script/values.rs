//! Converts between Lua values and the words and responses of commands, as Valkey does for RESP2.

use mlua::{Table, Value};

use super::{Abort, Conversion};
use crate::store::limits::RESULT_BYTES;
use crate::store::response::Response;

/// The most values in a script's result, and the most levels of tables.
const MAX_VALUES: usize = 1 << 16;
const MAX_DEPTH: usize = 16;
/// The longest text of an error or a status.
const MAX_LINE_BYTES: usize = 1 << 10;
const MAX_COMMAND_BYTES: usize = 4 << 20;

/// Converts the arguments of `redis.call`.
pub(super) fn words(values: &[Value]) -> Result<Vec<Vec<u8>>, &'static str> {
    let texts = values.iter().filter_map(Value::as_string);
    if texts.map(|it| it.as_bytes().len()).sum::<usize>() > MAX_COMMAND_BYTES {
        return Err("ERR a command in a script exceeds the limit of 4 MiB");
    }
    let words: Option<_> = values.iter().map(word).collect();
    words.ok_or("ERR Command arguments must be strings or integers")
}

fn word(value: &Value) -> Option<Vec<u8>> {
    Some(match value {
        Value::String(text) => text.as_bytes().to_vec(),
        Value::Integer(number) => number.to_string().into_bytes(),
        // The addition turns -0 into 0.
        Value::Number(number) => (number + 0.0).to_string().to_lowercase().into_bytes(),
        _ => return None,
    })
}

pub(super) fn list<'a>(
    to: &mut Conversion<'_>,
    items: impl Iterator<Item = Response<'a>>,
) -> mlua::Result<Table> {
    let table = to.lua.create_table_with_capacity(items.size_hint().0, 0)?;
    (1..)
        .zip(items)
        .try_for_each(|(index, item)| table.raw_seti(index, to_lua(to, item)?))?;
    Ok(table)
}

pub(super) fn to_lua(to: &mut Conversion<'_>, response: Response<'_>) -> mlua::Result<Value> {
    let lua = to.lua;
    let (field, text) = match response {
        Response::Nil => return Ok(Value::Boolean(false)),
        Response::Integer(number) => return Ok(Value::Number(number as f64)),
        Response::Value(value) => return to.string(value),
        Response::Array(items) => return list(to, Response::all(items)).map(Value::Table),
        Response::Ok => ("ok", lua.create_string("OK")),
        Response::Status(text) => ("ok", lua.create_string(text)),
        Response::Error(error) => ("err", lua.create_string(error.to_reply())),
        Response::Failure(text) => ("err", lua.create_string(text)),
    };
    lua.create_table_from([(field, text?)]).map(Value::Table)
}

/// Appends the response for a script's result.
pub(super) fn encode(value: &Value, out: &mut Vec<u8>) -> Result<(), Abort> {
    let mut room = Room {
        values: MAX_VALUES,
        bytes: RESULT_BYTES,
    };
    room.encode(value, MAX_DEPTH, out).ok_or(Abort::Result)
}

/// What a result may still hold. A table may contain itself, or one large string many times.
struct Room {
    values: usize,
    bytes: usize,
}

impl Room {
    fn encode(&mut self, value: &Value, depth: usize, out: &mut Vec<u8>) -> Option<()> {
        self.values = self.values.checked_sub(1)?;
        match value {
            Value::Boolean(true) => Response::Integer(1).encode(out),
            Value::Integer(number) => Response::Integer(*number).encode(out),
            Value::Number(number) => Response::Integer(*number as i64).encode(out),
            Value::String(text) => Response::Value(self.take(&text.as_bytes())?).encode(out),
            Value::Table(table) => self.encode_table(table, depth.checked_sub(1)?, out)?,
            _ => Response::Nil.encode(out),
        }
        Some(())
    }

    fn encode_table(&mut self, table: &Table, depth: usize, out: &mut Vec<u8>) -> Option<()> {
        let (field, mut items) = (
            |name: &str| table.raw_get(name).unwrap_or(Value::Nil),
            Vec::new(),
        );
        if let Value::String(text) = field("err") {
            Response::Failure(self.take(&line(&text.as_bytes()))?).encode(out);
        } else if let Value::String(text) = field("ok") {
            Response::Status(self.take(&line(&text.as_bytes()))?).encode(out);
        } else if let number @ (Value::Integer(_) | Value::Number(_)) = field("double") {
            Response::Value(self.take(&word(&number)?)?).encode(out);
        } else {
            let keyed = [("map", 2), ("set", 1)]
                .into_iter()
                .find_map(|(name, parts)| Some((field(name).as_table()?.clone(), parts)));
            match keyed {
                Some((entries, parts)) => entries.pairs::<Value, Value>().try_for_each(|pair| {
                    <[Value; 2]>::from(pair.ok()?)[..parts]
                        .iter()
                        .try_for_each(|it| self.encode(it, depth, &mut items))
                }),
                None => table
                    .sequence_values()
                    .try_for_each(|item| self.encode(&item.ok()?, depth, &mut items)),
            }?;
            Response::Array(&items).encode(out);
        }
        Some(())
    }

    fn take<'a>(&mut self, text: &'a [u8]) -> Option<&'a [u8]> {
        self.bytes = self.bytes.checked_sub(text.len())?;
        Some(text)
    }
}

/// Returns `text` as one short line, as RESP needs it.
pub(super) fn line(text: &[u8]) -> Vec<u8> {
    let mut line = text[..text.len().min(MAX_LINE_BYTES)].to_vec();
    line.iter_mut()
        .filter(|it| it.is_ascii_control())
        .for_each(|it| *it = b' ');
    line
}
