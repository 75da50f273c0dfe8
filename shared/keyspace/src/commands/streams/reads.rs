//! `XREAD` and `XREADGROUP` read several streams.
//!
//! A poll that finds no new entry writes nothing. A thousand idle consumers that poll ten times a second would
//! otherwise make 864 million changes a day.

use core::ops::Range;

use core::iter::zip;

use tombolo_datatypes::redis::stream::{GroupPosition, PendingEntry, StreamId, StreamSection};
use tombolo_resp::{Bytes, Reply, parse_integer};

use super::groups::{GROUPS, notify_new_consumer};
use super::open_stream::OpenStream;
use super::progress::StreamExtent;
use super::{ids, no_key_or_group, require_home, shown};
use crate::arguments::{
    ListEnd, Request, all_arguments, command_name, integer, is, magnitude, unlimited_if_zero, word,
};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Awaited, Blocking, Transaction};

/// The new entries that a group gets without `COUNT`. All of a long backlog would fit no write.
const STREAM_DELIVERY_ENTRIES_MAX: usize = 10_000;

/// Their size, before the last one.
const STREAM_DELIVERY_BYTES_MAX: usize = 1 << 20;

/// A consumer that finds its history empty is recorded as seen once in this time.
const SEEN_EVERY_MS: u64 = 10_000;

const OPTIONS: &[&str] = &["block", "count", "group", "noack", "streams"];
const UNBALANCED: &str =
    "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.";
const LAST_IN_GROUP: &str = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the \
    history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just \
    return an empty result set.";
const NEW_WITHOUT_GROUP: &str = "ERR The > ID can be specified only when calling XREADGROUP using the GROUP \
    <group> <consumer> option.";

#[derive(Default)]
pub(super) struct StreamRead<'a> {
    reader: Option<GroupReader<'a>>,
    /// Zero means no limit, here and in `block_ms`.
    count: usize,
    block_ms: Option<u64>,
    skips_pending: bool,
    keys: &'a [Bytes],
    ids: &'a [Bytes],
}

#[derive(Clone, Copy)]
struct GroupReader<'a> {
    group: &'a Bytes,
    consumer: &'a Bytes,
}

/// Returns the two halves of the words after `STREAMS`. A group or a consumer may have that name too.
pub(crate) fn keys_and_ids(mut arguments: &[Bytes]) -> Option<(&[Bytes], &[Bytes])> {
    loop {
        let values = match word(arguments.split_off_first()?, OPTIONS)? {
            "streams" => return Some(arguments.split_at(arguments.len() / 2)),
            "noack" => 0,
            "group" => 2,
            _ => 1,
        };
        arguments = arguments.get(values..)?;
    }
}

pub(super) fn read(tx: &mut Transaction, request: &Request) -> Outcome {
    let read = StreamRead::parse(request)?;
    if read.block_ms.is_some() && tx.is_in_script() {
        let name = shown(command_name(request));
        return Err(
            format!("ERR {name} command is not allowed with BLOCK option from scripts").into()
        );
    }
    if read.reader.is_some() {
        require_home(tx, GROUPS)?;
    }
    for (key, id) in zip(read.keys, read.ids) {
        let stream = OpenStream::open(tx, key)?;
        if let Some(reader) = read.reader {
            stream.key.budget.visit(reader.group)?;
            stream.key.budget.visit(reader.consumer)?;
            reader.position(&stream, key)?;
        }
        read.start(id)?;
    }
    let mut replies = Vec::new();
    let mut reply_bytes = 0;
    for (key, id) in zip(read.keys, read.ids) {
        let mut stream = OpenStream::open(tx, key)?;
        stream.reply_bytes = reply_bytes;
        let after = read.start(id)?;
        let entries = match (read.reader, after) {
            (None, None) => continue,
            (None, Some(after)) => {
                let ranks = stream.key.draft.after(&StreamSection::ENTRIES, after);
                stream.entry_replies(ranks, ListEnd::Front, unlimited_if_zero(read.count))?
            }
            (Some(reader), None) => read.deliver(&mut stream, key, reader)?,
            (Some(reader), Some(after)) => read.deliver_again(&mut stream, reader, after)?,
        };
        reply_bytes = stream.reply_bytes;
        let is_history = read.reader.is_some() && after.is_some();
        if entries.is_empty() && !is_history {
            continue;
        }
        if let Some(GroupReader { group, consumer }) = read.reader {
            let recent_ms = stream.key.now_ms.saturating_sub(SEEN_EVERY_MS);
            let is_due = !entries.is_empty() || stream.seen_ms(group, consumer) < Some(recent_ms);
            if is_due && stream.see(group, consumer)? {
                notify_new_consumer(tx, key)?;
            }
        }
        replies.extend([Reply::Bulk(key.clone()), Reply::Array(entries)]);
    }
    Ok(if replies.is_empty() { Reply::NullArray } else { Reply::Keyed(replies) })
}

