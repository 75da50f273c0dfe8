//! These commands work on keys of any kind.

use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_resp::Reply;

use super::scans;
use crate::arguments::Request;
use crate::command::Group;
use crate::fault::{NO_KEY, Outcome, ensure};
use crate::{Command, Transaction};

const GROUP: Group = Group("Keys");
const COPIES: &str = "It copies the value, so its time grows with the size.";

pub(super) const COMMANDS: &[Command] = &[
    GROUP.read("dbsize", 1, scans::size).no_keys().differs("It visits every key."),
    GROUP.write("del", -2, |tx, it| count(tx, it, Draft::delete)).keys(1, -1, 1),
    GROUP.read("exists", -2, exists).keys(1, -1, 1),
    GROUP
        .write("flushdb", -1, scans::flush)
        .no_keys()
        .differs("It deletes every key before it replies, even with `ASYNC`."),
    GROUP.read("keys", 2, scans::keys).no_keys(),
    GROUP
        .read("randomkey", 1, scans::random_key)
        .no_keys()
        .differs("It picks among the first 1,000 keys."),
    GROUP.write("rename", 3, rename).keys(1, 2, 1).differs(COPIES),
    GROUP.write("renamenx", 3, rename_new).keys(1, 2, 1).differs(COPIES),
    GROUP
        .read("scan", -2, scans::page_of_keys)
        .no_keys()
        .differs("Only the server that returned a cursor knows it, and it forgets old ones."),
    GROUP.read("touch", -2, exists).keys(1, -1, 1),
    GROUP.read("type", 2, |tx, it| {
        Ok(Reply::Status(tx.any(&it[1])?.kind().map_or("none", Kind::name).into()))
    }),
    GROUP.write("unlink", -2, |tx, it| count(tx, it, Draft::delete)).keys(1, -1, 1),
];

fn count(tx: &mut Transaction, request: &Request, counts: fn(&mut Draft) -> bool) -> Outcome {
    let mut count = 0;
    for key in &request[1..] {
        count += i64::from(counts(tx.any(key)?.draft));
    }
    Ok(Reply::Integer(count))
}

fn exists(tx: &mut Transaction, request: &Request) -> Outcome {
    count(tx, request, |draft| !draft.is_empty())
}

fn rename(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut source = tx.any(&request[1])?;
    let target = &request[2];
    let kind = source.kind().ok_or(NO_KEY)?;
    let deadline = source.deadline();
    if request[1] == *target {
        return Ok(Reply::OK);
    } else if let Some(value) = source.string() {
        tx.any(target)?.set(value, deadline)?;
    } else {
        let elements = source.all()?;
        tx.replace(target, kind, elements)?;
        tx.any(target)?.expire(deadline);
    }
    tx.any(&request[1])?.draft.delete();
    Ok(Reply::OK)
}

fn rename_new(tx: &mut Transaction, request: &Request) -> Outcome {
    ensure(!tx.any(&request[1])?.is_empty(), NO_KEY)?;
    let is_new = tx.any(&request[2])?.is_empty();
    if is_new {
        rename(tx, request)?;
    }
    Ok(Reply::Integer(is_new.into()))
}
