//! A Redis collection may exceed one write, so it has a line for each *part*.
//!
//! The first part replaces the key. Each later one names its offset, and is added only to a key with exactly that many
//! elements. So a repeated part adds nothing to a list, and a missing part is noticed.
//!
//! A long bitmap has parts too. They hold its blocks that are not all zeros, and their offsets count bytes.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_datatypes::ItemState;
use tombolo_datatypes::redis::stream::is_stream_element;
use tombolo_datatypes::redis::{
    Block, BlockKind, Draft, Kind, position_between, score_bytes, score_of,
};
use tombolo_replication::Key;
use tombolo_replication::leader::Condition;

use crate::whole::bytes::{Base64Bytes, TextOrBytes};
use crate::whole::line::{LineError, LineJson, LineWrite};
use crate::whole::page::{EXPORT_ITEM_BYTES_MAX, ExportCursor, ExportError, ExportPage};

/// A part ends at this size.
const PART_BYTES: usize = 256 << 10;
/// The size that an element adds to a part beside its name and its value.
const ELEMENT_BYTES: usize = 64;
/// All loads give a list the same positions, so two regions that load one file do not double it.
const POSITION_TAG: u64 = 1;
/// A longer string with blocks of bits is exported in those, because it may be no valid value.
const PLAIN_BITMAP_BYTES: usize = 1 << 20;
/// The `type` of its parts.
const BITMAP: &str = "bitmap";

type Bytes = Arc<[u8]>;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RedisJson {
    r#type: String,
    offset: usize,
    /// A hash has each field before its value, and a sorted set each member before its score.
    /// A stream has the names and values of its elements, and a bitmap each block's first byte before its bytes.
    elements: Vec<TextOrBytes>,
}

#[derive(Debug)]
pub(crate) struct RedisPart {
    offset: usize,
    content: PartContent,
}

#[derive(Debug)]
enum PartContent {
    /// Names and values. The elements of a list get their names when they are written.
    Elements(Kind, Vec<(Bytes, Bytes)>),
    /// The numbers and bytes of a bitmap's blocks, which ascend.
    Blocks(Vec<(usize, Bytes)>),
}

struct ExportedElement {
    name: Bytes,
    value: Bytes,
    /// The offset after it, if it is a block of a bitmap.
    end: Option<usize>,
}

/// The first element of the next page. A rank would shift with each concurrent write.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NextElement {
    r#type: String,
    offset: usize,
    name: Base64Bytes,
    /// The sum of the key's version, which grows with each write.
    version_sum: u64,
}

