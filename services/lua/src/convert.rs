//! Values cross between Lua and RESP by Redis's rules.
//!
//! Each value costs a step. Lua shares strings and tables, so their copies count against the memory limit. No
//! conversion runs a metamethod.

use mlua::{Lua, LuaString, Result, Table, Value};
use tombolo_resp::{Bytes, Protocol, Reply, format_double};

use crate::Stop;
use crate::meter::Meter;

/// Converts one command and its reply, or one result.
pub(crate) struct Converter<'a> {
    lua: &'a Lua,
    meter: &'a Meter,
    protocol: Protocol,
    left_bytes: usize,
}

impl<'a> Converter<'a> {
    pub(crate) fn new(lua: &'a Lua, meter: &'a Meter, protocol: Protocol) -> Self {
        Self { lua, meter, protocol, left_bytes: meter.memory_bytes.get() }
    }

    /// Creates `KEYS` or `ARGV`.
    pub(crate) fn strings(&self, all: &[Bytes]) -> Result<Value> {
        self.list(all.len(), &|index| self.meter.spend(1).and_then(|()| self.string(&all[index])))
    }

    /// Converts the reply to a command.
    pub(crate) fn value(&self, reply: &Reply) -> Result<Value> {
        self.meter.spend(1)?;
        let resp3 = self.protocol == Protocol::Resp3;
        match reply {
            Reply::Status(line) => self.record(&[("ok", self.string(line.as_bytes())?)]),
            Reply::Error(line) => self.record(&[("err", self.string(line.as_bytes())?)]),
            Reply::Integer(it) => Ok(Value::Integer(*it)),
            Reply::Bulk(bytes) => self.string(bytes),
            Reply::Double(it) if resp3 => self.record(&[("double", Value::Number(*it))]),
            Reply::Double(it) => self.string(format_double(*it).as_bytes()),
            Reply::Boolean(it) if resp3 => Ok(Value::Boolean(*it)),
            Reply::Boolean(it) => Ok(Value::Integer((*it).into())),
            Reply::Verbatim(text) if resp3 => {
                let format = self.string(b"txt")?;
                let text = self.string(text.as_bytes())?;
                let fields = self.record(&[("format", format), ("string", text)])?;
                self.record(&[("verbatim_string", fields)])
            }
            Reply::Verbatim(text) => self.string(text.as_bytes()),
            Reply::Null | Reply::NullArray if resp3 => Ok(Value::Nil),
            Reply::Null | Reply::NullArray => Ok(Value::Boolean(false)),
            Reply::Set(all) if resp3 => self.record(&[("set", self.entries(all, 1)?)]),
            Reply::Map(all) if resp3 => self.record(&[("map", self.entries(all, 2)?)]),
            Reply::Pairs(all) if resp3 => self.list(all.len() / 2, &|pair| {
                self.list(2, &|part| self.value(&all[2 * pair + part]))
            }),
            Reply::Array(all)
            | Reply::Set(all)
            | Reply::Map(all)
            | Reply::Pairs(all)
            | Reply::Push(all) => self.list(all.len(), &|index| self.value(&all[index])),
        }
    }

    fn string(&self, bytes: &[u8]) -> Result<Value> {
        self.lua.create_string(bytes).map(Value::String)
    }

    fn list(&self, count: usize, element: &dyn Fn(usize) -> Result<Value>) -> Result<Value> {
        let table = self.lua.create_table_with_capacity(count, 0)?;
        for index in 0..count {
            table.raw_set(index + 1, element(index)?)?;
        }
        Ok(Value::Table(table))
    }

    fn record(&self, fields: &[(&str, Value)]) -> Result<Value> {
        let table = self.lua.create_table()?;
        for (name, value) in fields {
            table.raw_set(self.string(name.as_bytes())?, value.clone())?;
        }
        Ok(Value::Table(table))
    }

    /// Creates a set from entries of width 1, or a map from entries of width 2.
    fn entries(&self, all: &[Reply], width: usize) -> Result<Value> {
        let table = self.lua.create_table()?;
        for entry in all.chunks(width) {
            let value = entry.get(1).map_or(Ok(Value::Boolean(true)), |it| self.value(it))?;
            table.raw_set(self.value(&entry[0])?, value)?;
        }
        Ok(Value::Table(table))
    }

