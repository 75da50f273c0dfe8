//! A scan cursor resumes the scan of one table. It is opaque to clients and URL-safe.
//!
//! A scan resumes after a *position*: any text from the last scanned key up to the next key. Version 1 holds
//! only the position, and earlier releases read nothing else. So a tag after the last key identifies the
//! table within the position. If no tag fits between the two keys, version 2 stores it separately.
//!
//! A checksum detects damage. A cursor is not secret, and is not bound to a view or region.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_replication::{Key, TableId};

use crate::DecodeError;

const WHAT: &str = "cursor";
/// The version that holds only a position.
const PLAIN: u8 = 1;
/// The version that holds a table tag and a position.
const WITH_TAG: u8 = 2;
/// The hex digits of a table tag. Two tables collide with probability 2^-48.
const TAG_BYTES: usize = 12;
/// The delimiters of an embedded tag. They sort before almost any key suffix, and real keys rarely end so.
const TAG_DELIMITERS: [&str; 2] = ["\0\0\u{2}", "\u{3}"];

/// The position at which a table's scan resumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanCursor {
    position: Key,
    /// The table tag, if the position does not embed it.
    separate_tag: Option<[u8; TAG_BYTES]>,
}

impl ScanCursor {
    /// Creates a cursor in `table` between the `last` scanned key and the `next` one.
    pub fn between(table: &TableId, last: &Key, next: &Key) -> Self {
        let tag = table_tag(table);
        let digits: String = tag.iter().copied().map(char::from).collect();
        let [begin, end] = TAG_DELIMITERS;
        match Key::new(&[last.as_str(), begin, &digits, end].concat()) {
            Ok(position) if position < *next => Self { position, separate_tag: None },
            _ => Self { position: last.clone(), separate_tag: Some(tag) },
        }
    }

    /// True if the cursor is valid for `table`. Untagged cursors of earlier releases match any table.
    pub fn belongs_to(&self, table: &TableId) -> bool {
        let tag = self.separate_tag.as_ref().map(<[u8; TAG_BYTES]>::as_slice);
        tag.or_else(|| embedded_tag(&self.position)).is_none_or(|tag| tag == table_tag(table))
    }

    /// Returns the position after which the scan resumes.
    pub fn into_position(self) -> Key {
        self.position
    }
}

/// Encodes a cursor as URL-safe text.
pub fn encode_cursor(cursor: &ScanCursor) -> String {
    let position = cursor.position.as_str().as_bytes();
    let (version, separate_tag) = match &cursor.separate_tag {
        None => (PLAIN, &[][..]),
        Some(tag) => (WITH_TAG, &tag[..]),
    };
    let content = [separate_tag, position].concat();
    let checksum = crc32c::crc32c(&content).to_le_bytes();
    URL_SAFE_NO_PAD.encode([&[version], &checksum[..], &content].concat())
}

/// Validates untrusted text: the inverse of [`encode_cursor`].
pub fn decode_cursor(text: &str) -> Result<ScanCursor, DecodeError> {
    // Reject oversized text before decoding it. Four characters carry three bytes.
    const CHARS_MAX: usize = (5 + TAG_BYTES + Key::BYTES_MAX).div_ceil(3) * 4;
    if text.len() > CHARS_MAX {
        return Err(DecodeError::TooLarge { what: WHAT, actual: text.len(), max: CHARS_MAX });
    }
    let malformed = DecodeError::Malformed { what: WHAT };
    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| malformed.clone())?;
    let (version, checked) = bytes.split_first().ok_or(DecodeError::EndsEarly)?;
    let (checksum, content) = checked.split_first_chunk().ok_or(DecodeError::EndsEarly)?;
    let (separate_tag, position) = match *version {
        PLAIN => (None, content),
        WITH_TAG => {
            let (tag, position) = content.split_first_chunk().ok_or(DecodeError::EndsEarly)?;
            (Some(*tag), position)
        }
        version => return Err(DecodeError::UnknownVersion { what: WHAT, version }),
    };
    if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
        return Err(malformed);
    }
    let position = core::str::from_utf8(position).ok().and_then(|position| Key::new(position).ok());
    Ok(ScanCursor { position: position.ok_or(malformed)?, separate_tag })
}

