//! A revision's id is its depth in the tree and a hash, as in `3-917fa23`.

use core::fmt;
use core::str::FromStr;
use std::sync::Arc;

use super::{RevisionBody, RevisionError};

/// The id of a revision. Ids sort by generation, then by the bytes of the hash.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RevisionId {
    generation: u64,
    hash: Arc<str>,
}

impl RevisionId {
    /// The longest hash. Clients choose their own.
    pub const HASH_BYTES_MAX: usize = 128;

    /// Validates an id. The generation is from 1 to 2⁵³ − 1, and the hash needs no escape in JSON.
    pub fn new(generation: u64, hash: &str) -> Result<Self, RevisionError> {
        let is_valid = (1..1 << 53).contains(&generation)
            && (1..=Self::HASH_BYTES_MAX).contains(&hash.len())
            && !hash.bytes().any(|byte| matches!(byte, ..b' ' | b'"' | b'\\'));
        is_valid.then(|| Self { generation, hash: hash.into() }).ok_or(RevisionError::InvalidId)
    }

    /// Returns the id of a local edit. Equal edits get the same id in every region and release.
    pub(super) fn of_edit(
        parent: Option<&Self>,
        body: &RevisionBody,
    ) -> Result<Self, RevisionError> {
        let mut hasher = blake3::Hasher::new();
        let mut part = |bytes: &[u8]| {
            hasher.update(&(bytes.len() as u64).to_be_bytes()).update(bytes);
        };
        part(parent.map(Self::to_string).unwrap_or_default().as_bytes());
        body.digest(&mut part);
        // CouchDB compares 32 hexadecimal digits as 16 bytes. Only in lower case does PouchDB's order agree.
        Self::new(Self::generation_after(parent), &hasher.finalize().to_hex()[..32])
    }

    pub(super) fn generation_after(parent: Option<&Self>) -> u64 {
        parent.map_or(1, |parent| parent.generation + 1)
    }

    /// Returns the number of revisions from the first one to this one.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns the part after the dash.
    pub fn hash(&self) -> &str {
        &self.hash
    }
}

impl FromStr for RevisionId {
    type Err = RevisionError;

    fn from_str(text: &str) -> Result<Self, RevisionError> {
        let parts = if text.starts_with('+') { None } else { text.split_once('-') };
        let (generation, hash) = parts.ok_or(RevisionError::InvalidId)?;
        Self::new(generation.parse().or(Err(RevisionError::InvalidId))?, hash)
    }
}

impl fmt::Display for RevisionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.generation, self.hash)
    }
}

impl fmt::Debug for RevisionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