    /// Returns the arguments of `redis.call`, or the error line.
    pub(crate) fn command(
        &mut self,
        words: &Table,
        count: usize,
    ) -> Result<std::result::Result<Vec<Bytes>, &'static str>> {
        if count == 0 {
            return Ok(Err("ERR Please specify at least one argument for this redis lib call"));
        }
        let mut command = Vec::with_capacity(count);
        for index in 1..=count {
            self.meter.spend(1)?;
            let word: Value = words.raw_get(index)?;
            command.push(match (&word, number(&word)) {
                (Value::String(text), _) => self.bytes(text)?,
                (_, Some(number)) => format_double(number).as_bytes().into(),
                _ => {
                    return Ok(Err(
                        "ERR Lua redis lib command arguments must be strings or integers",
                    ));
                }
            });
        }
        Ok(Ok(command))
    }

    /// Converts a result that lies inside `depth` tables.
    pub(crate) fn reply(&mut self, value: &Value, depth: usize) -> Result<Reply> {
        self.meter.spend(1)?;
        self.reserve(size_of::<Reply>())?;
        Ok(match value {
            Value::Boolean(it) if self.protocol == Protocol::Resp3 => Reply::Boolean(*it),
            Value::Boolean(true) => Reply::Integer(1),
            Value::Integer(it) => Reply::Integer(*it),
            #[expect(clippy::cast_possible_truncation, reason = "Redis drops the fraction")]
            Value::Number(it) => Reply::Integer(*it as i64),
            Value::String(text) => Reply::Bulk(self.bytes(text)?),
            Value::Table(_) if depth == Reply::DEPTH_MAX => {
                Reply::error("ERR reached lua stack limit")
            }
            Value::Table(table) => self.table(table, depth + 1)?,
            _ => Reply::Null,
        })
    }

    fn table(&mut self, table: &Table, depth: usize) -> Result<Reply> {
        let mut all = Vec::new();
        for name in ["err", "ok", "double", "big_number", "verbatim_string", "map", "set"] {
            let field: Value = table.raw_get(name)?;
            return Ok(match (name, &field, number(&field)) {
                ("err", Value::String(line), _) => Reply::error(self.text(line)?),
                ("ok", Value::String(line), _) => Reply::Status(self.text(line)?.into()),
                ("double", _, Some(number)) => Reply::Double(number),
                ("big_number", Value::String(digits), _) => Reply::Bulk(self.bytes(digits)?),
                ("verbatim_string", Value::Table(fields), _) => match fields.raw_get("string")? {
                    Value::String(text) => Reply::Verbatim(self.text(&text)?),
                    _ => continue,
                },
                ("map" | "set", Value::Table(entries), _) => {
                    entries.for_each(|key: Value, value: Value| {
                        all.push(self.reply(&key, depth)?);
                        if name == "map" {
                            all.push(self.reply(&value, depth)?);
                        }
                        Ok(())
                    })?;
                    if name == "map" { Reply::Map(all) } else { Reply::Set(all) }
                }
                _ => continue,
            });
        }
        loop {
            match table.raw_get(all.len() + 1)? {
                Value::Nil => return Ok(Reply::Array(all)),
                element => all.push(self.reply(&element, depth)?),
            }
        }
    }

    fn bytes(&mut self, text: &LuaString) -> Result<Bytes> {
        let bytes = text.as_bytes();
        self.reserve(bytes.len())?;
        Ok(bytes[..].into())
    }

    fn text(&mut self, text: &LuaString) -> Result<String> {
        let text = text.to_string_lossy();
        self.reserve(text.len())?;
        Ok(text)
    }

    fn reserve(&mut self, bytes: usize) -> Result<()> {
        let left = self.left_bytes.checked_sub(bytes);
        self.left_bytes = left.ok_or_else(|| self.meter.stop(Stop::Memory))?;
        Ok(())
    }
}

fn number(value: &Value) -> Option<f64> {
    match value {
        #[expect(clippy::cast_precision_loss, reason = "it was a double in Lua")]
        Value::Integer(it) => Some(*it as f64),
        Value::Number(it) => Some(*it),
        _ => None,
    }
}