impl ExportPage {
    pub(crate) fn add_redis_key(
        &mut self,
        key: &Key,
        state: &Arc<ItemState>,
        first: Option<&NextElement>,
        now_ms: u64,
    ) -> Result<Option<ExportCursor>, ExportError> {
        let mut draft = Draft::new(Some(Arc::clone(state)), now_ms);
        let Some(kind) = draft.kind() else {
            if first.is_some() {
                self.omit("the rest of collections that were deleted during the export", key);
            }
            return Ok(None);
        };
        let version_sum = state.context().iter().map(|(_, seq)| seq).sum();
        if first.is_some_and(|first| first.version_sum != version_sum) {
            self.omit("some elements of large collections that changed during the export", key);
        }
        let is_bitmap = kind == Kind::String && is_long_bitmap(&draft);
        let type_name = if is_bitmap { BITMAP } else { kind.name() };
        // A key that has changed its type begins again.
        let first = first.filter(|first| first.r#type == type_name);
        let expires_at_ms = draft.deadline();
        let mut offset = first.map_or(0, |first| first.offset);
        let string;
        let mut rest = if is_bitmap {
            string = draft.string_parts();
            Box::new(string.blocks(offset.div_ceil(Block::STRING_BYTES)).map(|(number, bytes)| {
                let start = number * Block::STRING_BYTES;
                ExportedElement {
                    end: Some(start + bytes.len()),
                    name: start.to_string().into_bytes().into(),
                    value: bytes,
                }
            }))
        } else {
            elements(&mut draft, kind, first.map(|first| &*first.name.0))
        }
        .peekable();
        let end_bytes = self.bytes + EXPORT_ITEM_BYTES_MAX;
        while let Some(ExportedElement { name, .. }) = rest.peek() {
            let r#type = type_name.to_owned();
            if self.bytes >= end_bytes {
                let element = NextElement {
                    r#type,
                    offset,
                    name: Base64Bytes(Arc::clone(name)),
                    version_sum,
                };
                let next = ExportCursor { element: Some(element), ..ExportCursor::before(key) };
                return Ok(Some(next));
            }
            let mut part = RedisJson { r#type, offset, elements: Vec::new() };
            let mut bytes = 0;
            while let Some(element) = rest.next_if(|_| bytes < PART_BYTES) {
                bytes += ELEMENT_BYTES + element.name.len() + element.value.len();
                offset = element.end.unwrap_or(offset.saturating_add(1));
                part.add(kind, element);
            }
            let line = LineJson { redis: Some(part), expires_at_ms, ..LineJson::default() };
            self.push(key, line, bytes)?;
        }
        Ok(None)
    }
}

fn is_long_bitmap(draft: &Draft) -> bool {
    let string = draft.string_parts();
    string.has(BlockKind::Bits) && string.bytes() > PLAIN_BITMAP_BYTES
}

/// Returns the elements from the name `first` on, in an order that no write changes.
fn elements<'a>(
    draft: &'a mut Draft,
    kind: Kind,
    first: Option<&[u8]>,
) -> Box<dyn Iterator<Item = ExportedElement> + 'a> {
    let element = |name, value| ExportedElement { name, value, end: None };
    match kind {
        Kind::String => {
            Box::new(draft.get(b"").map(|value| element(Bytes::default(), value)).into_iter())
        }
        // Its ranks follow the scores.
        Kind::SortedSet => {
            let draft = &*draft;
            let names = draft.stored_names(first).into_iter().flatten();
            Box::new(
                names.filter_map(move |name| draft.get(&name).map(|score| element(name, score))),
            )
        }
        Kind::Hash | Kind::Set | Kind::List | Kind::Stream => {
            let start = draft.rank(&|element| *element.name < *first.unwrap_or_default());
            let rest = draft.range(start..usize::MAX);
            Box::new(rest.map(move |it| element(Arc::clone(&it.name), Arc::clone(&it.value))))
        }
    }
}

impl RedisJson {
    fn add(&mut self, kind: Kind, ExportedElement { name, value, end }: ExportedElement) {
        match kind {
            Kind::String if end.is_some() => self.elements.extend([name, value].map(TextOrBytes)),
            Kind::String | Kind::List => self.elements.push(TextOrBytes(value)),
            Kind::Set => self.elements.push(TextOrBytes(name)),
            Kind::Hash | Kind::Stream => self.elements.extend([name, value].map(TextOrBytes)),
            Kind::SortedSet => {
                let score = format!("{:?}", score_of(&value));
                self.elements.extend([name, score.as_bytes().into()].map(TextOrBytes));
            }
        }
    }

    pub(crate) fn parse(self) -> Result<RedisPart, LineError> {
        if self.elements.is_empty() {
            return Err(LineError::Malformed("`elements` is empty"));
        }
        if self.r#type == BITMAP {
            let content = PartContent::Blocks(parse_blocks(self.offset, &self.elements)?);
            return Ok(RedisPart { offset: self.offset, content });
        }
        let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.name() == self.r#type) else {
            return Err(LineError::Malformed(
                "`type` must be string, bitmap, hash, set, zset, list or stream",
            ));
        };
        if kind == Kind::String && (self.offset > 0 || self.elements.len() > 1) {
            return Err(LineError::Malformed("a string has only one element"));
        }
        let mut elements = Vec::new();
        let mut rest = self.elements.into_iter().map(|element| element.0);
        while let Some(first) = rest.next() {
            let mut second = || rest.next().ok_or(LineError::Malformed("`elements` needs pairs"));
            elements.push(match kind {
                Kind::String | Kind::List => (Bytes::default(), first),
                Kind::Set => (first, Bytes::default()),
                Kind::Hash | Kind::Stream => (first, second()?),
                Kind::SortedSet => (first, parse_score(&second()?)?),
            });
        }
        if kind == Kind::Stream
            && !elements.iter().all(|(name, value)| is_stream_element(name, value))
        {
            return Err(LineError::Malformed("an element is no entry, group or total of a stream"));
        }
        Ok(RedisPart { offset: self.offset, content: PartContent::Elements(kind, elements) })
    }
}

