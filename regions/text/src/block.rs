//! A block holds consecutive insertions by one client, such as the letters of a word. Yjs calls it a struct.
//!
//! Its content stays the bytes that its author wrote, also when the block is split.

use crate::InvalidUpdate;
use crate::lib0::{Reader, write_bytes, write_integers};
use crate::validate::content::{
    COLLECTED, DELETED, JSON_VALUES, SKIP, STRING, VALUES, read_content, read_elements,
};
use crate::validate::{ContentRules, clock, require, unsupported};

// The flags that share a byte with the kind.
const HAS_LEFT: u8 = 0x80;
const HAS_RIGHT: u8 = 0x40;
const HAS_KEY: u8 = 0x20;

// The byte that tells how a block without neighbours names its parent.
const PARENT_BY_ID: u8 = 0;
const PARENT_IS_ROOT: u8 = 1;

/// Yjs puts this in the place of each half of a surrogate pair that it splits.
const HALF_A_PAIR: &[u8] = "\u{fffd}".as_bytes();
/// The length in UTF-8 of a character that is a surrogate pair in JavaScript.
const PAIR_BYTES: usize = 4;

/// The name of one insertion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id {
    pub(crate) client: u64,
    pub(crate) clock: u64,
}

/// A valid block. It names its neighbours or, if it has none, a root or a parent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Block<'a> {
    pub(crate) id: Id,
    /// The clock after its last insertion.
    pub(crate) end: u64,
    pub(crate) kind: u8,
    pub(crate) left: Option<Id>,
    pub(crate) right: Option<Id>,
    pub(crate) root: Option<&'a str>,
    pub(crate) parent: Option<Id>,
    /// The key in a map, unless the block takes it from a neighbour.
    pub(crate) key: Option<&'a str>,
    has_key: bool,
    /// The encoded content, without a string's length or the number of values.
    pub(crate) content: &'a [u8],
    /// True if half a surrogate pair comes before `content`.
    begins_in_pair: bool,
    /// True if half a surrogate pair comes after `content`.
    ends_in_pair: bool,
}

impl Id {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, InvalidUpdate> {
        Ok(Self { client: reader.integer()?, clock: clock(reader.integer()?)? })
    }

    /// Returns the same client's next insertion.
    pub(crate) fn successor(self) -> Self {
        Self { clock: self.clock + 1, ..self }
    }
}

