//! Elements sort by the bytes of their names, but `9-0` precedes `10-0`, and a group's name may hold any bytes.
//!
//! So a number follows a letter that counts its digits: `a9-a0`, `b10-a0`. A *label*, which names a group, a consumer
//! or a region, escapes its low bytes as `!20` and its high ones as `~ff`. Both keep their order, and have no space.

use std::borrow::Cow;

use super::{GroupPosition, PendingEntry, StreamId, StreamTotals, parse_number, unpack_fields};
use crate::redis::Bytes;

/// The elements of a stream whose names have one prefix.
#[derive(Clone, Debug)]
pub struct StreamSection(Cow<'static, [u8]>);

impl StreamSection {
    /// The entries, by id.
    pub const ENTRIES: Self = Self(Cow::Borrowed(b"e "));

    /// The groups, by label.
    pub const GROUPS: Self = Self(Cow::Borrowed(b"g "));

    /// The totals, by the label of their region.
    pub const TOTALS: Self = Self(Cow::Borrowed(b"t "));

    /// All elements that belong to a group, apart from its position.
    pub fn members(group: &[u8]) -> Self {
        Self::of(&[b"m", group])
    }

    /// A group's consumers, by label.
    pub fn consumers(group: &[u8]) -> Self {
        Self::of(&[b"m", group, b"c"])
    }

    /// The pending entries of one consumer, by id.
    pub fn owned(group: &[u8], consumer: &[u8]) -> Self {
        Self::of(&[b"m", group, b"o", consumer])
    }

    /// A group's pending entries, by id.
    pub fn pending(group: &[u8]) -> Self {
        Self::of(&[b"m", group, b"p"])
    }

    fn of(labels: &[&[u8]]) -> Self {
        let mut prefix = Vec::new();
        for label in labels {
            prefix.extend(escape(label));
            prefix.push(b' ');
        }
        Self(prefix.into())
    }

    /// Returns the name of the element for `id`.
    pub fn with_id(&self, id: StreamId) -> Bytes {
        [&self.0, sortable(id).as_bytes()].concat().into()
    }

    /// Returns the name of the element for `label`.
    pub fn with_label(&self, label: &[u8]) -> Bytes {
        [&*self.0, &escape(label)].concat().into()
    }

    /// True if the element `name` is in this section.
    pub fn contains(&self, name: &[u8]) -> bool {
        name.starts_with(&self.0)
    }

    pub(super) fn follows(&self, name: &[u8]) -> bool {
        *name < *self.0
    }

    pub(super) fn precedes(&self, name: &[u8]) -> bool {
        !self.follows(name) && !self.contains(name)
    }
}

/// Returns the id with which a name ends, or the least id.
pub fn id_in(name: &[u8]) -> StreamId {
    let mut parts = last_word(name).split(|byte| *byte == b'-');
    let mut number = || parse_number(parts.next()?.get(1..)?);
    StreamId { ms: number().unwrap_or(0), seq: number().unwrap_or(0) }
}

/// Returns the label with which a name ends.
pub fn label_in(name: &[u8]) -> Bytes {
    let mut rest = last_word(name);
    let mut label = Vec::with_capacity(rest.len());
    while let Some(&byte) = rest.split_off_first() {
        let digits = if matches!(byte, b'!' | b'~') { rest.split_off(..2) } else { None };
        let escaped = digits.and_then(|hex| u8::from_str_radix(str::from_utf8(hex).ok()?, 16).ok());
        label.push(escaped.unwrap_or(byte));
    }
    label.into()
}

/// True if a command could have written this element.
pub fn is_stream_element(name: &[u8], value: &[u8]) -> bool {
    let is_id = |word: &[u8]| sortable(id_in(word)).as_bytes() == word;
    let words: Vec<_> = name.splitn(6, |byte| *byte == b' ').collect();
    let fits = match words[..] {
        [b"e", id] => is_id(id) && unpack_fields(value).is_some(),
        [b"g", _] => GroupPosition::parse(value).is_some(),
        [b"m", _, b"c", _] => parse_number(value).is_some(),
        [b"m", _, b"o", _, id] => is_id(id) && value.is_empty(),
        [b"m", _, b"p", id] => is_id(id) && PendingEntry::parse(value).is_some(),
        [b"t", _] => StreamTotals::parse(value).is_some(),
        _ => false,
    };
    fits && words.iter().all(|word| escape(&label_in(word)) == *word)
}

fn last_word(name: &[u8]) -> &[u8] {
    name.rsplit(|byte| *byte == b' ').next().unwrap_or(name)
}

fn sortable(StreamId { ms, seq }: StreamId) -> String {
    const LETTERS: &[u8; 20] = b"abcdefghijklmnopqrst";
    let letter = |number: u64| char::from(LETTERS[number.max(1).ilog10() as usize]);
    format!("{}{ms}-{}{seq}", letter(ms), letter(seq))
}

fn escape(label: &[u8]) -> Vec<u8> {
    let mut escaped = Vec::with_capacity(label.len());
    for &byte in label {
        match byte {
            ..=b'!' => escaped.extend(format!("!{byte:02x}").bytes()),
            b'~'.. => escaped.extend(format!("~{byte:02x}").bytes()),
            _ => escaped.push(byte),
        }
    }
    escaped
}
