//! REST sees a Redis value as an object with `type` and `value`. If any of its bytes are not UTF-8, the object also has
//! `"encoding":"base64"`, and all its strings are encoded.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use super::stream::{id_in, unpack_fields};
use super::{BlockId, BlockKind, HyperLogLog, Kind, Levels, RedisState, Reset, Share, score_of};
use crate::json::escaped;
use crate::{DataType, ItemState, JsonText, Pointer, WriteId};

/// A longer bitmap shows only its length.
const SHOWN_BITMAP_BYTES_MAX: usize = 16 << 20;

/// The same for a bitmap that is mostly unwritten. Each zero takes six bytes of JSON, and none on disk.
const SHOWN_SPARSE_BITMAP_BYTES_MAX: usize = 2 << 20;

/// A bitmap is sparse if it is this many times as long as its stored data.
const SPARSE_FACTOR: usize = 16;

/// A Redis key, or a part of one.
#[derive(Clone, Copy, Debug, Eq)]
pub enum Value<'a> {
    /// All data of one kind.
    Key(Kind, &'a RedisState),
    /// One value of an element.
    Element(Kind, &'a [u8]),
    /// One replica's increments to an element.
    Increments(Kind, &'a Share, Option<&'a Reset>),
    /// One write to a block: its bytes of a bitmap, or a HyperLogLog with only its registers.
    Block(BlockId, &'a Levels),
}

impl DataType {
    /// Returns true if `json` is from [`ItemState::summary_above`]. No other Redis value is null.
    pub fn is_summary(self, json: &JsonText) -> bool {
        self == Self::Redis && json.as_str().ends_with(r#","value":null}"#)
    }

    /// Splits an item's JSON around the part that answers show as `value`. Only a Redis key has more than that.
    pub fn split_shown(self, json: &JsonText) -> (&str, &str, &str) {
        const NAME: &str = r#""value":"#;
        let text = json.as_str();
        if self == Self::Redis
            && let Some(at) = text.find(NAME)
            && let Some(open) = text.strip_suffix('}')
        {
            let (before, value) = open.split_at(at + NAME.len());
            return (before, value, "}");
        }
        ("", text, "")
    }
}

impl ItemState {
    /// Returns the type and the length of a Redis collection or bitmap that exceeds its limit, and its latest write.
    pub fn summary_above(
        &self,
        collection_bytes_max: usize,
        bitmap_bytes_max: usize,
    ) -> Option<(JsonText, WriteId)> {
        let key = self.redis()?;
        let kind = key.kind()?;
        let is_above = if kind == Kind::String {
            key.is_bitmap_above(bitmap_bytes_max)
        } else {
            Value::Key(kind, key).bytes() > collection_bytes_max
        };
        if !is_above {
            return None;
        }
        let (_, written) = self.visible(crate::Presence::Added)?;
        Some((key.summary(kind), written))
    }
}

impl RedisState {
    fn is_bitmap_above(&self, bytes_max: usize) -> bool {
        self.elements.has_bits && self.string_parts().estimated_bytes() > bytes_max
    }

    /// True if the key's string is too long to be shown.
    pub(super) fn shows_only_length(&self) -> bool {
        let dense_bytes = SPARSE_FACTOR * Value::Key(Kind::String, self).stored_bytes();
        self.is_bitmap_above(
            dense_bytes.clamp(SHOWN_SPARSE_BITMAP_BYTES_MAX, SHOWN_BITMAP_BYTES_MAX),
        )
    }

    fn summary(&self, kind: Kind) -> JsonText {
        let length = if kind == Kind::String {
            self.string_parts().bytes()
        } else {
            self.shown_ranks(kind).len()
        };
        let json = format!(r#"{{"type":"{}","length":{length},"value":null}}"#, kind.name());
        JsonText::from_checked(&json)
    }
}

impl Value<'_> {
    /// Returns the size of the data, without reading it. A collection counts its overhead too.
    pub fn bytes(self) -> usize {
        match self {
            Self::Key(Kind::String, key) if key.elements.has_blocks() => {
                key.string_parts().estimated_bytes()
            }
            Self::Key(Kind::String, key) => key.base().map_or(0, |base| base.len()),
            Self::Key(_, key) => key.elements.cells.present_bytes(crate::Presence::Added),
            Self::Element(_, value) => value.len(),
            Self::Increments(..) => size_of::<Share>(),
            Self::Block(_, levels) => levels.planes().len(),
        }
    }

    /// Does [`Self::bytes`], but leaves out the blocks of a bitmap that were never written.
    pub(crate) fn stored_bytes(self) -> usize {
        let Self::Key(Kind::String, key) = self else { return self.bytes() };
        let leaf_bytes = key.elements.cells.present_bytes(crate::Presence::Added);
        self.bytes().min(key.base().map_or(0, |base| base.len()) + leaf_bytes)
    }

    /// Returns the part that `pointer` names. An index asks every key for its field, so a collection that lacks the
    /// field is not read.
    pub(crate) fn at(self, pointer: &Pointer) -> Option<JsonText> {
        let mut names = pointer.segments();
        let may_exist = match (self, names.next().as_deref(), names.next()) {
            (Self::Key(kind, _), Some("type"), None) => return Some(JsonText::string(kind.name())),
            (Self::Key(kind @ (Kind::Hash | Kind::SortedSet), key), Some("value"), Some(name)) => {
                let has = |name: &[u8]| key.get(kind, name).is_some();
                has(name.as_bytes()) || BASE64_STANDARD.decode(&*name).is_ok_and(|name| has(&name))
            }
            (_, Some("value"), Some(position)) => position.parse::<usize>().is_ok(),
            (_, first, _) => matches!(first, None | Some("type" | "encoding" | "value")),
        };
        if may_exist { self.to_json().at(pointer.segments()) } else { None }
    }

    pub(crate) fn to_json(self) -> JsonText {
        let kind = match self {
            Self::Key(Kind::String, key) if key.shows_only_length() => {
                return key.summary(Kind::String);
            }
            Self::Key(kind, _) | Self::Element(kind, _) | Self::Increments(kind, ..) => kind,
            Self::Block(..) => Kind::String,
        };
        let mut out = format!(r#"{{"type":"{}","#, kind.name());
        let head_bytes = out.len();
        out.reserve(self.bytes());
        out.push_str(r#""value":"#);
        if self.render(&mut out, &|bytes| str::from_utf8(bytes).ok().map(escaped)).is_none() {
            out.truncate(head_bytes);
            out.push_str(r#""encoding":"base64","value":"#);
            self.render(&mut out, &|bytes| Some(escaped(&BASE64_STANDARD.encode(bytes))));
        }
        out.push('}');
        JsonText::from_checked(&out)
    }

    /// Appends the value, or stops with `None` at the first bytes that `string` cannot quote.
    fn render(self, out: &mut String, string: &dyn Fn(&[u8]) -> Option<String>) -> Option<()> {
        match self {
            Self::Element(Kind::SortedSet, value) => out.push_str(&score(score_of(value))),
            Self::Element(Kind::Stream, value) => match unpack_fields(value) {
                Some(fields) => {
                    let quoted: Option<Vec<_>> = fields.into_iter().map(string).collect();
                    out.extend(["[", &quoted?.join(","), "]"]);
                }
                None => out.push_str(&string(value)?),
            },
            Self::Element(_, value) => out.push_str(&string(value)?),
            Self::Increments(kind, share, reset) => {
                Value::Element(kind, &kind.value_of(share.beyond(kind, reset)))
                    .render(out, string)?;
            }
            Self::Block(id, levels) => out.push_str(&string(&block_bytes(id, levels))?),
            Self::Key(Kind::String, key) => {
                out.push_str(&string(&key.string_parts().whole().unwrap_or_default())?);
            }
            Self::Key(kind, key) => {
                let is_object = matches!(kind, Kind::Hash | Kind::SortedSet);
                out.push(if is_object { '{' } else { '[' });
                let mut separator = "";
                for (element, ()) in key.elements.index.range(key.shown_ranks(kind)) {
                    out.push_str(separator);
                    if is_object {
                        out.extend([&string(&element.name)?, ":"]);
                    } else if kind == Kind::Stream {
                        let id = id_in(&element.name).to_string();
                        out.extend([r#"{"id":""#, &id, r#"","fields":"#]);
                    }
                    let shown = if kind == Kind::Set { &element.name } else { &element.value };
                    Value::Element(kind, shown).render(out, string)?;
                    if kind == Kind::Stream {
                        out.push('}');
                    }
                    separator = ",";
                }
                out.push(if is_object { '}' } else { ']' });
            }
        }
        Some(())
    }
}

/// Values compare by what they show, because regions may have collected different tombstones.
impl PartialEq for Value<'_> {
    fn eq(&self, other: &Self) -> bool {
        if let (Self::Key(kind, ours), Self::Key(other_kind, theirs)) = (*self, *other)
            && kind == other_kind
            && kind != Kind::String
        {
            let [ours, theirs] = [ours, theirs].map(|key| {
                let elements = key.elements.index.range(key.elements.ranks(kind));
                // A list does not show its positions.
                elements.map(|(element, ())| {
                    ((kind != Kind::List).then_some(&element.name), &element.value)
                })
            });
            return ours.eq(theirs);
        }
        if let (Self::Key(Kind::String, ours), Self::Key(Kind::String, theirs)) = (*self, *other)
            && (ours.shows_only_length() || theirs.shows_only_length())
        {
            return ours.string_parts().blocks(0).eq(theirs.string_parts().blocks(0));
        }
        self.to_json() == other.to_json()
    }
}

fn block_bytes(id: BlockId, levels: &Levels) -> Vec<u8> {
    match id.kind {
        BlockKind::Bits => {
            let mut bytes = vec![0; levels.width()];
            levels.write_over(0, &mut bytes);
            bytes
        }
        BlockKind::Registers => HyperLogLog::of_block(id, levels).to_bytes(),
    }
}

/// JSON has no infinity, so that is a string.
fn score(score: f64) -> String {
    if score.is_finite() {
        format!("{score:?}").trim_end_matches(".0").to_owned()
    } else {
        format!("\"{score}\"")
    }
}
