//! Lua and RESP have different types, and scripts rely on Redis's rules between them: a missing string becomes
//! `false`, and the table `{ok = 'a'}` becomes the status `a`.
//!
//! Each value costs a step. Lua shares strings and tables, so their copies count against the memory limit. No
//! conversion runs a metamethod.

use mlua::{Lua, LuaString, Result, Table, Value};
use tombolo_resp::{Bytes, Protocol, Reply, format_double};

use crate::Stop;
use crate::meter::ScriptMeter;

const NO_ARGUMENTS: &str = "ERR Please specify at least one argument for this redis lib call";
const BAD_ARGUMENT: &str = "ERR Lua redis lib command arguments must be strings or integers";

/// The arguments of a `redis.call`.
pub(crate) enum CallArguments {
    Valid(Vec<Bytes>),
    /// They make no command, and the script gets this error line.
    Invalid(&'static str),
}

/// Converts one command and its reply, or one result.
pub(crate) struct Converter<'a> {
    lua: &'a Lua,
    meter: &'a ScriptMeter,
    protocol: Protocol,
    left_bytes: usize,
}

impl<'a> Converter<'a> {
    pub(crate) fn new(lua: &'a Lua, meter: &'a ScriptMeter, protocol: Protocol) -> Self {
        Self { lua, meter, protocol, left_bytes: meter.memory_bytes.get() }
    }

    /// Creates `KEYS` or `ARGV`.
    pub(crate) fn strings(&self, elements: &[Bytes]) -> Result<Value> {
        self.list(elements.len(), &|index| {
            self.meter.spend(1)?;
            self.string(&elements[index])
        })
    }

