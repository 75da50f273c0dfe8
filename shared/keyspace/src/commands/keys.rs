//! These commands work on keys of any kind.

use tombolo_resp::Reply;

use super::{copy, scans};
use crate::arguments::{Request, all_arguments, arguments};
use crate::bitmap::Bitmap;
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{NO_KEY, Outcome, ensure};
use crate::{Command, EventClass, Transaction, usage};

const SECTION: CommandSection = CommandSection("Keys");
const COPIES: &str = "It copies the value, which must fit one write.";
const ACROSS: &str = "The value must fit one write. To another database it copies in two steps, with the events of plain writes, and refuses a stream, a transaction and a script.";
const STEPS: &str = "Alone, it works in steps if its keys do not fit one write.";

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("copy", -3, copy::copy).keys(KeyArguments::FirstTwo).differs(ACROSS),
    SECTION
        .read("dbsize", 1, scans::dbsize)
        .keys(KeyArguments::None)
        .differs("It visits every key."),
    SECTION.write("del", -2, del).keys(KeyArguments::All).differs(STEPS),
    SECTION.read("exists", -2, exists).keys(KeyArguments::All),
    SECTION
        .write("flushdb", -1, scans::flushdb)
        .keys(KeyArguments::None)
        .differs("It deletes every key before it replies, even with `ASYNC`."),
    SECTION.read("keys", 2, scans::keys).keys(KeyArguments::None),
    SECTION
        .read("memory", -2, usage::memory)
        .keys(KeyArguments::Second)
        .differs("It has only `USAGE`, which answers the size that `bytes_max` counts."),
    SECTION
        .read("randomkey", 1, scans::randomkey)
        .keys(KeyArguments::None)
        .differs("It picks among the first 1,000 keys."),
    SECTION.write("rename", 3, rename).keys(KeyArguments::FirstTwo).differs(COPIES),
    SECTION.write("renamenx", 3, renamenx).keys(KeyArguments::FirstTwo).differs(COPIES),
    SECTION
        .read("scan", -2, scans::scan)
        .keys(KeyArguments::None)
        .differs("Only the server that returned a cursor knows it, and it forgets old ones."),
    SECTION.read("touch", -2, usage::touch).keys(KeyArguments::All),
    SECTION.read("type", 2, type_of),
    SECTION.write("unlink", -2, del).keys(KeyArguments::All).differs(STEPS),
];

fn del(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut deleted = 0;
    for key in all_arguments(request) {
        if tx.any(key)?.delete()? {
            tx.notify(EventClass::Generic, "del", key)?;
            deleted += 1;
        }
    }
    Ok(Reply::Integer(deleted))
}

fn exists(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut existing = 0;
    for key in all_arguments(request) {
        if tx.existing(key)?.is_some() {
            existing += 1;
        }
    }
    Ok(Reply::Integer(existing))
}

fn type_of(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    let name = tx.existing(key)?.map_or("none", |key| key.kind.name());
    Ok(Reply::Status(name.into()))
}

/// Gives `new_key` the value and the deadline of `key`.
pub(super) fn copy_value(tx: &mut Transaction, key: &[u8], new_key: &[u8]) -> Outcome<()> {
    let mut source = tx.any(key)?;
    let kind = source.kind().ok_or(NO_KEY)?;
    let deadline = source.deadline();
    if source.has_blocks() {
        Bitmap::read(&mut source)?.write(&mut tx.any(new_key)?, deadline)?;
    } else if let Some(value) = source.string()? {
        tx.any(new_key)?.set(value, deadline)?;
    } else {
        let elements = source.all()?;
        tx.replace(new_key, kind, elements)?;
        tx.any(new_key)?.expire(deadline);
    }
    Ok(())
}

fn rename(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, new_key] = arguments(request)?;
    ensure(!tx.any(key)?.is_empty(), NO_KEY)?;
    if key == new_key {
        return Ok(Reply::OK);
    }
    copy_value(tx, key, new_key)?;
    tx.any(key)?.draft.delete();
    tx.notify_new(new_key)?;
    tx.notify(EventClass::Generic, "rename_from", key)?;
    tx.notify(EventClass::Generic, "rename_to", new_key)?;
    Ok(Reply::OK)
}

fn renamenx(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, new_key] = arguments(request)?;
    ensure(!tx.any(key)?.is_empty(), NO_KEY)?;
    if !tx.any(new_key)?.is_empty() {
        return Ok(Reply::Integer(0));
    }
    rename(tx, request)?;
    Ok(Reply::Integer(1))
}
