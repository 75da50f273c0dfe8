//! A scan cursor resumes the scan of one table. It is opaque to clients and URL-safe.
//!
//! A scan resumes after a *position*: any text from the last scanned key up to the next key. Version 1 holds
//! only the position, and earlier releases read nothing else. So a tag after the last key identifies the
//! table within the position. If no tag fits between the two keys, version 2 stores it separately.
//! Version 3 serves reverse scans and indexes. Its position is the last key or entry, and its tag also
//! identifies the index and the direction. Version 4 adds to any of them the changes that later pages must show.
//!
//! A checksum detects damage. A cursor is not secret, and is not bound to a region.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::index::{Direction, Index, IndexId};
use tombolo_replication::{Key, TableId};

use crate::envelope::{append, take};
use crate::limits::STREAMS_MAX;
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::{DecodeError, EncodeError};

const WHAT: &str = "cursor";
/// The version that holds only a position.
const PLAIN: u8 = 1;
/// The version that holds a table tag and a position.
const WITH_TAG: u8 = 2;
/// The version that holds the tag of an order, and a key or an index entry.
const WITH_ORDER: u8 = 3;
/// The version that holds a cursor of version 1, 2 or 3, and a vector.
const WITH_CHANGES: u8 = 4;
/// The size that version 4 adds at most. The numbers of a vector's entry take 24 bytes.
const CHANGES_BYTES: usize = 3 + STREAMS_MAX * (RegionId::BYTES_MAX + 24);
/// The hex digits of a table tag. Two tables collide with probability 2^-48.
const TAG_BYTES: usize = 12;
/// The delimiters of an embedded tag. They sort before almost any key suffix, and real keys rarely end so.
const TAG_DELIMITERS: [&[u8]; 2] = [b"\0\0\x02", b"\x03"];

/// The sequence that a scan walks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanOrder {
    /// The table.
    pub table: TableId,
    /// The index, or `None` for the order of keys.
    pub index: Option<IndexId>,
    /// The direction.
    pub direction: Direction,
}

impl ScanOrder {
    /// Returns the order of an ordinary scan of `table`.
    pub fn by_key(table: TableId) -> Self {
        Self { table, index: None, direction: Direction::Ascending }
    }

    /// Derives a tag from the ids, so that all regions agree on it.
    fn tag(&self) -> [u8; TAG_BYTES] {
        let index = self.index.map(|index| format!("/{index}")).unwrap_or_default();
        let direction = if self.direction == Direction::Descending { "/reverse" } else { "" };
        let hash = blake3::hash(format!("{}{index}{direction}", self.table).as_bytes()).to_hex();
        let mut tag = [0; TAG_BYTES];
        tag.copy_from_slice(&hash.as_bytes()[..TAG_BYTES]);
        tag
    }
}

/// The position at which a scan resumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanCursor {
    version: u8,
    position: Box<[u8]>,
    /// The tag, if the position does not embed it.
    separate_tag: Option<[u8; TAG_BYTES]>,
    required: VersionVector,
}

impl ScanCursor {
    fn new(version: u8, position: &[u8], separate_tag: Option<[u8; TAG_BYTES]>) -> Self {
        Self { version, position: position.into(), separate_tag, required: VersionVector::new() }
    }

    /// Creates a cursor in `table` between the `last` scanned key and the `next` one, which is greater.
    pub fn between(table: &TableId, last: &Key, next: &Key) -> Self {
        let tag = ScanOrder::by_key(*table).tag();
        let last = last.as_str().as_bytes();
        let [begin, end] = TAG_DELIMITERS;
        let position = [last, begin, &tag, end].concat();
        if position.len() <= Key::BYTES_MAX && *position < *next.as_str().as_bytes() {
            Self::new(PLAIN, &position, None)
        } else {
            Self::new(WITH_TAG, last, Some(tag))
        }
    }

    /// Creates a cursor after the `last` key of a reverse scan, or the last entry of an index.
    pub fn after(order: &ScanOrder, last: &[u8]) -> Self {
        Self::new(WITH_ORDER, last, Some(order.tag()))
    }

    /// Makes the next page need a view with the changes in `required`.
    #[must_use]
    pub fn requiring(self, required: VersionVector) -> Self {
        Self { required, ..self }
    }

    /// Returns the changes that the view of the next page must have.
    pub fn required(&self) -> &VersionVector {
        &self.required
    }

    /// Returns the position after which the scan resumes, or `None` if the cursor is of another order.
    /// Untagged cursors of earlier releases match the ordinary scan of any table.
    pub fn position_in(&self, order: &ScanOrder) -> Option<&[u8]> {
        let tag = self.separate_tag.as_ref().map(<[u8; TAG_BYTES]>::as_slice);
        let fits = match tag.or_else(|| embedded_tag(&self.position)) {
            Some(tag) => tag == order.tag(),
            None => *order == ScanOrder::by_key(order.table),
        };
        fits.then_some(&self.position)
    }
}

/// Encodes a cursor as URL-safe text.
pub fn encode_cursor(cursor: &ScanCursor) -> Result<String, EncodeError> {
    let (version, mut content) = if cursor.required.is_empty() {
        (cursor.version, Vec::new())
    } else {
        let changes = (cursor.version, encode_vector(&cursor.required)?);
        (WITH_CHANGES, append(WHAT, Vec::new(), &changes)?)
    };
    content.extend(cursor.separate_tag.iter().flatten().chain(&cursor.position));
    let checksum = crc32c::crc32c(&content).to_le_bytes();
    Ok(URL_SAFE_NO_PAD.encode([&[version], &checksum[..], &content].concat()))
}

