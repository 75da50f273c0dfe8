//! `XINFO` describes a stream, its groups or their consumers. Some clients read its fields by position.

use tombolo_datatypes::redis::stream::{GroupPosition, StreamSection};
use tombolo_resp::{Bytes, Reply};

use super::open_stream::OpenStream;
use super::pending::PendingQuery;
use super::progress::StreamExtent;
use super::trimming::BLOCK_ENTRIES;
use super::{Subcommand, help, id_reply, no_group, number_reply, subcommand, subcommand_syntax};
use crate::Transaction;
use crate::arguments::{ListEnd, Request, arguments_and_rest, integer, is, unlimited_if_zero};
use crate::fault::{NO_KEY, Outcome, ensure};

/// The default `COUNT` of `FULL`.
const FULL_ENTRIES: usize = 10;

const SUBCOMMANDS: &[Subcommand] = &[
    ("consumers", 4, " <key> <group>"),
    ("groups", 3, " <key>"),
    ("stream", -3, " <key> [FULL [COUNT <count>]]"),
    ("help", 2, ""),
];

type InfoField = (&'static str, Reply);

pub(super) fn xinfo(tx: &mut Transaction, request: &Request) -> Outcome {
    let subcommand = subcommand(request, SUBCOMMANDS)?;
    if subcommand == "help" {
        return Ok(help("XINFO", SUBCOMMANDS));
    }
    let ([_, key], rest) = arguments_and_rest(request)?;
    let stream = &mut OpenStream::open(tx, key)?;
    ensure(stream.exists(), NO_KEY)?;
    match (subcommand, rest) {
        ("consumers", [group]) => {
            stream.key.group(group).ok_or_else(|| no_group(key, group))?;
            consumers(stream, group)
        }
        ("groups", _) => groups(stream),
        (_, []) => brief(stream),
        (_, [option]) if is(option, "full") => full(stream, FULL_ENTRIES),
        (_, [option, name, count]) if is(option, "full") && is(name, "count") => {
            full(stream, usize::try_from(integer(count)?).map_or(FULL_ENTRIES, unlimited_if_zero))
        }
        _ => Err(subcommand_syntax(request)),
    }
}

fn consumers(stream: &mut OpenStream, group: &[u8]) -> Outcome {
    let mut all = Vec::new();
    for consumer in stream.labels(&StreamSection::consumers(group))? {
        let seen_ms = stream.seen_ms(group, &consumer).unwrap_or(0);
        all.push(map(vec![
            ("name", Reply::Bulk(consumer.clone())),
            ("pending", size(stream, &StreamSection::owned(group, &consumer))),
            ("idle", number_reply(stream.key.now_ms.saturating_sub(seen_ms))),
        ]));
    }
    Ok(Reply::Array(all))
}

fn groups(stream: &mut OpenStream) -> Outcome {
    let extent = StreamExtent::of(stream);
    let mut all = Vec::new();
    for group in stream.labels(&StreamSection::GROUPS)? {
        let Some(position) = stream.key.group(&group) else { continue };
        let mut fields = vec![
            ("name", Reply::Bulk(group.clone())),
            ("consumers", size(stream, &StreamSection::consumers(&group))),
            ("pending", size(stream, &StreamSection::pending(&group))),
        ];
        fields.extend(position_fields(position, &extent));
        all.push(map(fields));
    }
    Ok(Reply::Array(all))
}

fn brief(stream: &mut OpenStream) -> Outcome {
    let mut fields = extent_fields(&StreamExtent::of(stream));
    fields.push(("groups", size(stream, &StreamSection::GROUPS)));
    for (name, end) in [("first-entry", ListEnd::Front), ("last-entry", ListEnd::Back)] {
        let entries = stream.entries();
        fields.push((name, stream.entry_replies(entries, end, 1)?.pop().unwrap_or(Reply::Null)));
    }
    Ok(map(fields))
}

fn full(stream: &mut OpenStream, count: usize) -> Outcome {
    let extent = StreamExtent::of(stream);
    let mut groups = Vec::new();
    for group in stream.labels(&StreamSection::GROUPS)? {
        let Some(position) = stream.key.group(&group) else { continue };
        let pending = PendingQuery::first(count, None).list(stream, &group, |id, entry| {
            let delivered = number_reply(entry.delivered_ms);
            vec![id, Reply::Bulk(entry.consumer), delivered, number_reply(entry.deliveries)]
        })?;
        let mut fields = vec![("name", Reply::Bulk(group.clone()))];
        fields.extend(position_fields(position, &extent));
        fields.extend([
            ("pel-count", size(stream, &StreamSection::pending(&group))),
            ("pending", pending),
            ("consumers", full_consumers(stream, &group, count)?),
        ]);
        groups.push(map(fields));
    }
    let entries = stream.entries();
    let entries = stream.entry_replies(entries, ListEnd::Front, count)?;
    let mut fields = extent_fields(&extent);
    fields.extend([("entries", Reply::Array(entries)), ("groups", Reply::Array(groups))]);
    Ok(map(fields))
}

fn full_consumers(stream: &mut OpenStream, group: &Bytes, count: usize) -> Outcome {
    let mut all = Vec::new();
    for consumer in stream.labels(&StreamSection::consumers(group))? {
        let pending =
            PendingQuery::first(count, Some(&consumer)).list(stream, group, |id, entry| {
                vec![id, number_reply(entry.delivered_ms), number_reply(entry.deliveries)]
            })?;
        all.push(map(vec![
            ("name", Reply::Bulk(consumer.clone())),
            ("seen-time", number_reply(stream.seen_ms(group, &consumer).unwrap_or(0))),
            ("pel-count", size(stream, &StreamSection::owned(group, &consumer))),
            ("pending", pending),
        ]));
    }
    Ok(Reply::Array(all))
}

fn extent_fields(extent: &StreamExtent) -> Vec<InfoField> {
    let blocks = extent.length.div_ceil(BLOCK_ENTRIES as u64);
    vec![
        ("length", number_reply(extent.length)),
        ("radix-tree-keys", number_reply(blocks)),
        ("radix-tree-nodes", number_reply(blocks + 1)),
        ("last-generated-id", id_reply(extent.totals.last)),
        ("max-deleted-entry-id", id_reply(extent.totals.deleted)),
        ("entries-added", number_reply(extent.totals.added)),
        ("recorded-first-entry-id", id_reply(extent.first.unwrap_or_default())),
    ]
}

fn position_fields(position: GroupPosition, extent: &StreamExtent) -> [InfoField; 3] {
    [
        ("last-delivered-id", id_reply(position.last)),
        ("entries-read", position.read.map_or(Reply::Null, number_reply)),
        ("lag", extent.lag(position).map_or(Reply::Null, Reply::Integer)),
    ]
}

fn size(stream: &mut OpenStream, section: &StreamSection) -> Reply {
    Reply::count(stream.ranks(section).len())
}

fn map(fields: Vec<InfoField>) -> Reply {
    Reply::Map(fields.into_iter().flat_map(|(name, value)| [Reply::bulk(name), value]).collect())
}
