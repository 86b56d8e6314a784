//! Converts between Lua values and the words and responses of commands, by the rules of Redis.

use mlua::{Lua, Table, Value};

use crate::store::limits::RESULT_BYTES;
use crate::store::response::Response;

/// The most values in a script's result, and the most levels of tables.
const MAX_VALUES: usize = 1 << 16;
const MAX_DEPTH: usize = 16;
/// The longest text of an error or a status.
const MAX_LINE_BYTES: usize = 1 << 10;

#[derive(Debug, thiserror::Error)]
#[error("the script's result exceeds 8 MiB, 65,536 values or 16 levels")]
struct ResultTooLarge;

pub(super) fn strings(lua: &Lua, words: &[&[u8]]) -> mlua::Result<Table> {
    let table = lua.create_table_with_capacity(words.len(), 0)?;
    for (index, word) in (1..).zip(words) {
        table.raw_set(index, lua.create_string(word)?)?;
    }
    Ok(table)
}

/// Converts the arguments of `redis.call`, and adds their length to `total_bytes`.
pub(super) fn words(
    values: &[Value],
    total_bytes: &mut usize,
    max_bytes: usize,
) -> Result<Vec<Vec<u8>>, &'static str> {
    let convert = |value: &Value| {
        let word = match value {
            _ if *total_bytes > max_bytes => Vec::new(),
            Value::String(text) => text.as_bytes().to_vec(),
            Value::Integer(number) => number.to_string().into_bytes(),
            Value::Number(number) => number.to_string().into_bytes(),
            _ => return Err("ERR Command arguments must be strings or integers"),
        };
        *total_bytes += word.len();
        (*total_bytes <= max_bytes)
            .then_some(word)
            .ok_or("ERR the script's commands exceed the limit of 4 MiB")
    };
    values.iter().map(convert).collect()
}

pub(super) fn to_lua(lua: &Lua, response: Response<'_>) -> mlua::Result<Value> {
    let field = |name: &str, text: &[u8]| {
        let table = lua.create_table_from([(name, lua.create_string(text)?)]);
        table.map(Value::Table)
    };
    match response {
        Response::Ok => field("ok", b"OK"),
        Response::Status(text) => field("ok", text),
        Response::Error(error) => field("err", error.to_reply().as_bytes()),
        Response::Failure(text) => field("err", text),
        Response::Nil => Ok(Value::Boolean(false)),
        Response::Integer(number) => Ok(Value::Number(number as f64)),
        Response::Value(value) => lua.create_string(value).map(Value::String),
        Response::Array(items) => {
            let table = lua.create_table()?;
            for (index, item) in (1..).zip(Response::all(items)) {
                table.raw_set(index, to_lua(lua, item)?)?;
            }
            Ok(Value::Table(table))
        }
    }
}

/// Appends the response for a script's result.
pub(super) fn encode(value: &Value, out: &mut Vec<u8>) -> mlua::Result<()> {
    encode_within(value, MAX_DEPTH, &mut (0, 0), out)
}

/// `used` counts values and bytes. A table may contain itself, or one large string many times.
fn encode_within(
    value: &Value,
    depth: usize,
    used: &mut (usize, usize),
    out: &mut Vec<u8>,
) -> mlua::Result<()> {
    let bytes = value.as_string().map_or(0, |text| text.as_bytes().len());
    *used = (used.0 + 1, used.1 + bytes);
    if used.0 > MAX_VALUES || used.1 > RESULT_BYTES || (depth == 0 && value.is_table()) {
        return Err(mlua::Error::external(ResultTooLarge));
    }
    match value {
        Value::Boolean(true) => Response::Integer(1).encode(out),
        Value::Integer(number) => Response::Integer(*number).encode(out),
        Value::Number(number) => Response::Integer(*number as i64).encode(out),
        Value::String(text) => Response::Value(&text.as_bytes()).encode(out),
        Value::Table(table) => {
            let before = out.len();
            if let Value::String(text) = table.raw_get("err")? {
                failure(&text.as_bytes(), out);
            } else if let Value::String(text) = table.raw_get("ok")? {
                Response::Status(&line(&text.as_bytes())).encode(out);
            }
            if out.len() > before {
                used.1 += out.len() - before;
                return Ok(());
            }
            let mut items = Vec::new();
            for item in table.sequence_values() {
                encode_within(&item?, depth - 1, used, &mut items)?;
            }
            Response::Array(&items).encode(out);
        }
        _ => Response::Nil.encode(out),
    }
    Ok(())
}

pub(super) fn failure(text: &[u8], out: &mut Vec<u8>) {
    Response::Failure(&line(text)).encode(out);
}

/// Returns `text` as one short line, as RESP needs it.
fn line(text: &[u8]) -> Vec<u8> {
    let bytes = text.iter().take(MAX_LINE_BYTES);
    bytes
        .map(|byte| if byte.is_ascii_control() { b' ' } else { *byte })
        .collect()
}
