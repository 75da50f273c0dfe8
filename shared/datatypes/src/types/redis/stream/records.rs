//! These are the values of a stream's elements. They are text, so that people can read an export or a conflict.

use super::StreamId;
use crate::redis::Bytes;

/// The facts that outlast a stream's entries. Each region writes only its own, so they cause no conflict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamTotals {
    /// The greatest id that was added.
    pub last: StreamId,
    /// The number of entries that were added.
    pub added: u64,
    /// The greatest id that `XDEL` has removed.
    pub deleted: StreamId,
}

/// The progress of a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupPosition {
    /// The last id that was delivered.
    pub last: StreamId,
    /// The number of entries that were added to the stream up to `last`, if it is known.
    pub read: Option<u64>,
}

/// An entry that is delivered and not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingEntry {
    /// The time of its last delivery, in ms since 1970.
    pub delivered_ms: u64,
    /// The number of its deliveries.
    pub deliveries: u64,
    /// Its owner.
    pub consumer: Bytes,
}

impl StreamTotals {
    /// Returns the element's value.
    pub fn to_bytes(self) -> Bytes {
        format!("{} {} {}", self.last, self.added, self.deleted).as_bytes().into()
    }

    /// The inverse of [`Self::to_bytes`].
    pub fn parse(mut value: &[u8]) -> Option<Self> {
        let last = StreamId::parse(take_until(b' ', &mut value)?)?;
        let added = parse_number(take_until(b' ', &mut value)?)?;
        Some(Self { last, added, deleted: StreamId::parse(value)? })
    }
}

impl GroupPosition {
    /// Returns the element's value.
    pub fn to_bytes(self) -> Bytes {
        let read = self.read.map_or_else(|| "?".to_owned(), |read| read.to_string());
        format!("{} {read}", self.last).as_bytes().into()
    }

    /// The inverse of [`Self::to_bytes`].
    pub fn parse(mut value: &[u8]) -> Option<Self> {
        let last = StreamId::parse(take_until(b' ', &mut value)?)?;
        let read = if value == b"?" { None } else { Some(parse_number(value)?) };
        Some(Self { last, read })
    }
}

impl PendingEntry {
    /// Returns the element's value.
    pub fn to_bytes(&self) -> Bytes {
        let numbers = format!("{} {} ", self.delivered_ms, self.deliveries);
        [numbers.as_bytes(), &self.consumer].concat().into()
    }

    /// The inverse of [`Self::to_bytes`].
    pub fn parse(mut value: &[u8]) -> Option<Self> {
        let delivered_ms = parse_number(take_until(b' ', &mut value)?)?;
        let deliveries = parse_number(take_until(b' ', &mut value)?)?;
        Some(Self { delivered_ms, deliveries, consumer: value.into() })
    }

    /// Returns the time since its last delivery.
    pub fn idle_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.delivered_ms)
    }
}

/// Joins an entry's fields and values, each after its length: `4:city6:Dublin`.
pub fn pack_fields(strings: &[Bytes]) -> Bytes {
    let mut packed = Vec::new();
    for string in strings {
        packed.extend_from_slice(string.len().to_string().as_bytes());
        packed.push(b':');
        packed.extend_from_slice(string);
    }
    packed.into()
}

/// The inverse of [`pack_fields`]. Returns `None` for the value of any other element.
pub fn unpack_fields(mut packed: &[u8]) -> Option<Vec<&[u8]>> {
    let mut strings = Vec::new();
    while !packed.is_empty() {
        let length = usize::try_from(parse_number(take_until(b':', &mut packed)?)?).ok()?;
        strings.push(packed.split_off(..length)?);
    }
    (!strings.is_empty() && strings.len().is_multiple_of(2)).then_some(strings)
}

/// Reads a decimal number.
pub fn parse_number(text: &[u8]) -> Option<u64> {
    str::from_utf8(text).ok()?.parse().ok()
}

/// Takes the bytes before `end`, and drops that.
fn take_until<'a>(end: u8, rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = rest.iter().position(|byte| *byte == end)?;
    Some(&rest.split_off(..=length)?[..length])
}
