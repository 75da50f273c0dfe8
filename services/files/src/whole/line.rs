//! A line has a key and one kind of content, as in `{"key":"a","yjs":"AAA="}`.
//!
//! Parsing checks all that needs no region. So a command can refuse a faulty file before its first write.

use std::sync::Arc;

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use tombolo_datatypes::{
    DataType, ItemState, JsonError, JsonText, Operation, Revise, Revision, RevisionError,
};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::Ttl;
use tombolo_replication::{Key, KeyError, TableShape};
use tombolo_text::InvalidUpdate;

use crate::whole::bytes::Base64Bytes;
use crate::whole::redis::{RedisJson, RedisPart};
use crate::whole::revisions::{self, RevisionJson};
use crate::whole::text;
use crate::whole::values::PlainValues;

/// An error quotes this much of the parser's message, which may repeat its input.
const QUOTED_CHARS: usize = 160;

/// A line as it is written.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `key`")]
pub(crate) struct LineJson<'a> {
    pub(crate) key: String,
    #[serde(borrow, default, deserialize_with = "present")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(crate) siblings: Option<Vec<&'a RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) redis: Option<RedisJson>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(crate) revision: Option<RevisionJson<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) yjs: Option<Base64Bytes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) floor: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) expires_at_ms: Option<u64>,
}

/// The members of a line that a command needs to pass it on.
#[derive(Debug, Deserialize)]
pub struct LineHead {
    /// The item's key.
    pub key: String,
    siblings: Option<IgnoredAny>,
    floor: Option<IgnoredAny>,
}

/// A valid line.
#[derive(Debug)]
pub struct WholeLine {
    /// The item's key.
    pub key: Key,
    /// The item's deadline, in ms since 1970.
    pub expires_at_ms: Option<u64>,
    content: LineContent,
}

#[derive(Debug)]
enum LineContent {
    Values(PlainValues),
    Redis(RedisPart),
    Revision(Revision),
    Yjs(Arc<[u8]>),
}

/// The way to store a line.
#[derive(Debug)]
pub enum LineWrite {
    /// The item has it already.
    Needless,
    /// One write. If its condition is that the item is absent, an existing item stays as it is.
    One(Operation, Option<Condition>),
    /// These values, at least two, replace the item as siblings.
    Siblings(Vec<JsonText>),
}