    /// Converts the reply to a command.
    pub(crate) fn value(&self, reply: &Reply) -> Result<Value> {
        self.meter.spend(1)?;
        let is_resp3 = self.protocol == Protocol::Resp3;
        match reply {
            Reply::Status(line) => self.record(&[("ok", self.string(line.as_bytes())?)]),
            Reply::Error(line) => self.record(&[("err", self.string(line.as_bytes())?)]),
            Reply::Integer(number) => Ok(Value::Integer(*number)),
            Reply::Bulk(bytes) => self.string(bytes),
            Reply::Double(number) if is_resp3 => self.record(&[("double", Value::Number(*number))]),
            Reply::Double(number) => self.string(format_double(*number).as_bytes()),
            Reply::Boolean(is_true) if is_resp3 => Ok(Value::Boolean(*is_true)),
            Reply::Boolean(is_true) => Ok(Value::Integer((*is_true).into())),
            Reply::Verbatim(text) if is_resp3 => {
                let format = self.string(b"txt")?;
                let text = self.string(text.as_bytes())?;
                let fields = self.record(&[("format", format), ("string", text)])?;
                self.record(&[("verbatim_string", fields)])
            }
            Reply::Verbatim(text) => self.string(text.as_bytes()),
            Reply::Null | Reply::NullArray if is_resp3 => Ok(Value::Nil),
            Reply::Null | Reply::NullArray => Ok(Value::Boolean(false)),
            Reply::Set(elements) if is_resp3 => self.record(&[("set", self.set(elements)?)]),
            Reply::Map(elements) | Reply::Keyed(elements) if is_resp3 => {
                self.record(&[("map", self.map(elements)?)])
            }
            Reply::Pairs(elements) if !is_resp3 => {
                self.list(elements.len(), &|index| self.value(&elements[index]))
            }
            Reply::Pairs(elements) | Reply::Keyed(elements) => self
                .list(elements.len() / 2, &|pair| {
                    self.list(2, &|part| self.value(&elements[2 * pair + part]))
                }),
            Reply::Array(elements)
            | Reply::Set(elements)
            | Reply::Map(elements)
            | Reply::Push(elements) => {
                self.list(elements.len(), &|index| self.value(&elements[index]))
            }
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

    /// Creates a table that maps each member to `true`.
    fn set(&self, members: &[Reply]) -> Result<Value> {
        let table = self.lua.create_table()?;
        for member in members {
            table.raw_set(self.value(member)?, Value::Boolean(true))?;
        }
        Ok(Value::Table(table))
    }

    fn map(&self, keys_and_values: &[Reply]) -> Result<Value> {
        let table = self.lua.create_table()?;
        let (pairs, _) = keys_and_values.as_chunks();
        for [key, value] in pairs {
            table.raw_set(self.value(key)?, self.value(value)?)?;
        }
        Ok(Value::Table(table))
    }

    /// Converts the arguments of `redis.call`.
    pub(crate) fn command(&mut self, words: &Table, count: usize) -> Result<CallArguments> {
        if count == 0 {
            return Ok(CallArguments::Invalid(NO_ARGUMENTS));
        }
        let mut command = Vec::with_capacity(count);
        for index in 1..=count {
            self.meter.spend(1)?;
            let word: Value = words.raw_get(index)?;
            if let Value::String(text) = &word {
                command.push(self.bytes(text)?);
            } else if let Some(number) = number(&word) {
                command.push(format_double(number).as_bytes().into());
            } else {
                return Ok(CallArguments::Invalid(BAD_ARGUMENT));
            }
        }
        Ok(CallArguments::Valid(command))
    }

    /// Converts a result that lies inside `depth` tables.
    pub(crate) fn reply(&mut self, value: &Value, depth: usize) -> Result<Reply> {
        self.meter.spend(1)?;
        self.reserve(size_of::<Reply>())?;
        Ok(match value {
            Value::Boolean(is_true) if self.protocol == Protocol::Resp3 => Reply::Boolean(*is_true),
            Value::Boolean(true) => Reply::Integer(1),
            Value::Integer(number) => Reply::Integer(*number),
            #[expect(clippy::cast_possible_truncation, reason = "Redis drops the fraction")]
            Value::Number(number) => Reply::Integer(*number as i64),
            Value::String(text) => Reply::Bulk(self.bytes(text)?),
            Value::Table(_) if depth == Reply::DEPTH_MAX => {
                Reply::error("ERR reached lua stack limit")
            }
            Value::Table(table) => self.table(table, depth + 1)?,
            _ => Reply::Null,
        })
    }

    /// Converts a table. The first field that names a type of reply decides, and without one it is an array.
    fn table(&mut self, table: &Table, depth: usize) -> Result<Reply> {
        if let Value::String(line) = table.raw_get("err")? {
            return Ok(Reply::error(self.text(&line)?));
        }
        if let Value::String(line) = table.raw_get("ok")? {
            return Ok(Reply::Status(self.text(&line)?.into()));
        }
        if let Some(number) = number(&table.raw_get("double")?) {
            return Ok(Reply::Double(number));
        }
        if let Value::String(digits) = table.raw_get("big_number")? {
            return Ok(Reply::Bulk(self.bytes(&digits)?));
        }
        if let Value::Table(fields) = table.raw_get("verbatim_string")?
            && let Value::String(text) = fields.raw_get("string")?
        {
            return Ok(Reply::Verbatim(self.text(&text)?));
        }
        let mut elements = Vec::new();
        if let Value::Table(map) = table.raw_get("map")? {
            map.for_each(|key: Value, value: Value| {
                elements.push(self.reply(&key, depth)?);
                elements.push(self.reply(&value, depth)?);
                Ok(())
            })?;
            return Ok(Reply::Map(elements));
        }
        if let Value::Table(set) = table.raw_get("set")? {
            set.for_each(|member: Value, _: Value| {
                elements.push(self.reply(&member, depth)?);
                Ok(())
            })?;
            return Ok(Reply::Set(elements));
        }
        loop {
            match table.raw_get(elements.len() + 1)? {
                Value::Nil => return Ok(Reply::Array(elements)),
                element => elements.push(self.reply(&element, depth)?),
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
        if bytes > self.left_bytes {
            return Err(self.meter.stop(Stop::Memory));
        }
        self.left_bytes -= bytes;
        Ok(())
    }
}

pub(crate) fn number(value: &Value) -> Option<f64> {
    match value {
        #[expect(clippy::cast_precision_loss, reason = "it was a double in Lua")]
        Value::Integer(number) => Some(*number as f64),
        Value::Number(number) => Some(*number),
        _ => None,
    }
}