/// Derives a table's tag from its id, so that all regions agree on it.
fn table_tag(table: &TableId) -> [u8; TAG_BYTES] {
    let hash = blake3::hash(table.to_string().as_bytes()).to_hex();
    let mut tag = [0; TAG_BYTES];
    tag.copy_from_slice(&hash.as_bytes()[..TAG_BYTES]);
    tag
}

fn embedded_tag(position: &Key) -> Option<&[u8]> {
    let [begin, end] = TAG_DELIMITERS.map(str::as_bytes);
    let tagged = position.as_str().as_bytes().strip_suffix(end)?;
    let (rest, tag) = tagged.split_at_checked(tagged.len().checked_sub(TAG_BYTES)?)?;
    rest.ends_with(begin).then_some(tag)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId};

    use super::*;

    fn table(seq: u64) -> TableId {
        TableId(Dot::new(ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(1)), seq))
    }

    fn key(text: &str) -> Key {
        Key::new(text).unwrap()
    }

    #[test]
    fn a_cursor_lies_between_two_keys_of_its_table() {
        let long = "k".repeat(Key::BYTES_MAX);
        for (last, next, version) in [
            ("a", "b", PLAIN),
            ("user", "user\0order", PLAIN),
            ("é\0😀", "ê", PLAIN),
            (&long[16..], &long, PLAIN),
            (&long[15..], &long, WITH_TAG),
            ("a", "a\0", WITH_TAG),
        ] {
            let cursor = ScanCursor::between(&table(1), &key(last), &key(next));
            let text = encode_cursor(&cursor);
            let bytes = URL_SAFE_NO_PAD.decode(&text).unwrap();
            assert_eq!(bytes[0], version, "{last:?}");
            assert_eq!(decode_cursor(&text), Ok(cursor.clone()));
            assert!(cursor.belongs_to(&table(1)) && !cursor.belongs_to(&table(2)), "{last:?}");
            let position = cursor.into_position();
            assert!(key(last) <= position && position < key(next), "{last:?}");
        }
    }

    #[test]
    fn an_untagged_cursor_matches_any_table() {
        for position in ["alice", "a\0\0\u{2}12345678901\u{3}", "\u{3}"] {
            let plain = ScanCursor { position: key(position), separate_tag: None };
            let cursor = decode_cursor(&encode_cursor(&plain)).unwrap();
            assert!(cursor.belongs_to(&table(1)) && cursor.belongs_to(&table(2)), "{position:?}");
            assert_eq!(cursor.into_position(), key(position));
        }
    }

    #[test]
    fn no_changed_character_goes_unnoticed() {
        for next in ["bob", "alice\0"] {
            let text = encode_cursor(&ScanCursor::between(&table(1), &key("alice"), &key(next)));
            for at in 0..text.len() {
                for other in ["A", "B", "-", "_", "9", "=", "+", " ", ""] {
                    let damaged = [&text[..at], other, &text[at + 1..]].concat();
                    let decoded = decode_cursor(&damaged);
                    assert!(damaged == text || decoded.is_err(), "{damaged}: {decoded:?}");
                }
            }
        }
    }

    #[test]
    fn malformed_cursors_are_refused() {
        let sealed = |version: u8, content: &[u8]| {
            let checksum = crc32c::crc32c(content).to_le_bytes();
            URL_SAFE_NO_PAD.encode([&[version][..], &checksum, content].concat())
        };
        let long = "A".repeat(1 << 16);
        for text in
            ["", "A", "AQ", "null", &long, &sealed(3, b"a"), &sealed(WITH_TAG, b"123456789012")]
        {
            assert!(decode_cursor(text).is_err(), "{text}");
        }
        for position in [&b""[..], b"..", b"\xff"] {
            assert!(decode_cursor(&sealed(PLAIN, position)).is_err(), "{position:?}");
        }
    }
}
