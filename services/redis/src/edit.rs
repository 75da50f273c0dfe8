//! An operator changes one field of a hash in the console, while applications write its other fields.
//!
//! One script compares that field with what the operator saw, and writes it. It runs as any client's does: under
//! the principal's grants, at the database's home, and with keyspace notifications.

use core::cell::Cell;
use std::sync::Arc;

use tombolo_api::mount::RedisEdit;
use tombolo_causality::VersionVector;
use tombolo_redis_executor::channel::ChannelMessage;
use tombolo_redis_executor::{Combiner, Frontend, Invocation, RedisClient, Unit};
use tombolo_replication::access::Principal;
use tombolo_replication::request::{ErrorCode, Failure};
use tombolo_resp::Reply;

use crate::ServerState;

const SCRIPT: &[u8] = include_bytes!("edit.lua");

/// Keeps the code of a failure, which a reply of Redis lacks.
struct EditFrontend<'a>(&'a Cell<Option<ErrorCode>>);

impl Frontend for EditFrontend<'_> {
    async fn define_table(&self, name: &str) -> Result<(), Reply> {
        self.0.set(Some(ErrorCode::NoSuchTable));
        Err(Reply::error(format!("ERR table {name:?} was dropped")))
    }

    /// The script publishes nothing.
    async fn publish(&self, _: &VersionVector, _: Vec<ChannelMessage>) {}

    fn record_failure(&self, code: ErrorCode, _: usize) {
        self.0.set(Some(code));
    }
}

/// Returns the command that makes `edit`, or `None` if the type has no such action.
pub(crate) fn command(key: &[u8], edit: &RedisEdit) -> Option<Invocation> {
    let RedisEdit { action, r#type, name, value, expected, expires_at_ms } = edit;
    match (action.as_str(), r#type.as_str()) {
        ("create" | "add" | "set" | "remove", "hash" | "list" | "set" | "zset")
        | ("prepend", "list")
        | ("expire", _) => {}
        _ => return None,
    }
    // A deadline that Redis refuses would stop the script after its write.
    let deadline = expires_at_ms.map(|ms| i64::try_from(ms).unwrap_or(i64::MAX).to_string());
    let deadline = deadline.unwrap_or_default();
    let arguments = [action, r#type, name, value, expected, &deadline].map(String::as_bytes);
    let request = [b"eval", SCRIPT, b"1", key].into_iter().chain(arguments);
    Invocation::parse(request.map(Into::into).collect())
}

/// Runs the result of [`command`].
pub(crate) async fn run(
    server: Arc<ServerState>,
    principal: Option<Arc<Principal>>,
    database: usize,
    command: Option<Invocation>,
) -> Result<(), Failure> {
    let Some(command) = command else {
        let detail = "expected the action create, add, set or remove on a hash, list, set or zset; \
                      prepend on a list; or expire";
        return Err(Failure::new(ErrorCode::BadPatch, detail.to_owned()));
    };
    let code = Cell::new(None);
    let executor = Arc::clone(&server.executor);
    let mut client = RedisClient::new(executor, Combiner::default(), EditFrontend(&code));
    client.context.principal = principal;
    match client.execute_one(database, Unit::One(command)).await {
        Reply::Bulk(difference) => {
            let detail = String::from_utf8_lossy(&difference).into_owned();
            Err(Failure::new(ErrorCode::VersionMismatch, detail))
        }
        Reply::Error(line) => Err(failure(&line, code.get())),
        _ => Ok(()),
    }
}

fn failure(line: &str, recorded: Option<ErrorCode>) -> Failure {
    let (kind, detail) = line.split_once(' ').unwrap_or(("", line));
    let code = match kind {
        "UNCONFIRMED" => ErrorCode::ForwardUnanswered,
        "NOPERM" => ErrorCode::Forbidden,
        "OOM" if detail.starts_with("the quota") => ErrorCode::QuotaExceeded,
        "OOM" if detail.starts_with("command not allowed") => ErrorCode::TableFull,
        "OOM" => ErrorCode::StorageFull,
        "TRYAGAIN" => ErrorCode::Overloaded,
        _ => ErrorCode::WrongValue,
    };
    // The place in the script means nothing to the caller.
    let detail = detail.rsplit_once(" script: ").map_or(detail, |(cause, _)| cause);
    Failure::new(recorded.unwrap_or(code), detail.to_owned())
}