/// The reason why a line is refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum LineError {
    #[error("{0}")]
    Syntax(String),
    #[error("{0}")]
    Malformed(&'static str),
    #[error("the line's content does not fit a table of the type {0}")]
    WrongType(DataType),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Json(#[from] JsonError),
    #[error(transparent)]
    Revision(#[from] RevisionError),
    #[error("invalid Yjs update: {0}")]
    Update(#[from] InvalidUpdate),
    #[error("a value exceeds {bytes_max} bytes; raise {setting}")]
    TooLong { bytes_max: usize, setting: &'static str },
    #[error("the key lacks the elements before {offset}, or another client has written it")]
    MissingPart { offset: usize },
    #[error("the item has more than {max} siblings; raise items.siblings_max")]
    TooManySiblings { max: usize },
    #[error(
        "the key held a later version, whose deletions would apply; load into a new table, or after garbage collection"
    )]
    DeletedLater,
}

impl From<serde_json::Error> for LineError {
    fn from(error: serde_json::Error) -> Self {
        // The parser sees one line at a time.
        let message = error.to_string().replace(" at line 1 column ", " at column ");
        let printable = message.chars().filter(|letter| !letter.is_control());
        Self::Syntax(printable.take(QUOTED_CHARS).collect())
    }
}

impl LineHead {
    /// Reads a line without decoding its content.
    pub fn parse(line: &str) -> Result<Self, LineError> {
        Ok(serde_json::from_str(line)?)
    }

    /// Returns true if its write may take several round trips to other regions, which no other line shares.
    pub fn is_slow(&self) -> bool {
        self.siblings.is_some() || self.floor.is_some()
    }
}

impl WholeLine {
    /// Parses a line for a table of `data_type`.
    pub fn parse(line: &str, data_type: DataType) -> Result<Self, LineError> {
        let LineJson { key, value, siblings, redis, revision, yjs, floor, expires_at_ms } =
            serde_json::from_str(line)?;
        let key = Key::for_type(&key, data_type)?;
        let content = match (value, siblings, redis, revision, yjs) {
            (Some(value), None, None, None, None) => {
                LineContent::Values(PlainValues::parse(&[value], floor)?)
            }
            (None, Some(siblings), None, None, None) => {
                LineContent::Values(PlainValues::parse(&siblings, floor)?)
            }
            (None, None, Some(part), None, None) => LineContent::Redis(part.parse()?),
            (None, None, None, Some(revision), None) => LineContent::Revision(revision.parse()?),
            (None, None, None, None, Some(update)) => LineContent::Yjs(text::parse(update)?),
            _ => {
                return Err(LineError::Malformed(
                    "a line needs one of `value`, `siblings`, `redis`, `revision` and `yjs`",
                ));
            }
        };
        let fits = match content {
            LineContent::Values(_) => !crate::whole::is_more_than_value(data_type),
            LineContent::Redis(_) => data_type.is_redis(),
            LineContent::Revision(_) => data_type == revisions::DATA_TYPE,
            LineContent::Yjs(_) => data_type.is_text(),
        };
        if !fits || floor.is_some() != data_type.has_floor() {
            return Err(LineError::WrongType(data_type));
        }
        Ok(Self { key, expires_at_ms, content })
    }

    /// Refuses a value that no other request could have sent. The leader checks the size of the item.
    pub fn check_values(
        &self,
        shape: &TableShape,
        value_bytes_max: usize,
        string_bytes_max: usize,
    ) -> Result<(), LineError> {
        match &self.content {
            LineContent::Values(values) if !values.fit(shape, value_bytes_max)? => {
                Err(LineError::TooLong {
                    bytes_max: value_bytes_max,
                    setting: "http.value_bytes_max",
                })
            }
            LineContent::Redis(part) if part.longest_bytes() > string_bytes_max => {
                Err(LineError::TooLong {
                    bytes_max: string_bytes_max,
                    setting: "redis.string_bytes_max",
                })
            }
            LineContent::Values(_)
            | LineContent::Redis(_)
            | LineContent::Revision(_)
            | LineContent::Yjs(_) => Ok(()),
        }
    }

    /// Returns the lifetime of its write. The table's default never applies.
    pub fn ttl(&self) -> Ttl {
        self.expires_at_ms.map_or(Ttl::Never, Ttl::At)
    }

    /// Returns true if it needs the earlier lines of its key to be written.
    pub fn is_continuation(&self) -> bool {
        matches!(&self.content, LineContent::Redis(part) if part.is_continuation())
    }

    /// Returns true if [`Self::into_write`] needs the stored item.
    pub fn needs_item(&self, shape: &TableShape) -> bool {
        self.is_continuation() || shape.data_type.is_text() || shape.resolver.ranks_values()
    }

    /// Estimates the memory that [`Self::into_write`] takes beyond a few copies of the line.
    pub fn work_bytes(&self, stored: Option<&ItemState>) -> usize {
        let LineContent::Yjs(update) = &self.content else { return 0 };
        text::work_bytes(stored, update.len())
    }

    /// Returns the write that stores it. That is harmless if the line has been stored before.
    pub fn into_write(
        self,
        shape: &TableShape,
        stored: Option<Arc<ItemState>>,
        now_ms: u64,
    ) -> Result<LineWrite, LineError> {
        match self.content {
            LineContent::Values(values) => values.into_write(shape, stored.as_deref(), now_ms),
            LineContent::Redis(part) => part.into_write(stored, self.expires_at_ms, now_ms),
            LineContent::Revision(revision) => {
                Ok(LineWrite::One(Revise::Merge(vec![revision]).into(), None))
            }
            LineContent::Yjs(update) => text::write(&update, stored.as_deref()),
        }
    }
}

/// Reads an optional member for which `null` is a value.
fn present<'de, D: Deserializer<'de>>(member: D) -> Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(member).map(Some)
}