/// Validates untrusted text: the inverse of [`encode_cursor`].
pub fn decode_cursor(text: &str) -> Result<ScanCursor, DecodeError> {
    // Reject oversized text before decoding it. Four characters carry three bytes.
    const CHARS_MAX: usize = (5 + CHANGES_BYTES + TAG_BYTES + Index::ENTRY_BYTES).div_ceil(3) * 4;
    if text.len() > CHARS_MAX {
        return Err(DecodeError::TooLarge { what: WHAT, actual: text.len(), max: CHARS_MAX });
    }
    let malformed = DecodeError::Malformed { what: WHAT };
    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| malformed.clone())?;
    let (version, checked) = bytes.split_first().ok_or(DecodeError::EndsEarly)?;
    let (checksum, content) = checked.split_first_chunk().ok_or(DecodeError::EndsEarly)?;
    let ((version, required), rest) = match *version {
        WITH_CHANGES => match take::<(u8, VectorV1)>(WHAT, content)? {
            ((_, required), _) if required.is_empty() => return Err(malformed),
            taken => taken,
        },
        version => ((version, Vec::new()), content),
    };
    let (separate_tag, position) = match version {
        PLAIN => (None, rest),
        WITH_TAG | WITH_ORDER => {
            let (tag, position) = rest.split_first_chunk().ok_or(DecodeError::EndsEarly)?;
            (Some(*tag), position)
        }
        version => return Err(DecodeError::UnknownVersion { what: WHAT, version }),
    };
    if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
        return Err(malformed);
    }
    let is_key = core::str::from_utf8(position).is_ok_and(|position| Key::stored(position).is_ok());
    if !is_key && (version != WITH_ORDER || position.is_empty()) {
        return Err(malformed);
    }
    Ok(ScanCursor::new(version, position, separate_tag).requiring(decode_vector(required)?))
}

fn embedded_tag(position: &[u8]) -> Option<&[u8]> {
    let [begin, end] = TAG_DELIMITERS;
    let tagged = position.strip_suffix(end)?;
    let (rest, tag) = tagged.split_at_checked(tagged.len().checked_sub(TAG_BYTES)?)?;
    rest.ends_with(begin).then_some(tag)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, ReplicaId};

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
            let text = encode_cursor(&cursor).unwrap();
            let bytes = URL_SAFE_NO_PAD.decode(&text).unwrap();
            assert_eq!(bytes[0], version, "{last:?}");
            assert_eq!(decode_cursor(&text), Ok(cursor.clone()));
            assert_eq!(cursor.position_in(&ScanOrder::by_key(table(2))), None, "{last:?}");
            let position = cursor.position_in(&ScanOrder::by_key(table(1))).unwrap();
            assert!(last.as_bytes() <= position && position < next.as_bytes(), "{last:?}");
        }
    }

    #[test]
    fn an_untagged_cursor_matches_the_ordinary_scan_of_any_table() {
        for position in ["alice", "a\0\0\u{2}12345678901\u{3}", "\u{3}"].map(str::as_bytes) {
            let plain = ScanCursor::new(PLAIN, position, None);
            let cursor = decode_cursor(&encode_cursor(&plain).unwrap()).unwrap();
            for order in [1, 2].map(table).map(ScanOrder::by_key) {
                assert_eq!(cursor.position_in(&order), Some(position));
                let reverse = ScanOrder { direction: Direction::Descending, ..order };
                assert_eq!(cursor.position_in(&reverse), None);
            }
        }
    }

    #[test]
    fn a_cursor_matches_only_its_table_index_and_direction() {
        let entry = [0xfe; Index::ENTRY_BYTES];
        let mut orders = Vec::new();
        for index in [None, Some(IndexId([1; 16])), Some(IndexId([2; 16]))] {
            for direction in [Direction::Ascending, Direction::Descending] {
                orders.extend([1, 2].map(|seq| ScanOrder { table: table(seq), index, direction }));
            }
        }
        for order in &orders {
            let cursor =
                decode_cursor(&encode_cursor(&ScanCursor::after(order, &entry)).unwrap()).unwrap();
            for other in &orders {
                assert_eq!(cursor.position_in(other), (other == order).then_some(&entry[..]));
            }
        }
    }

    #[test]
    fn no_changed_character_goes_unnoticed() {
        for (next, seq) in [("bob", 0), ("alice\0", 0), ("bob", 7), ("alice\0", 7)] {
            let required = [(table(1).0.replica, seq)].into_iter().filter(|_| seq > 0).collect();
            let cursor =
                ScanCursor::between(&table(1), &key("alice"), &key(next)).requiring(required);
            let text = encode_cursor(&cursor).unwrap();
            assert_eq!(decode_cursor(&text), Ok(cursor));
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
        let long = "A".repeat(1 << 18);
        for text in [
            "",
            "A",
            "AQ",
            "null",
            &long,
            &sealed(5, b"a"),
            &sealed(WITH_CHANGES, b"\x04\0a"),
            &sealed(WITH_TAG, b"123456789012"),
        ] {
            assert!(decode_cursor(text).is_err(), "{text}");
        }
        for position in [&b""[..], b"..", b"\xff"] {
            assert!(decode_cursor(&sealed(PLAIN, position)).is_err(), "{position:?}");
        }
    }
}