impl<'a> Block<'a> {
    pub(crate) fn read(
        reader: &mut Reader<'a>,
        id: Id,
        rules: ContentRules,
    ) -> Result<Self, InvalidUpdate> {
        let info = reader.byte()?;
        let kind = info & !(HAS_LEFT | HAS_RIGHT | HAS_KEY);
        let is_item = !matches!(kind, COLLECTED | SKIP);
        require(is_item || info == kind, unsupported("content", info))?;
        let dependency = |reader: &mut Reader<'_>| {
            let other = Id::read(reader)?;
            let is_earlier = other.client != id.client || other.clock < id.clock;
            require(is_earlier, InvalidUpdate::SelfReference)?;
            Ok(Some(other))
        };
        let left = if info & HAS_LEFT == 0 { None } else { dependency(reader)? };
        let right = if info & HAS_RIGHT == 0 { None } else { dependency(reader)? };
        let has_key = info & HAS_KEY != 0;
        let mut block = Self { id, kind, left, right, has_key, ..Self::default() };
        if is_item && left.is_none() && right.is_none() {
            match reader.byte()? {
                PARENT_BY_ID => block.parent = dependency(reader)?,
                PARENT_IS_ROOT => block.root = Some(reader.string()?),
                other => return Err(unsupported("parent", other)),
            }
            if has_key {
                block.key = Some(reader.string()?);
            }
        }
        let (count, content) = read_content(reader, kind, rules)?;
        Ok(Self { end: clock(id.clock + count)?, content, ..block })
    }

    /// Returns the number of its insertions.
    pub(crate) fn count(&self) -> u64 {
        self.end - self.id.clock
    }

    /// Returns the id of its last insertion.
    pub(crate) fn last(&self) -> Id {
        Id { clock: self.end - 1, ..self.id }
    }

    pub(crate) fn has_content(&self) -> bool {
        !matches!(self.kind, COLLECTED | DELETED)
    }

    /// Returns a block in the same place, with other content.
    pub(crate) fn with_content(self, kind: u8, content: &'a [u8]) -> Self {
        Self { kind, content, begins_in_pair: false, ends_in_pair: false, ..self }
    }

    /// Returns the block without content and without a place, as it is within a deleted type.
    pub(crate) fn collected(self) -> Self {
        Self { id: self.id, end: self.end, kind: COLLECTED, ..Self::default() }
    }

    /// Returns true if one block can hold this one and `next`, as it can two keystrokes in a row.
    ///
    /// This needs no order of the document. A block with its client's previous insertion on the left, and the same
    /// neighbour on the right, lands in the same place whether it is joined or not.
    pub(crate) fn is_continued_by(&self, next: &Self) -> bool {
        let follows = next.kind == self.kind && next.id == self.last().successor();
        match self.kind {
            COLLECTED => follows,
            DELETED | STRING | VALUES | JSON_VALUES => {
                follows && next.left == Some(self.last()) && next.right == self.right
            }
            _ => false,
        }
    }

    /// Takes off the insertions before `clock`, and returns them. Either part may be left with none.
    ///
    /// The cost does not grow with the rest.
    pub(crate) fn split_to(&mut self, clock: u64) -> Result<Self, InvalidUpdate> {
        let mut head = Self { end: clock.clamp(self.id.clock, self.end), ..*self };
        self.id.clock = head.end;
        if head.count() == 0 || self.count() == 0 || self.kind == COLLECTED {
            return Ok(head);
        }
        let mut rest = Reader(self.content);
        if self.kind == STRING {
            let units = head.count() - u64::from(head.begins_in_pair);
            (head.content, head.ends_in_pair) = read_units(&mut rest, units)?;
        } else if self.has_content() {
            head.content = read_elements(&mut rest, self.kind, head.count(), ContentRules::Extent)?;
        }
        *self = Self {
            left: Some(head.last()),
            root: None,
            parent: None,
            key: None,
            content: rest.0,
            begins_in_pair: head.ends_in_pair,
            ..*self
        };
        Ok(head)
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        let start = out.len();
        self.write_content(out);
        self.insert_header(out, start);
    }

    pub(crate) fn write_content(&self, out: &mut Vec<u8>) {
        if self.begins_in_pair {
            out.extend_from_slice(HALF_A_PAIR);
        }
        out.extend_from_slice(self.content);
        if self.ends_in_pair {
            out.extend_from_slice(HALF_A_PAIR);
        }
    }

    /// Completes a block whose content is all of `out` from `start` on.
    pub(crate) fn insert_header(&self, out: &mut Vec<u8>, start: usize) {
        let content_bytes = out.len() - start;
        let flag = |is_set: bool, flag: u8| if is_set { flag } else { 0 };
        out.push(
            self.kind
                | flag(self.left.is_some(), HAS_LEFT)
                | flag(self.right.is_some(), HAS_RIGHT)
                | flag(self.has_key, HAS_KEY),
        );
        for neighbour in [self.left, self.right].into_iter().flatten() {
            write_integers(out, &[neighbour.client, neighbour.clock]);
        }
        if let Some(parent) = self.parent {
            write_integers(out, &[PARENT_BY_ID.into(), parent.client, parent.clock]);
        }
        if let Some(root) = self.root {
            out.push(PARENT_IS_ROOT);
            write_bytes(out, root.as_bytes());
        }
        if let Some(key) = self.key {
            write_bytes(out, key.as_bytes());
        }
        match self.kind {
            STRING => write_integers(out, &[content_bytes as u64]),
            COLLECTED | DELETED | VALUES | JSON_VALUES => write_integers(out, &[self.count()]),
            _ => {}
        }
        out[start..].rotate_left(content_bytes);
    }
}

/// Reads this many UTF-16 code units of valid UTF-8. Returns the whole characters, and true if half of one follows.
fn read_units<'a>(
    reader: &mut Reader<'a>,
    mut units: u64,
) -> Result<(&'a [u8], bool), InvalidUpdate> {
    let start = *reader;
    while units > 0 {
        let before = reader.since(start);
        let bytes = reader.peek()?.leading_ones().max(1) as usize;
        reader.take(bytes)?;
        match units.checked_sub(if bytes == PAIR_BYTES { 2 } else { 1 }) {
            Some(left) => units = left,
            None => return Ok((before, true)),
        }
    }
    Ok((reader.since(start), false))
}
