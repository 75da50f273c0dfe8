//! The first word of an error tells a client whether its command was applied, and whether to retry.

use tombolo_keyspace::Abort;
use tombolo_region::{RequestError, SubmitError};
use tombolo_replication::request::{ErrorCode, RequestOutcome};
use tombolo_resp::Reply;

use crate::unit::Unit;

/// The reply of Redis to a write that a full cache refuses.
const TABLE_FULL: &str = "OOM command not allowed when used memory > 'maxmemory'.";

/// Returns true if `reply` refuses a write because its table is full.
pub(crate) fn is_table_full(reply: &Reply) -> bool {
    matches!(reply, Reply::Error(line) if line == TABLE_FULL)
}

/// Returns the reply to a command that has failed.
pub fn error_reply(error: impl Into<RequestError>) -> Reply {
    let error = error.into();
    let failure = error.failure();
    let prefix = match failure.code {
        _ if matches!(error, RequestError::Submit(SubmitError::Empty)) => "LOADING",
        _ if failure.outcome != RequestOutcome::NotApplied => "UNCONFIRMED",
        ErrorCode::TableFull => return Reply::error(TABLE_FULL),
        ErrorCode::StorageFull | ErrorCode::QuotaExceeded => "OOM",
        ErrorCode::Unauthenticated => "NOAUTH",
        ErrorCode::Forbidden => "NOPERM",
        _ if failure.is_retryable => "TRYAGAIN",
        _ => "ERR",
    };
    Reply::error(format!("{prefix} {failure}"))
}

pub(crate) fn abort(error: impl Into<RequestError>) -> Abort {
    Abort::Failed(error_reply(error))
}

/// Tells the client of a unit that was too large how to do the same in parts.
pub(crate) fn with_remedy(error: Reply, unit: &Unit) -> Reply {
    let Reply::Error(line) = &error else { return error };
    let deletes = unit.commands().any(|command| matches!(command.name, "del" | "unlink"));
    let remedy = match unit {
        _ if unit.has_script() => "give each call of the script a part of the work",
        Unit::One(invocation) => match invocation.command.name {
            "rename" | "renamenx" => "renaming copies the key, so move its elements in parts",
            "hgetall" | "hkeys" | "hvals" => "use HSCAN",
            "smembers" => "use SSCAN",
            "get" | "getdel" | "getex" | "getset" => "read the string in parts, with GETRANGE",
            name if name.contains("pop") => "use a smaller count",
            name if name.contains("range") || name == "ltrim" => "use several smaller ranges",
            _ => return error,
        },
        _ if deletes => "outside a transaction, DEL and UNLINK take any number of keys",
        _ => return error,
    };
    Reply::error(format!("{line}; {remedy}"))
}
