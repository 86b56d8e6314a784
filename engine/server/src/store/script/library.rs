//! The functions in Rust on which `sandbox.lua` builds. It checks their arguments, because an error that
//! comes from Rust ends the script like a limit.

use std::hash::{BuildHasher, RandomState};
use std::rc::Rc;

use mlua::{Lua, LuaString, Table, Value};

use super::pattern::{self, Search};
use super::{Abort, INTERPRETER, Limits, json};
use crate::store::script_cache::sha1_hex;

pub(super) fn functions(lua: &Lua, limits: &Rc<Limits>) -> mlua::Result<Table> {
    let (table, [for_sha1, for_patterns, for_json, for_decoding, for_work]) =
        (lua.create_table()?, [(); 5].map(|()| limits.clone()));
    let sha1 =
        move |_: &Lua, text: LuaString| for_sha1.check_time().map(|()| sha1_hex(&text.as_bytes()));
    table.set("sha1", lua.create_function(sha1)?)?;
    let try_pattern = move |_: &Lua,
                            (text, pattern, start, most, anchors): (
        LuaString,
        LuaString,
        usize,
        f64,
        bool,
    )| {
        let search = Search {
            start,
            most: most as usize,
            anchors,
        };
        let outcome = pattern::rehearse(
            &text.as_bytes(),
            &pattern.as_bytes(),
            search,
            &mut for_patterns.deadline.borrow_mut(),
        );
        outcome.map_err(|it| for_patterns.exceed(it))
    };
    table.set("try_pattern", lua.create_function(try_pattern)?)?;
    let give_up = move |_: &Lua, ()| Err::<(), _>(for_work.exceed(Abort::Work));
    table.set("give_up", lua.create_function(give_up)?)?;
    table.set(
        "encode_json",
        lua.create_function(move |lua, value: Value| json::encode(lua, &value, &for_json))?,
    )?;
    table.set(
        "decode_json",
        lua.create_function(move |lua, text: LuaString| {
            json::decode(lua, &text.as_bytes(), &for_decoding)
        })?,
    )?;
    table.set(
        "discard_interpreter",
        lua.create_function(|_, ()| Ok(INTERPRETER.take().is_some()))?,
    )?;
    table.set("null", Value::NULL)?;
    table.set(
        "seed",
        lua.create_function(|_, ()| Ok(RandomState::new().hash_one(0) as i32))?,
    )?;
    table.set(
        "both_bits",
        lua.create_function(|_, (one, other): (f64, f64)| Ok(one as u32 & other as u32))?,
    )?;
    Ok(table)
}
