//! Lua has one kind of table, and JSON has two. A table whose keys are all indexes becomes an array, with `null` in its
//! gaps. Any other becomes an object, and so does an empty one.

use mlua::{Error, Function, LuaString, Result, Table, Value};
use tombolo_resp::format_with_digits;

use super::{JsonOptions, JsonSwitch, LARGEST_INT};
use crate::convert::number;
use crate::native::LUA_NESTING_MAX;
use crate::native::call::{EncodedBytes, NativeCall, type_name};

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

/// A table whose encoding has begun.
enum EncodedTable {
    Array { table: Table, written: usize, length: usize },
    Object { table: Table, last_key: Value },
}

struct JsonEncoder<'a> {
    call: &'a NativeCall<'a>,
    options: &'a JsonOptions,
    /// Lua's `next`. An iterator of mlua could not be stored beside its table.
    next: Function,
    open: Vec<EncodedTable>,
    out: EncodedBytes<'a>,
}

pub(super) fn encode(call: &NativeCall, options: &JsonOptions, value: Value) -> Result<LuaString> {
    let next = call.lua.globals().raw_get("next")?;
    let out = EncodedBytes::new(call);
    let mut encoder = JsonEncoder { call, options, next, open: Vec::new(), out };
    encoder.begin(value)?;
    while let Some(table) = encoder.open.pop() {
        encoder.advance(table)?;
    }
    encoder.out.finish()
}

impl JsonEncoder<'_> {
    /// Writes a value, or opens it if it is a table.
    fn begin(&mut self, value: Value) -> Result<()> {
        self.call.meter.spend(1)?;
        match value {
            Value::Nil | Value::LightUserData(_) => self.out.push(b"null"),
            Value::Boolean(true) => self.out.push(b"true"),
            Value::Boolean(false) => self.out.push(b"false"),
            Value::String(text) => self.string(&text.as_bytes()),
            Value::Table(table) => self.open_table(table),
            _ => match number(&value) {
                Some(number) => self.number(number),
                None => Err(self.refusal(type_name(&value), "type not supported")),
            },
        }
    }

    fn open_table(&mut self, table: Table) -> Result<()> {
        let depth = self.open.len() + 1;
        if depth > self.options.encode_depth.min(LUA_NESTING_MAX) {
            return Err(self.call.error(&format!("Cannot serialise, excessive nesting ({depth})")));
        }
        if let Some(length) = self.array_length(&table)? {
            self.open.push(EncodedTable::Array { table, written: 0, length });
            self.out.push(b"[")
        } else {
            self.open.push(EncodedTable::Object { table, last_key: Value::Nil });
            self.out.push(b"{")
        }
    }

    /// Begins the table's next element, or closes the table.
    fn advance(&mut self, innermost: EncodedTable) -> Result<()> {
        match innermost {
            EncodedTable::Array { table, written, length } => {
                if written == length {
                    return self.out.push(b"]");
                }
                if written > 0 {
                    self.out.push(b",")?;
                }
                let value = table.raw_get(written + 1)?;
                self.open.push(EncodedTable::Array { table, written: written + 1, length });
                self.begin(value)
            }
            EncodedTable::Object { table, last_key } => {
                let (key, value): (Value, Value) = self.next.call((&table, &last_key))?;
                if key.is_nil() {
                    return self.out.push(b"}");
                }
                if !last_key.is_nil() {
                    self.out.push(b",")?;
                }
                self.key(&key)?;
                self.open.push(EncodedTable::Object { table, last_key: key });
                self.begin(value)
            }
        }
    }

    /// Returns `None` if the table becomes an object.
    fn array_length(&self, table: &Table) -> Result<Option<usize>> {
        let mut length = 0;
        let mut count = 0;
        for entry in table.pairs::<Value, Value>() {
            self.call.meter.spend(1)?;
            let (key, _) = entry?;
            let Some(index @ 1..=LARGEST_INT) = key.as_usize() else { return Ok(None) };
            length = length.max(index);
            count += 1;
        }
        let ratio = self.options.sparse_ratio;
        let is_sparse =
            ratio > 0 && length > count * ratio && length > self.options.sparse_safe_length;
        if is_sparse && self.options.sparse_as_object == JsonSwitch::Off {
            return Err(self.refusal("table", "excessively sparse array"));
        }
        Ok((length > 0 && !is_sparse).then_some(length))
    }

    fn key(&mut self, key: &Value) -> Result<()> {
        if let Value::String(text) = key {
            self.string(&text.as_bytes())?;
        } else if let Some(number) = number(key) {
            self.out.push(b"\"")?;
            self.number(number)?;
            self.out.push(b"\"")?;
        } else {
            return Err(self.refusal(type_name(key), "table key must be a number or string"));
        }
        self.out.push(b":")
    }

    fn number(&mut self, number: f64) -> Result<()> {
        match (number.is_finite(), self.options.encode_invalid_numbers) {
            (false, JsonSwitch::Off) => Err(self.refusal("number", "must not be NaN or Inf")),
            (false, JsonSwitch::Null) => self.out.push(b"null"),
            _ => self.out.push(format_with_digits(number, self.options.digits).as_bytes()),
        }
    }

    /// Bytes above 127 pass as they are, even if they are not UTF-8.
    fn string(&mut self, mut text: &[u8]) -> Result<()> {
        self.out.push(b"\"")?;
        let needs_escape = |byte: &u8| matches!(byte, ..0x20 | b'"' | b'\\' | b'/' | 0x7f);
        while let Some(at) = text.iter().position(needs_escape) {
            self.out.push(&text[..at])?;
            self.escape(text[at])?;
            text = &text[at + 1..];
        }
        self.out.push(text)?;
        self.out.push(b"\"")
    }

    fn escape(&mut self, byte: u8) -> Result<()> {
        let letter = match byte {
            b'"' | b'\\' | b'/' => byte,
            0x08 => b'b',
            b'\t' => b't',
            b'\n' => b'n',
            0x0c => b'f',
            b'\r' => b'r',
            _ => {
                self.out.push(b"\\u00")?;
                let digits = [byte >> 4, byte & 0x0f].map(|digit| HEX_DIGITS[usize::from(digit)]);
                return self.out.push(&digits);
            }
        };
        self.out.push(&[b'\\', letter])
    }

    fn refusal(&self, type_name: &str, cause: &str) -> Error {
        self.call.error(&format!("Cannot serialise {type_name}: {cause}"))
    }
}
