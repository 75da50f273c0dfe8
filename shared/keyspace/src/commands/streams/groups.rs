//! `XGROUP` creates and removes groups and consumers. A removal merges, so it needs no home.

use tombolo_datatypes::redis::stream::{GroupPosition, StreamSection};
use tombolo_resp::Reply;

use super::open_stream::OpenStream;
use super::{Subcommand, help, ids, no_group, require_home, subcommand, subcommand_syntax};
use crate::arguments::{Request, arguments, arguments_and_rest, integer, is};
use crate::fault::{Outcome, ensure};
use crate::{EventClass, Transaction};

pub(super) const GROUPS: &str = "consumer groups";

const NO_STREAM: &str = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want \
    to use the MKSTREAM option to create an empty stream automatically.";

const SUBCOMMANDS: &[Subcommand] = &[
    ("create", -5, " <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]"),
    ("createconsumer", 5, " <key> <group> <consumer>"),
    ("delconsumer", 5, " <key> <group> <consumer>"),
    ("destroy", 4, " <key> <group>"),
    ("setid", -5, " <key> <group> <id|$> [ENTRIESREAD <count>]"),
    ("help", 2, ""),
];

#[derive(Default)]
struct GroupOptions {
    makes_stream: bool,
    read: Option<u64>,
}

impl GroupOptions {
    fn parse(request: &Request) -> Outcome<Self> {
        let ([subcommand, _key, _group, _id], mut rest) = arguments_and_rest(request)?;
        let mut options = Self::default();
        while let Some(option) = rest.split_off_first() {
            if is(option, "mkstream") && is(subcommand, "create") {
                options.makes_stream = true;
            } else if is(option, "entriesread")
                && let Some(count) = rest.split_off_first()
            {
                let count = integer(count)?;
                ensure(count >= -1, "ERR value for ENTRIESREAD must be positive or -1")?;
                options.read = u64::try_from(count).ok();
            } else {
                return Err(subcommand_syntax(request));
            }
        }
        Ok(options)
    }
}

pub(super) fn xgroup(tx: &mut Transaction, request: &Request) -> Outcome {
    match subcommand(request, SUBCOMMANDS)? {
        "create" => create(tx, request),
        "createconsumer" => create_consumer(tx, request),
        "delconsumer" => delete_consumer(tx, request),
        "destroy" => destroy(tx, request),
        "setid" => set_id(tx, request),
        _ => Ok(help("XGROUP", SUBCOMMANDS)),
    }
}

pub(super) fn notify_new_consumer(tx: &mut Transaction, key: &[u8]) -> Outcome<()> {
    tx.notify(EventClass::Stream, "xgroup-createconsumer", key)
}

fn create(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([_, key, group, id], _) = arguments_and_rest(request)?;
    let GroupOptions { makes_stream, read } = GroupOptions::parse(request)?;
    require_home(tx, GROUPS)?;
    let mut stream = OpenStream::open(tx, key)?;
    ensure(stream.exists() || makes_stream, NO_STREAM)?;
    let last = if is(id, "$") { stream.totals().last } else { ids::exact(id)? };
    ensure(stream.key.group(group).is_none(), "BUSYGROUP Consumer Group name already exists")?;
    if !stream.exists() {
        stream.update_totals(|_| {})?;
    }
    stream.set_group(group, GroupPosition { last, read })?;
    // Stranded writes may have outlasted an earlier group of this name.
    remove_members(&mut stream, group)?;
    tx.notify(EventClass::Stream, "xgroup-create", key)?;
    Ok(Reply::OK)
}

fn set_id(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([_, key, group, id], _) = arguments_and_rest(request)?;
    let read = GroupOptions::parse(request)?.read;
    require_home(tx, GROUPS)?;
    let mut stream = open_group(tx, key, group)?;
    let last = if is(id, "$") { stream.totals().last } else { ids::bound(id, 0)? };
    stream.set_group(group, GroupPosition { last, read })?;
    tx.notify(EventClass::Stream, "xgroup-setid", key)?;
    Ok(Reply::OK)
}

fn destroy(tx: &mut Transaction, request: &Request) -> Outcome {
    let [_, key, group] = arguments(request)?;
    let mut stream = OpenStream::open(tx, key)?;
    ensure(stream.exists(), NO_STREAM)?;
    if !stream.key.remove(&StreamSection::GROUPS.with_label(group))? {
        return Ok(Reply::Integer(0));
    }
    remove_members(&mut stream, group)?;
    tx.notify(EventClass::Stream, "xgroup-destroy", key)?;
    Ok(Reply::Integer(1))
}

fn create_consumer(tx: &mut Transaction, request: &Request) -> Outcome {
    let [_, key, group, consumer] = arguments(request)?;
    require_home(tx, GROUPS)?;
    let mut stream = open_group(tx, key, group)?;
    if stream.seen_ms(group, consumer).is_some() {
        return Ok(Reply::Integer(0));
    }
    stream.see(group, consumer)?;
    notify_new_consumer(tx, key)?;
    Ok(Reply::Integer(1))
}

fn delete_consumer(tx: &mut Transaction, request: &Request) -> Outcome {
    let [_, key, group, consumer] = arguments(request)?;
    let mut stream = open_group(tx, key, group)?;
    if !stream.key.remove(&StreamSection::consumers(group).with_label(consumer))? {
        return Ok(Reply::Integer(0));
    }
    let owned = stream.ranks(&StreamSection::owned(group, consumer));
    let mut dropped = 0;
    for id in stream.ids(owned, usize::MAX)? {
        if stream.confirm_owner(group, consumer, id)?.is_some() {
            dropped += i64::from(stream.acknowledge(group, id)?);
        }
    }
    tx.notify(EventClass::Stream, "xgroup-delconsumer", key)?;
    Ok(Reply::Integer(dropped))
}

fn open_group<'a>(tx: &'a mut Transaction, key: &[u8], group: &[u8]) -> Outcome<OpenStream<'a>> {
    let stream = OpenStream::open(tx, key)?;
    ensure(stream.exists(), NO_STREAM)?;
    stream.key.group(group).ok_or_else(|| no_group(key, group))?;
    Ok(stream)
}

fn remove_members(stream: &mut OpenStream, group: &[u8]) -> Outcome<()> {
    let members = stream.ranks(&StreamSection::members(group));
    stream.remove(members)
}
