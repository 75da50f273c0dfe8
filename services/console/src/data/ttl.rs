//! The deadline of a write, as the contract and the command line take it.
//!
//! A `PUT` replaces the deadline, so a form that is to keep it must send it again.

use super::model::Item;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::time::{TypedTime, field, unix_ms};
use crate::url::with_query;

/// The time in the form's field `ttl_ms`, if it is filled.
pub(super) fn typed(cx: &Context) -> Result<Option<TypedTime>, Error> {
    field::deadline(cx, "ttl_ms")
}

/// The deadline that `item` has.
pub(super) fn of(item: &Item) -> TypedTime {
    item.expires_at.as_deref().and_then(unix_ms).map_or(TypedTime::Never, TypedTime::At)
}

pub(super) fn with_parameter(target: &str, time: Option<TypedTime>) -> String {
    let (name, value) = match time {
        None => return target.to_owned(),
        Some(TypedTime::Never) => ("ttl_ms", "none".to_owned()),
        Some(TypedTime::After(ms)) => ("ttl_ms", ms.to_string()),
        Some(TypedTime::At(at_ms)) => ("expires_at_ms", at_ms.to_string()),
    };
    with_query(target, &[(name, &value)])
}

pub(super) fn with_option(command: ShellCommand, time: Option<TypedTime>) -> ShellCommand {
    match time.map(TypedTime::left_ms) {
        None => command,
        Some(None) => command.option("--ttl", "none"),
        Some(Some(ms)) => command.option("--ttl", format!("{ms}ms")),
    }
}
