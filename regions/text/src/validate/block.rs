//! A block holds consecutive insertions by one client, such as the letters of a word. Yjs calls it a struct.

use super::content::{COLLECTED, SKIP, STRING, VALUES, read_content, read_values};
use super::{InvalidUpdate, clock, end_of, require, unsupported};
use crate::lib0::{Reader, write_bytes, write_integers};

// The flags that share a byte with the kind.
const HAS_LEFT: u8 = 0x80;
const HAS_RIGHT: u8 = 0x40;
const HAS_KEY: u8 = 0x20;

// The byte that tells how a block without neighbours names its parent.
const PARENT_BY_ID: u8 = 0;
const PARENT_IS_ROOT: u8 = 1;

/// The name of one insertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id {
    pub(crate) client: u64,
    pub(crate) clock: u64,
}

/// A valid block. It names its neighbours or, if it has none, a root or a parent.
#[derive(Debug)]
pub(crate) struct Block<'a> {
    pub(crate) id: Id,
    /// The clock after its last insertion.
    pub(crate) end: u64,
    pub(crate) kind: u8,
    pub(crate) left: Option<Id>,
    pub(crate) right: Option<Id>,
    pub(crate) root: Option<&'a str>,
    pub(crate) parent: Option<Id>,
    /// The key in a map.
    pub(crate) key: Option<&'a str>,
    /// The whole encoding.
    pub(crate) bytes: &'a [u8],
    /// The rest of its update, from this block on.
    pub(crate) onward: &'a [u8],
    pub(crate) content: Reader<'a>,
}

impl Id {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, InvalidUpdate> {
        Ok(Self { client: reader.integer()?, clock: clock(reader.integer()?)? })
    }
}

impl<'a> Block<'a> {
    pub(crate) fn read(reader: &mut Reader<'a>, id: Id) -> Result<Self, InvalidUpdate> {
        let start = *reader;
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
        let mut root = None;
        let mut parent = None;
        let mut key = None;
        if is_item && left.is_none() && right.is_none() {
            match reader.byte()? {
                PARENT_BY_ID => parent = dependency(reader)?,
                PARENT_IS_ROOT => root = Some(reader.string()?),
                other => return Err(unsupported("parent", other)),
            }
            if info & HAS_KEY != 0 {
                key = Some(reader.string()?);
            }
        }
        let content = *reader;
        let end = end_of(id.clock, read_content(reader, kind)?)?;
        let bytes = reader.since(start);
        Ok(Self { id, end, kind, left, right, root, parent, key, bytes, onward: start.0, content })
    }

    /// Returns the id of its last insertion.
    pub(crate) fn last(&self) -> Id {
        Id { clock: self.end - 1, ..self.id }
    }

    /// Encodes the part from `clock` on, which must lie strictly inside the block.
    pub(crate) fn tail(&self, clock: u64) -> Result<Vec<u8>, InvalidUpdate> {
        let info = self.bytes[0];
        let mut out = Vec::new();
        let mut content = self.content;
        if self.kind == COLLECTED {
            out.push(info);
        } else {
            // The insertion before the tail becomes its left neighbour.
            out.push(info | HAS_LEFT);
            write_integers(&mut out, &[self.id.client, clock - 1]);
        }
        if let Some(right) = self.right {
            write_integers(&mut out, &[right.client, right.clock]);
        }
        if self.kind == STRING {
            let units = content.string()?.encode_utf16().zip(self.id.clock..);
            let units: Vec<_> =
                units.filter(|(_, at)| *at >= clock).map(|(unit, _)| unit).collect();
            // Yjs too replaces half a surrogate pair.
            write_bytes(&mut out, String::from_utf16_lossy(&units).as_bytes());
            return Ok(out);
        }
        write_integers(&mut out, &[self.end - clock]);
        if self.kind == VALUES {
            let _count = content.integer()?;
            read_values(&mut content, clock - self.id.clock, 0)?;
            let start = content;
            read_values(&mut content, self.end - clock, 0)?;
            out.extend_from_slice(content.since(start));
        }
        Ok(out)
    }
}
