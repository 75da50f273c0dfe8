//! These functions read the groups of a stream, with commands that Redis 5 has.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use tombolo_datatypes::redis::stream::StreamId;
use tombolo_resp::{Bytes, Reply};

use super::connection::{RespConnection, reason};
use super::key::PIECE_ELEMENTS;
use super::miss::Miss;

/// A reader of a group's pending entries. A row has the id, the consumer, the idle time and the number of deliveries.
pub(super) struct PendingRows<'a> {
    name: &'a [u8],
    group: &'a [u8],
    next: Option<StreamId>,
}

impl<'a> PendingRows<'a> {
    pub(super) fn new(name: &'a [u8], group: &'a [u8]) -> Self {
        Self { name, group, next: Some(StreamId::MIN) }
    }

    /// Returns no rows at the end.
    pub(super) fn next_page(
        &mut self,
        server: &mut RespConnection,
    ) -> Result<Vec<Vec<Reply>>, Miss> {
        let Some(first) = self.next.take().map(|id| id.to_string()) else { return Ok(Vec::new()) };
        let count = PIECE_ELEMENTS.to_string();
        let read: [&[u8]; 6] =
            [b"XPENDING", self.name, self.group, first.as_bytes(), b"+", count.as_bytes()];
        let rows = array(server.call(&read)?)?.into_iter().map(array);
        let rows = rows.collect::<Result<Vec<_>, _>>()?;
        // A short page is the last. A busy writer could otherwise keep the reader going for ever.
        let last = rows.last().filter(|_| rows.len() >= PIECE_ELEMENTS);
        self.next = last.and_then(|row| StreamId::parse(&text(row.first()?)?)?.next());
        Ok(rows)
    }
}

/// The pending entries that a digest covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PendingEntries {
    All,
    /// The digest covers only pending entries that the stream still holds. No command can copy the others.
    Held {
        /// The number of entries that may be read at once.
        per_read: usize,
    },
}

/// Returns a hash of the groups' positions, consumers and pending entries, or `None` if there is no group.
///
/// It leaves out idle times, which grow by themselves. It also leaves out the consumer with the empty name: in a copy,
/// that one owns the entries which `XNACK` has released.
pub(super) fn digest_of_groups(
    server: &mut RespConnection,
    name: &[u8],
    covered: PendingEntries,
) -> Result<Option<u64>, Miss> {
    let groups = array(server.call(&[b"XINFO", b"GROUPS", name])?)?;
    let mut hasher = DefaultHasher::new();
    for info in &groups {
        let group = field(info, "name")?;
        (&group, field(info, "last-delivered-id")?).hash(&mut hasher);
        for consumer in array(server.call(&[b"XINFO", b"CONSUMERS", name, &group])?)? {
            let consumer = field(&consumer, "name")?;
            if !consumer.is_empty() {
                consumer.hash(&mut hasher);
            }
        }
        let mut pending = PendingRows::new(name, &group);
        loop {
            let mut rows = pending.next_page(server)?;
            if rows.is_empty() {
                break;
            }
            if let PendingEntries::Held { per_read } = covered {
                rows = held(server, name, &rows, per_read)?;
            }
            for row in rows {
                [0, 1, 3].map(|column| row.get(column).and_then(text)).hash(&mut hasher);
            }
        }
    }
    Ok((!groups.is_empty()).then(|| hasher.finish()))
}

fn held(
    server: &mut RespConnection,
    name: &[u8],
    pending: &[Vec<Reply>],
    per_read: usize,
) -> Result<Vec<Vec<Reply>>, Miss> {
    let mut rows = Vec::new();
    for asked in pending.chunks(per_read) {
        for row in asked {
            let id = row.first().and_then(text).unwrap_or_default();
            server.queue(&[b"XRANGE", name, &id, &id]);
        }
        for row in asked {
            if server.reply()? != Reply::Array(Vec::new()) {
                rows.push(row.clone());
            }
        }
    }
    Ok(rows)
}

pub(super) fn array(reply: Reply) -> Result<Vec<Reply>, String> {
    if let Reply::Array(parts) = reply { Ok(parts) } else { Err(reason(&reply)) }
}

pub(super) fn text(reply: &Reply) -> Option<Bytes> {
    match reply {
        Reply::Bulk(text) => Some(text.clone()),
        Reply::Integer(number) => Some(number.to_string().as_bytes().into()),
        _ => None,
    }
}

/// Returns a field of a reply to `XINFO`.
pub(super) fn field(info: &Reply, name: &str) -> Result<Bytes, String> {
    let Reply::Array(parts) = info else { return Err(reason(info)) };
    let (pairs, _) = parts.as_chunks();
    let found = pairs.iter().find(|[known, _]| *known == Reply::bulk(name));
    found.and_then(|[_, value]| text(value)).ok_or_else(|| format!("XINFO lacks {name}"))
}
