//! A consumer claims the pending entries of one that has stopped. A claim that finds nothing writes nothing.

use tombolo_datatypes::redis::stream::{GroupPosition, PendingEntry, StreamId, StreamSection};
use tombolo_resp::{Bytes, Reply, parse_integer};

use super::groups::{GROUPS, notify_new_consumer};
use super::open_stream::OpenStream;
use super::{id_reply, ids, no_key_or_group, require_home, shown};
use crate::Transaction;
use crate::arguments::{ListEnd, Request, arguments_and_rest, at_least, is, word};
use crate::fault::{Outcome, SYNTAX, ensure};

/// The default `COUNT` of `XAUTOCLAIM`.
const CLAIMS: usize = 100;

/// `XAUTOCLAIM` looks at this many entries for each that it may claim.
const VISITS_PER_CLAIM: usize = 10;

struct EntryClaim<'a> {
    group: &'a Bytes,
    consumer: &'a Bytes,
    idle_ms_min: u64,
    delivered_ms: u64,
    deliveries: Option<u64>,
    is_forced: bool,
    only_ids: bool,
    claimed: Vec<Reply>,
    /// The ids that were pending, though the stream no longer has them.
    dropped: Vec<Reply>,
}

pub(super) fn xclaim(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, group, consumer, idle], rest) = arguments_and_rest(request)?;
    require_home(tx, GROUPS)?;
    let now_ms = tx.now_ms;
    let mut stream = OpenStream::open(tx, key)?;
    let position = stream.key.group(group).ok_or_else(|| no_key_or_group(key, group))?;
    let idle_ms = parse_integer(idle).ok_or("ERR Invalid min-idle-time argument for XCLAIM")?;
    let mut claim = EntryClaim::new(group, consumer, idle_ms, now_ms);
    let ids: Vec<_> = rest.iter().map_while(|id| ids::exact(id).ok()).collect();
    let last = claim.read_options(&rest[ids.len()..], now_ms)?;
    if last > position.last {
        stream.set_group(group, GroupPosition { last, ..position })?;
    }
    for id in ids {
        claim.visit(&mut stream, id)?;
    }
    if !claim.claimed.is_empty() && stream.see(group, consumer)? {
        notify_new_consumer(tx, key)?;
    }
    Ok(Reply::Array(claim.claimed))
}

pub(super) fn xautoclaim(tx: &mut Transaction, request: &Request) -> Outcome {
    const NO_COUNT: &str = "ERR COUNT must be > 0";
    let ([key, group, consumer, idle, first], mut options) = arguments_and_rest(request)?;
    let idle_ms = parse_integer(idle).ok_or("ERR Invalid min-idle-time argument for XAUTOCLAIM")?;
    let mut claim = EntryClaim::new(group, consumer, idle_ms, tx.now_ms);
    let first = ids::start(first)?;
    let mut count = CLAIMS;
    while let Some(option) = options.split_off_first() {
        if is(option, "justid") {
            claim.only_ids = true;
        } else {
            ensure(is(option, "count"), SYNTAX)?;
            count = at_least(1, options.split_off_first().ok_or(SYNTAX)?, NO_COUNT)?;
            ensure(count <= usize::MAX / 32, NO_COUNT)?;
        }
    }
    require_home(tx, GROUPS)?;
    let mut stream = OpenStream::open(tx, key)?;
    stream.key.group(group).ok_or_else(|| no_key_or_group(key, group))?;
    let pending = StreamSection::pending(group);
    let mut ranks = stream.key.draft.between(&pending, first, StreamId::MAX);
    let mut visits_left = count * VISITS_PER_CLAIM;
    let cursor = loop {
        let Some(id) = stream.id_at(ranks, ListEnd::Front) else { break StreamId::MIN };
        if visits_left == 0 || claim.claimed.len() + claim.dropped.len() == count {
            break id;
        }
        visits_left -= 1;
        claim.visit(&mut stream, id)?;
        ranks = stream.key.draft.after(&pending, id);
    };
    if !claim.claimed.is_empty() && stream.see(group, consumer)? {
        notify_new_consumer(tx, key)?;
    }
    Ok(Reply::Array(vec![
        id_reply(cursor),
        Reply::Array(claim.claimed),
        Reply::Array(claim.dropped),
    ]))
}

impl<'a> EntryClaim<'a> {
    fn new(group: &'a Bytes, consumer: &'a Bytes, idle_ms_min: i64, now_ms: u64) -> Self {
        Self {
            group,
            consumer,
            idle_ms_min: idle_ms_min.max(0).cast_unsigned(),
            delivered_ms: now_ms,
            deliveries: None,
            is_forced: false,
            only_ids: false,
            claimed: Vec::new(),
            dropped: Vec::new(),
        }
    }

    /// Reads the options of `XCLAIM`, and returns `LASTID`.
    fn read_options(&mut self, mut options: &[Bytes], now_ms: u64) -> Outcome<StreamId> {
        let mut last = StreamId::MIN;
        while let Some(option) = options.split_off_first() {
            let unknown = || format!("ERR Unrecognized XCLAIM option '{}'", shown(option));
            let known = ["FORCE", "JUSTID", "LASTID", "IDLE", "TIME", "RETRYCOUNT"];
            let name = word(option, &known).ok_or_else(unknown)?;
            let mut value = || options.split_off_first().ok_or_else(unknown);
            // A negative number counts as none.
            let number = |value: &[u8]| match parse_integer(value) {
                Some(number) => Ok(u64::try_from(number).ok()),
                None => Err(format!("ERR Invalid {name} option argument for XCLAIM")),
            };
            match name {
                "FORCE" => self.is_forced = true,
                "JUSTID" => self.only_ids = true,
                "LASTID" => last = ids::exact(value()?)?,
                "IDLE" => {
                    let idle_ms = number(value()?)?.unwrap_or(0);
                    self.delivered_ms = now_ms.checked_sub(idle_ms).unwrap_or(now_ms);
                }
                "TIME" => self.delivered_ms = number(value()?)?.unwrap_or(now_ms).min(now_ms),
                _ => self.deliveries = number(value()?)?,
            }
        }
        Ok(last)
    }

    fn visit(&mut self, stream: &mut OpenStream, id: StreamId) -> Outcome<()> {
        let Some(fields) = stream.fields(id) else {
            if stream.acknowledge(self.group, id)? {
                self.dropped.push(id_reply(id));
            }
            return Ok(());
        };
        let earlier = match stream.pending(self.group, id)? {
            Some(entry) if entry.idle_ms(stream.key.now_ms) >= self.idle_ms_min => entry.deliveries,
            None if self.is_forced => 1,
            _ => return Ok(()),
        };
        let entry = PendingEntry {
            delivered_ms: self.delivered_ms,
            deliveries: self.deliveries.unwrap_or(earlier.saturating_add((!self.only_ids).into())),
            consumer: self.consumer.clone(),
        };
        stream.assign(self.group, id, &entry)?;
        let reply =
            if self.only_ids { id_reply(id) } else { stream.entry_reply(id, Some(&fields))? };
        self.claimed.push(reply);
        Ok(())
    }
}
