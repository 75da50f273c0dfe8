//! A text of a thousand `[` must not exhaust the thread's stack. So the decoder keeps its open tables in a list.
//!
//! JSON's `null` becomes `cjson.null`, because a table cannot hold nil.

use mlua::{Error, Result, Table, Value};

use super::JsonOptions;
use super::tokens::{JsonToken, JsonTokens};
use crate::native::{LUA_NESTING_MAX, NativeCall};

/// An array or an object whose end is still to come. Its parent holds it already.
struct DecodedTable {
    table: Table,
    end: JsonToken<'static>,
    elements: usize,
}

struct JsonDecoder<'a> {
    call: &'a NativeCall<'a>,
    options: &'a JsonOptions,
    tokens: JsonTokens<'a>,
    open: Vec<DecodedTable>,
}

pub(super) fn decode(call: &NativeCall, options: &JsonOptions, text: &[u8]) -> Result<Value> {
    if matches!(text, [0, _, ..] | [_, 0, ..]) {
        return Err(call.error("JSON parser does not support UTF-16 or UTF-32"));
    }
    let mut tokens = JsonTokens::new(text, options.decode_invalid_numbers);
    let first = tokens.read();
    let mut decoder = JsonDecoder { call, options, tokens, open: Vec::new() };
    let value = decoder.begin(&first)?;
    while let Some(table) = decoder.open.pop() {
        decoder.advance(table)?;
    }
    match decoder.tokens.read() {
        JsonToken::End => Ok(value),
        other => Err(decoder.unexpected(&other, "the end")),
    }
}

impl JsonDecoder<'_> {
    /// Returns the value that begins with `token`. A table is still empty.
    fn begin(&mut self, token: &JsonToken) -> Result<Value> {
        self.call.meter.spend(1)?;
        match token {
            JsonToken::String(text) => self.call.lua.create_string(text).map(Value::String),
            JsonToken::Number(text) => self.number(text).map(Value::Number),
            JsonToken::Boolean(is_true) => Ok(Value::Boolean(*is_true)),
            JsonToken::Null => Ok(Value::NULL),
            JsonToken::ArrayBegin => self.open_table(JsonToken::ArrayEnd),
            JsonToken::ObjectBegin => self.open_table(JsonToken::ObjectEnd),
            _ => Err(self.unexpected(token, "value")),
        }
    }

    fn number(&self, text: &[u8]) -> Result<f64> {
        if let Ok(Ok(number)) = str::from_utf8(text).map(str::parse) {
            return Ok(number);
        }
        // Only Lua reads hexadecimal numbers.
        let lua = self.call.lua;
        lua.coerce_number(Value::String(lua.create_string(text)?))?
            .ok_or_else(|| self.unexpected(&JsonToken::Invalid("invalid number"), "value"))
    }

    fn open_table(&mut self, end: JsonToken<'static>) -> Result<Value> {
        let depth = self.open.len() + 1;
        if depth > self.options.decode_depth.min(LUA_NESTING_MAX) {
            let place = self.tokens.place;
            return Err(self.call.error(&format!(
                "Found too many nested data structures ({depth}) at character {place}"
            )));
        }
        let table = self.call.lua.create_table()?;
        self.open.push(DecodedTable { table: table.clone(), end, elements: 0 });
        Ok(Value::Table(table))
    }

    /// Begins the table's next element, or reads its end.
    fn advance(&mut self, mut innermost: DecodedTable) -> Result<()> {
        let is_array = innermost.end == JsonToken::ArrayEnd;
        let mut token = self.tokens.read();
        if token == innermost.end {
            return Ok(());
        }
        if innermost.elements > 0 {
            if token != JsonToken::Comma {
                let expected = if is_array { "comma or array end" } else { "comma or object end" };
                return Err(self.unexpected(&token, expected));
            }
            token = self.tokens.read();
        }
        innermost.elements += 1;
        let index = innermost.elements;
        let table = innermost.table.clone();
        self.open.push(innermost);
        if is_array {
            return table.raw_set(index, self.begin(&token)?);
        }
        let key = self.key(&token)?;
        let token = self.tokens.read();
        table.raw_set(key, self.begin(&token)?)
    }

    /// Returns the key that `token` spells, and reads the colon after it.
    fn key(&mut self, token: &JsonToken) -> Result<Value> {
        if !matches!(token, JsonToken::String(_)) {
            return Err(self.unexpected(token, "object key string"));
        }
        match self.tokens.read() {
            JsonToken::Colon => self.begin(token),
            other => Err(self.unexpected(&other, "colon")),
        }
    }

    fn unexpected(&self, token: &JsonToken, expected: &str) -> Error {
        let found = token.name();
        let place = self.tokens.place;
        self.call.error(&format!("Expected {expected} but found {found} at character {place}"))
    }
}
