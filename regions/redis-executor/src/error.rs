//! The first word of an error tells a client whether its command was applied, and whether to retry.

use tombolo_actors::RequestError;
use tombolo_keyspace::Abort;
use tombolo_replication::request::{ErrorCode, RequestOutcome};
use tombolo_resp::Reply;

/// Returns the reply to a command that has failed.
pub fn error_reply(error: impl Into<RequestError>) -> Reply {
    let failure = error.into().failure();
    let prefix = match failure.code {
        _ if failure.outcome != RequestOutcome::NotApplied => "UNCONFIRMED",
        ErrorCode::StorageFull => "OOM",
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
