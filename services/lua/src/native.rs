//! Redis gives scripts four libraries that are written in C: `cjson`, `cmsgpack`, `struct` and `bit`. The hook could
//! not stop those, and `t = {t, t}`, repeated forty times, encodes to terabytes.
//!
//! So they are written in Rust here. Each value costs a step, and an encoding counts against the memory limit. No
//! decoder recurses or trusts a claimed length, and no function runs a metamethod.

mod bit;
mod call;
mod cjson;
mod cmsgpack;
mod structs;

use std::rc::Rc;

use mlua::{IntoLuaMulti, Lua, Result, Table};

use self::call::NativeCall;
pub(crate) use self::call::catchable_message;
pub(crate) use self::cjson::SharedJsonOptions;
use crate::meter::ScriptMeter;

/// The nesting of an encoded or decoded value. A level takes up to two of mlua's 8,000 references.
const LUA_NESTING_MAX: usize = 1_500;

/// The values that one call decodes side by side. Each takes one of those references.
const LUA_DECODED_VALUES_MAX: usize = 4_000;

/// Returns the libraries by their names.
pub(crate) fn libraries(
    lua: &Lua,
    meter: &Rc<ScriptMeter>,
    json_options: &SharedJsonOptions,
) -> Result<Table> {
    lua.create_table_from([
        ("bit", bit::fill(NativeLibrary::new(lua, meter)?)?),
        ("cjson", cjson::fill(NativeLibrary::new(lua, meter)?, json_options)?),
        ("cmsgpack", cmsgpack::fill(NativeLibrary::new(lua, meter)?)?),
        ("struct", structs::fill(NativeLibrary::new(lua, meter)?)?),
    ])
}

/// The table of a library, while it gets its functions.
struct NativeLibrary<'a> {
    lua: &'a Lua,
    meter: &'a Rc<ScriptMeter>,
    table: Table,
}

impl<'a> NativeLibrary<'a> {
    fn new(lua: &'a Lua, meter: &'a Rc<ScriptMeter>) -> Result<Self> {
        Ok(Self { lua, meter, table: lua.create_table()? })
    }

    fn add<R: IntoLuaMulti + 'static>(
        &self,
        name: &str,
        body: impl Fn(&NativeCall) -> Result<R> + 'static,
    ) -> Result<()> {
        // The box lets functions with the same result share mlua's generic code.
        self.add_boxed(name, Box::new(body))
    }

    fn add_boxed<R: IntoLuaMulti + 'static>(&self, name: &str, body: NativeBody<R>) -> Result<()> {
        let meter = Rc::clone(self.meter);
        let function = self.lua.create_function(move |lua, arguments| {
            meter.spend(1)?;
            body(&NativeCall { lua, meter: &meter, arguments })
        })?;
        self.table.raw_set(name, function)
    }
}

type NativeBody<R> = Box<dyn Fn(&NativeCall) -> Result<R>>;
