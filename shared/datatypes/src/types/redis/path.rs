//! The path of a Redis key's leaf is a JSON object: `{"hname":0}` holds the values of the hash field `name`, and
//! `{"hname":1}` its increments. Such paths sort by their bytes, so the two are adjacent.

use std::borrow::Cow;
use std::sync::LazyLock;

use super::stream::{StreamSection, id_in};
use super::text::{escape, key_bytes};
use super::{Bytes, Kind};
use crate::Path;
use crate::json::{escaped, string};

/// The letter of each kind.
const LETTERS: &str = "nhszlx";

/// The path of a string's increments, which all counters share.
pub(super) static COUNTER: LazyLock<Path> = LazyLock::new(|| Path::from_checked(r#"{"n":1}"#));

/// One of the two leaves of an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeafRole {
    /// Its values.
    Values,
    /// Its increments.
    Increments,
}

impl Path {
    /// Returns the path of a leaf of a Redis key.
    pub fn redis(kind: Kind, name: &[u8], role: LeafRole) -> Self {
        if kind == Kind::String && role == LeafRole::Increments && name.is_empty() {
            return COUNTER.clone();
        }
        let letter = &LETTERS[kind as usize..][..1];
        let mut text = String::with_capacity(name.len() + r#"{"h":0}"#.len());
        text.push_str("{\"");
        text.push_str(letter);
        match str::from_utf8(name) {
            Ok(plain) if is_plain(name) => {
                text.push_str(plain);
                text.push('"');
            }
            _ => text.push_str(&escaped(&escape(name))[1..]),
        }
        text.push_str(if role == LeafRole::Values { ":0}" } else { ":1}" });
        Self::from_checked(&text)
    }

    /// The inverse of [`Self::redis`].
    pub fn redis_parts(&self) -> (Kind, Bytes, LeafRole) {
        self.with_redis_parts(|kind, name, role| (kind, name.into(), role))
    }

    /// Passes the [parts](Self::redis_parts) to `read`. It copies only a name that has escapes.
    pub fn with_redis_parts<T>(&self, read: impl FnOnce(Kind, &[u8], LeafRole) -> T) -> T {
        if let [b'{', b'"', _, name @ .., b'"', _, _, _] = self.0.as_str().as_bytes()
            && self.0.as_str().is_ascii()
            && !self.has_escapes()
        {
            return read(self.kind(), name, self.role());
        }
        read(self.kind(), &key_bytes(self.tagged_name().get(1..).unwrap_or_default()), self.role())
    }

    /// Validates a peer's path of such a leaf, which must be canonical.
    pub fn parse_redis(text: &str) -> Option<Self> {
        let (kind, name, role) = Self(crate::JsonText::parse(text.as_bytes()).ok()?).redis_parts();
        let canonical = Self::redis(kind, &name, role);
        (canonical.0.as_str() == text).then_some(canonical)
    }

    /// True if the path belongs to a Redis key.
    pub fn is_redis(&self) -> bool {
        self.0.as_str().as_bytes().first() == Some(&b'{')
    }

    /// Does [`Self::bytes`]. The path is encoded without its JSON, so an escape counts as one byte.
    pub(crate) fn redis_bytes(&self) -> usize {
        const OVERHEAD_BYTES: usize = 14;
        let mut rest = self.0.as_str();
        let mut bytes = OVERHEAD_BYTES;
        if !self.has_escapes() {
            return bytes + rest.len();
        }
        while let Some(at) = rest.find('\\') {
            let escape_bytes = if rest.as_bytes().get(at + 1) == Some(&b'u') { 6 } else { 2 };
            bytes += at + 1;
            rest = rest.get(at + escape_bytes..).unwrap_or_default();
        }
        bytes + rest.len()
    }

    fn has_escapes(&self) -> bool {
        has_byte(self.0.as_str().as_bytes(), |byte| byte == b'\\')
    }

    /// Returns the element's name as text. A string has none, and a stream's entry has its id.
    pub(crate) fn redis_field(&self) -> Option<String> {
        if let (Kind::Stream, name, _) = self.redis_parts()
            && StreamSection::ENTRIES.contains(&name)
        {
            return Some(id_in(&name).to_string());
        }
        (self.kind() != Kind::String).then(|| self.tagged_name().chars().skip(1).collect())
    }

    /// Returns the kind's letter and the name.
    fn tagged_name(&self) -> Cow<'_, str> {
        self.stem().get(1..).and_then(string).unwrap_or_default()
    }

    pub(super) fn kind(&self) -> Kind {
        let letter = self.0.as_str().as_bytes().get(2);
        Kind::ALL[LETTERS.bytes().position(|known| Some(&known) == letter).unwrap_or(0)]
    }

    pub(super) fn role(&self) -> LeafRole {
        if matches!(self.0.as_str().as_bytes(), [.., b'1', b'}']) {
            LeafRole::Increments
        } else {
            LeafRole::Values
        }
    }

    /// Returns the text that both leaves of an element share.
    pub(super) fn stem(&self) -> &str {
        let text = self.0.as_str();
        text.get(..text.len().saturating_sub(":0}".len())).unwrap_or_default()
    }
}

/// True if a path holds `name` as it is.
fn is_plain(name: &[u8]) -> bool {
    !has_byte(name, |byte| !(b' '..=b'~').contains(&byte) || byte == b'"' || byte == b'\\')
}

/// Does `any` for 16 bytes at a time, which the compiler tests at once.
fn has_byte(bytes: &[u8], is_sought: impl Fn(u8) -> bool) -> bool {
    let is_in = |chunk: &[u8; 16]| chunk.iter().fold(false, |found, byte| found | is_sought(*byte));
    match bytes.last_chunk() {
        Some(last) => is_in(last) || bytes.as_chunks().0.iter().any(is_in),
        None => bytes.iter().any(|byte| is_sought(*byte)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_may_have_any_byte_in_any_place() {
        for (length, at) in [(1, 0), (15, 14), (16, 0), (40, 3), (40, 20), (40, 39)] {
            for byte in 0..=u8::MAX {
                let mut name = vec![b'a'; length];
                name[at] = byte;
                let path = Path::redis(Kind::Hash, &name, LeafRole::Values);
                let text = format!("h{}", escape(&name));
                assert_eq!(path.0.as_str(), format!("{{{}:0}}", escaped(&text)));
                assert_eq!(path.redis_bytes(), text.len() + 20);
                assert_eq!(path.redis_parts(), (Kind::Hash, name.into(), LeafRole::Values));
            }
        }
    }
}