fn parse_score(text: &[u8]) -> Result<Bytes, LineError> {
    match String::from_utf8_lossy(text).parse::<f64>() {
        Ok(score) if !score.is_nan() => Ok(score_bytes(score)),
        _ => Err(LineError::Malformed("a score is no number")),
    }
}

fn parse_blocks(offset: usize, elements: &[TextOrBytes]) -> Result<Vec<(usize, Bytes)>, LineError> {
    let (pairs, []) = elements.as_chunks() else {
        return Err(LineError::Malformed("`elements` needs pairs"));
    };
    let mut end = offset;
    let parse = |[TextOrBytes(start), TextOrBytes(bytes)]: &[TextOrBytes; 2]| {
        let start: usize = str::from_utf8(start).ok()?.parse().ok()?;
        let number = start / Block::STRING_BYTES;
        let is_block = start.is_multiple_of(Block::STRING_BYTES)
            && BlockKind::Bits.numbers().contains(&number)
            && (1..=Block::STRING_BYTES).contains(&bytes.len());
        (is_block && start >= core::mem::replace(&mut end, start + bytes.len()))
            .then(|| (number, Arc::clone(bytes)))
    };
    pairs.iter().map(parse).collect::<Option<_>>().ok_or(LineError::Malformed(
        "a bitmap's blocks must ascend, begin at multiples of 128, and have 1 to 128 bytes",
    ))
}

impl RedisPart {
    pub(crate) fn is_continuation(&self) -> bool {
        self.offset > 0
    }

    pub(crate) fn longest_bytes(&self) -> usize {
        let PartContent::Elements(_, elements) = &self.content else { return 0 };
        elements.iter().map(|(name, value)| name.len().max(value.len())).max().unwrap_or(0)
    }

    pub(crate) fn into_write(
        self,
        stored: Option<Arc<ItemState>>,
        deadline: Option<u64>,
        now_ms: u64,
    ) -> Result<LineWrite, LineError> {
        let Self { offset, content } = self;
        let stored = stored.filter(|_| offset > 0);
        // An edit is valid only on the state of its draft.
        let version = stored.as_ref().map(|state| state.context().clone());
        let mut draft = Draft::new(stored, now_ms);
        let held = content.held_by(&draft);
        if offset == 0 {
            draft.clear();
        } else if held >= content.end(offset) {
            return Ok(LineWrite::Needless);
        } else if held != offset {
            return Err(LineError::MissingPart { offset });
        }
        content.append_to(&mut draft);
        if draft.deadline() != deadline {
            draft.set_deadline(deadline);
        }
        let condition = version.map(Condition::version);
        let operation = draft.into_operation();
        Ok(operation.map_or(LineWrite::Needless, |edit| LineWrite::One(edit, condition)))
    }
}

impl PartContent {
    /// Returns the offset at which the key ends, or 0 if it has another type.
    fn held_by(&self, draft: &Draft) -> usize {
        match self {
            Self::Elements(kind, _) if draft.kind() == Some(*kind) => draft.len(),
            Self::Blocks(_) if draft.kind() == Some(Kind::String) => draft.string_parts().bytes(),
            Self::Elements(..) | Self::Blocks(_) => 0,
        }
    }

    /// Returns the offset of the next part.
    fn end(&self, offset: usize) -> usize {
        match self {
            Self::Elements(_, elements) => offset.saturating_add(elements.len()),
            Self::Blocks(blocks) => blocks
                .last()
                .map_or(offset, |(number, bytes)| number * Block::STRING_BYTES + bytes.len()),
        }
    }

    fn append_to(self, draft: &mut Draft) {
        match self {
            Self::Elements(kind, elements) => {
                let mut last =
                    draft.range(0..usize::MAX).next_back().map(|it| Arc::clone(&it.name));
                for (mut name, value) in elements {
                    if kind == Kind::List {
                        name = position_between(last.as_deref(), None, POSITION_TAG);
                        last = Some(Arc::clone(&name));
                    }
                    draft.insert(kind, name, value);
                }
            }
            Self::Blocks(blocks) => {
                for (number, bytes) in blocks {
                    draft.append_block(number, &bytes);
                }
            }
        }
    }
}
