//! These commands list and acknowledge the entries that a group has delivered.

use tombolo_datatypes::redis::stream::{PendingEntry, StreamId, StreamSection};
use tombolo_resp::{Bytes, Reply};

use super::open_stream::OpenStream;
use super::{id_reply, ids, no_key_or_group, number_reply};
use crate::Transaction;
use crate::arguments::{ListEnd, Request, arguments_and_rest, integer, is, magnitude};
use crate::fault::{Outcome, SYNTAX, ensure};

/// A selection of pending entries.
pub(super) struct PendingQuery<'a> {
    idle_ms_min: u64,
    first: StreamId,
    last: StreamId,
    count: usize,
    consumer: Option<&'a Bytes>,
}

impl<'a> PendingQuery<'a> {
    pub(super) fn first(count: usize, consumer: Option<&'a Bytes>) -> Self {
        Self { idle_ms_min: 0, first: StreamId::MIN, last: StreamId::MAX, count, consumer }
    }

    fn parse(mut arguments: &'a [Bytes]) -> Outcome<Self> {
        ensure((3..=6).contains(&arguments.len()), SYNTAX)?;
        let mut idle_ms_min = 0;
        if let [option, idle, rest @ ..] = arguments
            && is(option, "idle")
        {
            idle_ms_min = integer(idle)?.max(0).cast_unsigned();
            arguments = rest;
        }
        let [first, last, count, rest @ ..] = arguments else { return Err(SYNTAX.into()) };
        let count = magnitude(integer(count)?.max(0));
        let first = ids::start(first)?;
        Ok(Self { idle_ms_min, first, last: ids::end(last)?, count, consumer: rest.first() })
    }

    /// Replies with one `row` for each selected entry.
    pub(super) fn list(
        &self,
        stream: &mut OpenStream,
        group: &[u8],
        row: impl Fn(Reply, PendingEntry) -> Vec<Reply>,
    ) -> Outcome {
        let section = match self.consumer {
            Some(consumer) => StreamSection::owned(group, consumer),
            None => StreamSection::pending(group),
        };
        let mut ranks = stream.key.draft.between(&section, self.first, self.last);
        let mut rows = Vec::new();
        while rows.len() < self.count
            && let Some(id) = stream.id_at(ranks.clone(), ListEnd::Front)
        {
            ranks.start += 1;
            if let Some(entry) = stream.pending(group, id)?
                && entry.idle_ms(stream.key.now_ms) >= self.idle_ms_min
                && self.consumer.is_none_or(|consumer| *consumer == entry.consumer)
            {
                stream.pay(5, entry.consumer.len())?;
                rows.push(Reply::Array(row(id_reply(id), entry)));
            }
        }
        Ok(Reply::Array(rows))
    }
}

pub(super) fn xack(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, group], ids) = arguments_and_rest(request)?;
    let mut stream = OpenStream::open(tx, key)?;
    let mut acknowledged = 0;
    if stream.key.group(group).is_some() {
        for id in ids::all_exact(ids)? {
            acknowledged += i64::from(stream.acknowledge(group, id)?);
        }
    }
    Ok(Reply::Integer(acknowledged))
}

pub(super) fn xpending(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, group], rest) = arguments_and_rest(request)?;
    let query = if rest.is_empty() { None } else { Some(PendingQuery::parse(rest)?) };
    let now_ms = tx.now_ms;
    let mut stream = OpenStream::open(tx, key)?;
    stream.key.group(group).ok_or_else(|| no_key_or_group(key, group))?;
    let Some(query) = query else { return summary(&mut stream, group) };
    query.list(&mut stream, group, |id, entry| {
        let idle = number_reply(entry.idle_ms(now_ms));
        vec![id, Reply::Bulk(entry.consumer), idle, number_reply(entry.deliveries)]
    })
}

fn summary(stream: &mut OpenStream, group: &[u8]) -> Outcome {
    let pending = stream.ranks(&StreamSection::pending(group));
    let [first, last] = [ListEnd::Front, ListEnd::Back]
        .map(|end| stream.id_at(pending.clone(), end).map_or(Reply::Null, id_reply));
    let mut owners = Vec::new();
    for consumer in stream.labels(&StreamSection::consumers(group))? {
        let owned = stream.ranks(&StreamSection::owned(group, &consumer)).len();
        if owned > 0 {
            owners.push(Reply::Array(vec![Reply::Bulk(consumer), Reply::bulk(owned.to_string())]));
        }
    }
    let owners = if pending.is_empty() { Reply::NullArray } else { Reply::Array(owners) };
    Ok(Reply::Array(vec![Reply::count(pending.len()), first, last, owners]))
}
