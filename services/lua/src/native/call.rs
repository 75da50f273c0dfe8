//! Scripts expect a library to treat its arguments as Lua's own functions do: `"12"` passes for a number, and a table
//! gets `bad argument #1 to 'band' (number expected, got table)`.
//!
//! Arguments count from 1.

use std::rc::Rc;

use mlua::{Error, Lua, LuaString, MultiValue, Result, Value};

use crate::Stop;
use crate::meter::ScriptMeter;

/// One call of a library's function.
pub(super) struct NativeCall<'a> {
    pub(super) lua: &'a Lua,
    pub(super) meter: &'a Rc<ScriptMeter>,
    pub(super) arguments: MultiValue,
}

impl NativeCall<'_> {
    /// Returns an argument, unless it is missing or nil.
    pub(super) fn given(&self, position: usize) -> Option<&Value> {
        self.arguments.get(position - 1).filter(|value| !value.is_nil())
    }

    pub(super) fn number(&self, position: usize) -> Result<f64> {
        self.meter.spend(1)?;
        let value = self.given(position).cloned().unwrap_or_default();
        self.lua.coerce_number(value)?.ok_or_else(|| self.wrong_type(position, "number"))
    }

    #[expect(clippy::cast_possible_truncation, reason = "Lua drops the fraction")]
    pub(super) fn integer(&self, position: usize) -> Result<i64> {
        Ok(self.number(position)? as i64)
    }

    pub(super) fn integer_or(&self, position: usize, default: i64) -> Result<i64> {
        if self.given(position).is_some() { self.integer(position) } else { Ok(default) }
    }

    pub(super) fn string(&self, position: usize) -> Result<LuaString> {
        let value = self.given(position).cloned().unwrap_or_default();
        self.lua.coerce_string(value)?.ok_or_else(|| self.wrong_type(position, "string"))
    }

    /// Returns an error that the script can catch.
    pub(super) fn error(&self, message: &str) -> Error {
        Error::RuntimeError(match self.line() {
            Some(line) => format!("user_script:{line}: {message}"),
            None => message.to_owned(),
        })
    }

    pub(super) fn bad_argument(&self, position: usize, cause: &str) -> Error {
        let name = self.lua.inspect_stack(0, |frame| frame.names().name.map(String::from));
        let name = self.line().and(name.flatten());
        let name = name.as_deref().unwrap_or("?");
        self.error(&format!("bad argument #{position} to '{name}' ({cause})"))
    }

    fn wrong_type(&self, position: usize, expected: &str) -> Error {
        let found = self.arguments.get(position - 1).map_or("no value", type_name);
        self.bad_argument(position, &format!("{expected} expected, got {found}"))
    }

    /// Returns the line of the call, unless a function such as `pcall` has made it.
    fn line(&self) -> Option<usize> {
        self.lua.inspect_stack(1, |caller| {
            let is_script = caller.source().source.as_deref() == Some("@user_script");
            if is_script { caller.current_line() } else { None }
        })?
    }
}

/// The bytes of a result, within the script's limit of memory.
pub(super) struct EncodedBytes<'a> {
    call: &'a NativeCall<'a>,
    bytes: Vec<u8>,
}

impl<'a> EncodedBytes<'a> {
    pub(super) fn new(call: &'a NativeCall<'a>) -> Self {
        Self { call, bytes: Vec::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn push(&mut self, bytes: &[u8]) -> Result<()> {
        if self.len() + bytes.len() > self.call.meter.memory_bytes.get() {
            return Err(self.call.meter.stop(Stop::Memory));
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    pub(super) fn finish(self) -> Result<LuaString> {
        self.call.lua.create_string(self.bytes)
    }
}

/// Returns the name that Lua's `type` gives.
pub(super) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Integer(_) => "number",
        Value::LightUserData(_) => "userdata",
        _ => value.type_name(),
    }
}

/// Returns the message of an error from Rust, unless that error stops the script.
pub(crate) fn catchable_message(error: &Error) -> Option<String> {
    match error {
        Error::CallbackError { cause, .. } => catchable_message(cause),
        Error::RuntimeError(message) if !message.is_empty() => Some(message.clone()),
        _ => None,
    }
}