impl<'a> StreamRead<'a> {
    fn parse(request: &'a Request) -> Outcome<Self> {
        let has_group = is(command_name(request), "xreadgroup");
        let mut read = Self::default();
        let mut rest = all_arguments(request);
        while read.keys.is_empty() {
            let option = word(rest.split_off_first().ok_or(SYNTAX)?, OPTIONS).ok_or(SYNTAX)?;
            match (option, rest) {
                ("block", [timeout, after @ ..]) => {
                    let ms = parse_integer(timeout)
                        .ok_or("ERR timeout is not an integer or out of range")?;
                    ensure(ms >= 0, "ERR timeout is negative")?;
                    read.block_ms = Some(ms.cast_unsigned());
                    rest = after;
                }
                ("count", [count, after @ ..]) => {
                    read.count = magnitude(integer(count)?.max(0));
                    rest = after;
                }
                ("group", [_, _, ..]) | ("noack", _) if !has_group => {
                    let option = option.to_ascii_uppercase();
                    let rule = "is only supported by XREADGROUP. You called XREAD instead.";
                    return Err(format!("ERR The {option} option {rule}").into());
                }
                ("group", [group, consumer, after @ ..]) => {
                    read.reader = Some(GroupReader { group, consumer });
                    rest = after;
                }
                ("noack", _) => read.skips_pending = true,
                ("streams", [_, ..]) => {
                    ensure(rest.len().is_multiple_of(2), UNBALANCED)?;
                    (read.keys, read.ids) = rest.split_at(rest.len() / 2);
                }
                _ => return Err(SYNTAX.into()),
            }
        }
        ensure(read.reader.is_some() == has_group, "ERR Missing GROUP option for XREADGROUP")?;
        Ok(read)
    }

    /// Fails unless the request is valid and has `BLOCK`.
    pub(super) fn wait(request: &Request) -> Outcome<Blocking> {
        let read = StreamRead::parse(request)?;
        let block_ms = read.block_ms.ok_or(SYNTAX)?;
        let mut keys = Vec::new();
        for (key, id) in zip(read.keys, read.ids) {
            let awaited = match (read.reader, read.start(id)?) {
                (Some(reader), _) => Awaited::Delivery { group: reader.group.clone() },
                (None, Some(after)) => Awaited::EntryAfter(after),
                (None, None) => Awaited::NextEntry,
            };
            keys.push((key.clone(), awaited));
        }
        Ok(Blocking { keys, timeout_ms: (block_ms > 0).then_some(block_ms) })
    }

    /// Returns the id after which it reads, or `None` for new entries.
    fn start(&self, argument: &[u8]) -> Outcome<Option<StreamId>> {
        match (argument, self.reader) {
            (b"$", None) | (b">", Some(_)) => Ok(None),
            (b"$", Some(_)) => Err(LAST_IN_GROUP.into()),
            (b">", None) => Err(NEW_WITHOUT_GROUP.into()),
            _ => ids::exact(argument).map(Some),
        }
    }

    /// Gives a consumer the entries after its group's position.
    fn deliver(
        &self,
        stream: &mut OpenStream,
        key: &[u8],
        reader: GroupReader,
    ) -> Outcome<Vec<Reply>> {
        let mut position = reader.position(stream, key)?;
        let ranks = stream.key.draft.after(&StreamSection::ENTRIES, position.last);
        if ranks.is_empty() {
            return Ok(Vec::new());
        }
        let count = if self.count == 0 { default_count(stream, ranks.clone()) } else { self.count };
        let replies = stream.entry_replies(ranks.clone(), ListEnd::Front, count)?;
        let extent = StreamExtent::of(stream);
        let consumer = reader.consumer.clone();
        let pending = PendingEntry { delivered_ms: stream.key.now_ms, deliveries: 1, consumer };
        for id in stream.ids(ranks, count)? {
            position = extent.advance(position, id);
            if !self.skips_pending {
                stream.assign(reader.group, id, &pending)?;
            }
        }
        stream.set_group(reader.group, position)?;
        Ok(replies)
    }

    /// Gives a consumer its own pending entries.
    fn deliver_again(
        &self,
        stream: &mut OpenStream,
        GroupReader { group, consumer }: GroupReader,
        mut after: StreamId,
    ) -> Outcome<Vec<Reply>> {
        let owned = StreamSection::owned(group, consumer);
        let mut replies = Vec::new();
        while replies.len() < unlimited_if_zero(self.count) {
            let ranks = stream.key.draft.after(&owned, after);
            let Some(id) = stream.id_at(ranks, ListEnd::Front) else { break };
            after = id;
            let Some(mut pending) = stream.confirm_owner(group, consumer, id)? else { continue };
            let fields = stream.fields(id);
            if fields.is_some() {
                pending.delivered_ms = stream.key.now_ms;
                pending.deliveries = pending.deliveries.saturating_add(1);
                stream.assign(group, id, &pending)?;
            }
            replies.push(stream.entry_reply(id, fields.as_deref())?);
        }
        Ok(replies)
    }
}

/// Returns how many of the entries with these ranks a group gets without `COUNT`.
fn default_count(stream: &mut OpenStream, ranks: Range<usize>) -> usize {
    let mut bytes = 0;
    let entries = stream.key.draft.range(ranks).take_while(|entry| {
        let has_room = bytes < STREAM_DELIVERY_BYTES_MAX;
        bytes += entry.value.len();
        has_room
    });
    entries.take(STREAM_DELIVERY_ENTRIES_MAX).count()
}

impl GroupReader<'_> {
    fn position(self, stream: &OpenStream, key: &[u8]) -> Outcome<GroupPosition> {
        let missing = || no_key_or_group(key, self.group) + " in XREADGROUP with GROUP option";
        Ok(stream.key.group(self.group).ok_or_else(missing)?)
    }
}
