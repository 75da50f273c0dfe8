//! The first word of an error tells a client whether its command was applied, and whether to retry.

use tombolo_actors::RequestError;
use tombolo_api::mount::Refusal;
use tombolo_replication::request::{ErrorCode, RequestOutcome};
use tombolo_resp::Reply;

pub(crate) fn failed(error: &RequestError) -> Reply {
    let failure = error.failure();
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

/// Words a refusal that came before the command.
pub(crate) fn refused(refusal: &Refusal) -> Reply {
    let prefix = match refusal.status.as_u16() {
        401 => "WRONGPASS",
        403 => "NOPERM",
        507 => "OOM",
        429 | 500.. => "TRYAGAIN",
        _ => "ERR",
    };
    Reply::error(format!("{prefix} {refusal}"))
}

/// Words the `error` that stopped a command after its first write.
pub(crate) fn halfway(error: &Reply) -> Reply {
    let line: &str = if let Reply::Error(line) = error { line } else { "" };
    let cause = line.split_once(' ').map_or(line, |(_, cause)| cause);
    Reply::error(format!("UNCONFIRMED the command stopped halfway: {cause}"))
}

pub(crate) fn syntax() -> Reply {
    Reply::error("ERR syntax error")
}

pub(crate) fn integer(text: &[u8]) -> Result<i64, Reply> {
    tombolo_resp::parse_integer(text)
        .ok_or_else(|| Reply::error("ERR value is not an integer or out of range"))
}

/// Returns the start of a client's word.
pub(crate) fn excerpt(word: &[u8]) -> String {
    String::from_utf8_lossy(&word[..word.len().min(128)]).into_owned()
}
