//! The library `cmsgpack` reads and writes `MessagePack`. As in Redis, it lacks the types `bin` and `ext`.
//!
//! A value begins with a marker. A small number or length is part of that byte, and a larger one follows it.

mod pack;
mod unpack;

use mlua::{Result, Table};

use super::NativeLibrary;

const FIXMAP: u8 = 0x80;
const FIXARRAY: u8 = 0x90;
const FIXSTR: u8 = 0xa0;
const NIL: u8 = 0xc0;
const FALSE: u8 = 0xc2;
const TRUE: u8 = 0xc3;
const FLOAT_32: u8 = 0xca;
const FLOAT_64: u8 = 0xcb;
const NEGATIVE_FIXINT: u8 = 0xe0;

// From the first marker of each pair to the second, each one doubles the bytes that follow.
const UINT_8: u8 = 0xcc;
const UINT_64: u8 = 0xcf;
const INT_8: u8 = 0xd0;
const INT_64: u8 = 0xd3;
const STR_8: u8 = 0xd9;
const STR_32: u8 = 0xdb;
const ARRAY_16: u8 = 0xdc;
const ARRAY_32: u8 = 0xdd;
const MAP_16: u8 = 0xde;
const MAP_32: u8 = 0xdf;

pub(super) fn fill(library: NativeLibrary) -> Result<Table> {
    library.add("pack", pack::pack)?;
    library.add("unpack", |call| unpack::unpack(call, 0, 0))?;
    library.add("unpack_one", |call| unpack::unpack(call, 1, call.integer_or(2, 0)?))?;
    library.add("unpack_limit", |call| {
        unpack::unpack(call, call.integer(2)?, call.integer_or(3, 0)?)
    })?;
    library.table.raw_set("_NAME", "cmsgpack")?;
    library.table.raw_set("_VERSION", "lua-cmsgpack 0.4.0")?;
    library.table.raw_set("_DESCRIPTION", "MessagePack for Lua")?;
    library.table.raw_set("_COPYRIGHT", "The authors of Tombolo")?;
    Ok(library.table)
}
