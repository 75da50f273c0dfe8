//! A block is a run of consecutive insertions by one client. Yjs calls it a struct.

use super::{InvalidUpdate, YJS_NESTING_MAX, clock, end_of, require};
use crate::lib0::{Reader, write_bytes, write_integers};

// The kinds of content. Yjs no longer writes kind 2, and yrs misreads it.
pub(crate) const COLLECTED: u8 = 0;
pub(crate) const DELETED: u8 = 1;
const BINARY: u8 = 3;
const STRING: u8 = 4;
const EMBED: u8 = 5;
const FORMAT: u8 = 6;
pub(crate) const TYPE: u8 = 7;
const VALUES: u8 = 8;
const SUBDOCUMENT: u8 = 9;
pub(super) const SKIP: u8 = 10;

// The flags that share a byte with the kind.
const HAS_LEFT: u8 = 0x80;
const HAS_RIGHT: u8 = 0x40;
const HAS_KEY: u8 = 0x20;

/// The tags of lib0's values.
mod tag {
    pub(super) const BYTES: u8 = 116;
    pub(super) const ARRAY: u8 = 117;
    pub(super) const OBJECT: u8 = 118;
    pub(super) const STRING: u8 = 119;
    pub(super) const TRUE: u8 = 120;
    pub(super) const FALSE: u8 = 121;
    pub(super) const BIG_INTEGER: u8 = 122;
    pub(super) const DOUBLE: u8 = 123;
    pub(super) const FLOAT: u8 = 124;
    pub(super) const INTEGER: u8 = 125;
    pub(super) const NULL: u8 = 126;
    pub(super) const UNDEFINED: u8 = 127;
}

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
    content: Reader<'a>,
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
            require(is_earlier, InvalidUpdate::SelfReference).map(|()| Some(other))
        };
        let left = if info & HAS_LEFT == 0 { None } else { dependency(reader)? };
        let right = if info & HAS_RIGHT == 0 { None } else { dependency(reader)? };
        let mut root = None;
        let mut parent = None;
        let mut key = None;
        if is_item && left.is_none() && right.is_none() {
            match reader.byte()? {
                0 => parent = dependency(reader)?,
                1 => root = Some(reader.string()?),
                other => return Err(unsupported("parent", other)),
            }
            key = (info & HAS_KEY != 0).then(|| reader.string()).transpose()?;
        }
        let content = *reader;
        let end = end_of(id.clock, read_content(reader, kind)?)?;
        let bytes = reader.since(start);
        Ok(Self { id, end, kind, left, right, root, parent, key, bytes, content })
    }

    /// Encodes the part from `clock` on, which must lie strictly inside the block.
    pub(crate) fn tail(&self, clock: u64) -> Result<Vec<u8>, InvalidUpdate> {
        let mut out = vec![self.bytes[0]];
        let mut content = self.content;
        if self.kind != COLLECTED {
            out[0] |= HAS_LEFT;
            write_integers(&mut out, &[self.id.client, clock - 1]);
        }
        if let Some(right) = self.right {
            write_integers(&mut out, &[right.client, right.clock]);
        }
        if self.kind == STRING {
            let units = content.string()?.encode_utf16().zip(self.id.clock..);
            let units: Vec<_> = units.filter(|(_, at)| *at >= clock).map(|(it, _)| it).collect();
            // Yjs too replaces half a surrogate pair.
            write_bytes(&mut out, String::from_utf16_lossy(&units).as_bytes());
            return Ok(out);
        }
        write_integers(&mut out, &[self.end - clock]);
        if self.kind == VALUES {
            content.integer()?;
            read_values(&mut content, clock - self.id.clock, 0)?;
            let start = content;
            read_values(&mut content, self.end - clock, 0)?;
            out.extend_from_slice(content.since(start));
        }
        Ok(out)
    }
}

/// Returns the number of insertions.
fn read_content(reader: &mut Reader<'_>, kind: u8) -> Result<u64, InvalidUpdate> {
    match kind {
        COLLECTED | DELETED | SKIP => reader.integer(),
        STRING => reader.string().map(|text| {
            (if text.is_ascii() { text.len() } else { text.encode_utf16().count() }) as u64
        }),
        VALUES => {
            let count = reader.integer()?;
            read_values(reader, count, 0).map(|()| count)
        }
        BINARY => reader.bytes().map(|_| 1),
        EMBED | FORMAT => {
            if kind == FORMAT {
                reader.string()?;
            }
            yrs::Any::from_json(reader.string()?).map(|_| 1).map_err(|_| InvalidUpdate::Json)
        }
        // An XML element has a name. So has a hook, type 5, but yrs does not read it.
        TYPE => match reader.byte()? {
            0..=2 | 4 | 6 => Ok(1),
            3 => reader.string().map(|_| 1),
            other => Err(unsupported("shared type", other)),
        },
        SUBDOCUMENT => {
            reader.string()?;
            let options = Reader(reader.0).byte()?;
            require(options == tag::OBJECT, unsupported("options of type", options))?;
            read_values(reader, 1, 0).map(|()| 1)
        }
        other => Err(unsupported("content", other)),
    }
}

fn read_values(reader: &mut Reader<'_>, count: u64, depth: u8) -> Result<(), InvalidUpdate> {
    require(depth <= YJS_NESTING_MAX, InvalidUpdate::TooDeep)?;
    (0..count).try_for_each(|_| match reader.byte()? {
        tag::TRUE | tag::FALSE | tag::NULL | tag::UNDEFINED => Ok(()),
        tag::INTEGER => reader.integer().map(drop),
        tag::FLOAT => reader.take(4).map(drop),
        tag::DOUBLE | tag::BIG_INTEGER => reader.take(8).map(drop),
        tag::STRING => reader.string().map(drop),
        tag::BYTES => reader.bytes().map(drop),
        tag::ARRAY => reader.integer().and_then(|count| read_values(reader, count, depth + 1)),
        tag::OBJECT => (0..reader.integer()?).try_for_each(|_| {
            let is_prototype = reader.string()? == "__proto__"
                && matches!(reader.0, [tag::BYTES | tag::ARRAY | tag::OBJECT, ..]);
            require(!is_prototype, InvalidUpdate::Prototype)?;
            read_values(reader, 1, depth + 1)
        }),
        other => Err(unsupported("value", other)),
    })
}

fn unsupported(what: &'static str, tag: u8) -> InvalidUpdate {
    InvalidUpdate::Unsupported { what, tag: tag.into() }
}
