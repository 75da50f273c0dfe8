//! A region's name has a small fixed size, so it is cheap to copy and compare.

use core::cmp::Ordering;
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A datacenter's name, such as `us-east`: 1 to 24 bytes of `[a-z][a-z0-9-]*`.
///
/// It is stored inline and zero-padded, so it never allocates. It sorts like its text.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct RegionId([u8; RegionId::BYTES_MAX]);

/// An invalid region name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RegionIdError {
    /// The name is empty or exceeds [`RegionId::BYTES_MAX`] bytes.
    #[error("a region name must have 1 to {max} bytes, not {actual}", max = RegionId::BYTES_MAX)]
    Length {
        /// The name's length in bytes.
        actual: usize,
    },
    /// The name does not match `[a-z][a-z0-9-]*`.
    #[error("a region name must start with a letter and contain only a-z, 0-9 and -")]
    Alphabet,
}

impl RegionId {
    /// The longest name, in bytes.
    pub const BYTES_MAX: usize = 24;

    /// Validates `name`.
    pub fn new(name: &str) -> Result<Self, RegionIdError> {
        Self::from_bytes(name.as_bytes())
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, RegionIdError> {
        if bytes.is_empty() || bytes.len() > Self::BYTES_MAX {
            return Err(RegionIdError::Length { actual: bytes.len() });
        }
        let is_allowed = |b: &u8| b.is_ascii_lowercase() || b.is_ascii_digit() || *b == b'-';
        if !bytes[0].is_ascii_lowercase() || !bytes.iter().all(is_allowed) {
            return Err(RegionIdError::Alphabet);
        }
        let mut padded = [0; Self::BYTES_MAX];
        padded[..bytes.len()].copy_from_slice(bytes);
        Ok(Self(padded))
    }

    /// Returns the name as three words, for hashing.
    #[inline]
    pub fn to_words(self) -> [u64; Self::BYTES_MAX / 8] {
        const {
            assert!(Self::BYTES_MAX == 24);
        }
        let (words, _) = self.0.as_chunks::<8>();
        let word = |nth: usize| u64::from_be_bytes(words[nth]);
        [word(0), word(1), word(2)]
    }

    /// Returns the name.
    pub fn as_str(&self) -> &str {
        // The name is ASCII by construction, so the fallback is unreachable.
        core::str::from_utf8(self.as_bytes()).unwrap_or_default()
    }

    fn as_bytes(&self) -> &[u8] {
        let end = self.0.iter().position(|b| *b == 0).unwrap_or(Self::BYTES_MAX);
        &self.0[..end]
    }
}

/// Compares three words in registers. Comparing bytes would cost a function call.
impl Ord for RegionId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let ([first, second, third], theirs) = (self.to_words(), other.to_words());
        first.cmp(&theirs[0]).then(second.cmp(&theirs[1])).then(third.cmp(&theirs[2]))
    }
}

impl PartialOrd for RegionId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl FromStr for RegionId {
    type Err = RegionIdError;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::new(name)
    }
}

impl fmt::Display for RegionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for RegionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Binary formats use bytes rather than text: every change names regions, and the alphabet check makes UTF-8
/// validation redundant. `tombolo-protocol` encodes both alike.
impl Serialize for RegionId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_str(self.as_str())
        } else {
            serializer.serialize_bytes(self.as_bytes())
        }
    }
}

impl<'de> Deserialize<'de> for RegionId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Name;
        impl serde::de::Visitor<'_> for Name {
            type Value = RegionId;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a region name, such as us-east")
            }

            fn visit_str<E: serde::de::Error>(self, name: &str) -> Result<RegionId, E> {
                RegionId::new(name).map_err(E::custom)
            }

            fn visit_bytes<E: serde::de::Error>(self, name: &[u8]) -> Result<RegionId, E> {
                RegionId::from_bytes(name).map_err(E::custom)
            }
        }
        if deserializer.is_human_readable() {
            deserializer.deserialize_str(Name)
        } else {
            deserializer.deserialize_bytes(Name)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_round_trips() {
        for name in ["a", "us-east", "us-west-california", "abcdefghijklmnopqrstuvwx"] {
            assert_eq!(RegionId::new(name).unwrap().as_str(), name);
        }
    }

    #[test]
    fn names_outside_the_alphabet_are_refused() {
        assert_eq!(RegionId::new(""), Err(RegionIdError::Length { actual: 0 }));
        let long = "a".repeat(25);
        assert_eq!(RegionId::new(&long), Err(RegionIdError::Length { actual: 25 }));
        for name in ["-a", "1a", "US", "a_b", "a\0", "é"] {
            assert_eq!(RegionId::new(name), Err(RegionIdError::Alphabet), "{name:?}");
        }
    }

    #[test]
    fn ids_sort_like_their_text() {
        let ids = ["ab", "a", "a-b", "b"].map(|n| RegionId::new(n).unwrap());
        let mut sorted = ids;
        sorted.sort();
        assert_eq!(sorted.map(|r| r.to_string()), ["a", "a-b", "ab", "b"]);
    }
}
