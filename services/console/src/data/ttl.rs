//! The field `ttl_ms` of a form: a time to live, as the contract and the command line take it.

use serde_json::Value;

use crate::command::ShellCommand;
use crate::error::Error;

/// Reads a filled field: milliseconds, or null for `none`.
pub(super) fn parse(text: &str) -> Result<Value, Error> {
    match text.parse::<u64>() {
        Ok(ms @ 1..) => Ok(ms.into()),
        _ if text == "none" => Ok(Value::Null),
        _ => Err(Error::Input(
            "The time to live must be a positive whole number, or “none”.".to_owned(),
        )),
    }
}

/// Adds the field to `command`, if it is filled.
pub(super) fn with_option(command: ShellCommand, text: &str) -> ShellCommand {
    match text {
        "" => command,
        "none" => command.option("--ttl", text),
        ms => command.option("--ttl", format!("{ms}ms")),
    }
}
