//! A blob holds the bytes of an attachment, and is named by their BLAKE3 hash.
//!
//! CouchDB's MD5 digest cannot name them, because anyone can make two files with one digest.

use core::fmt;
use std::sync::Arc;

use crate::Path;

/// Shared bytes, or a stub that only names them.
#[derive(Clone)]
pub struct Blob {
    hash: [u8; 32],
    length: usize,
    bytes: Option<Arc<[u8]>>,
}

impl Blob {
    /// Hashes `bytes`.
    pub fn new(bytes: impl Into<Arc<[u8]>>) -> Self {
        let bytes = bytes.into();
        Self::from_checked(blake3::hash(&bytes).into(), bytes)
    }

    /// Wraps stored bytes. The caller must have verified a checksum.
    pub fn from_checked(hash: [u8; 32], bytes: Arc<[u8]>) -> Self {
        Self { hash, length: bytes.len(), bytes: Some(bytes) }
    }

    /// Names bytes that the item already holds.
    pub fn stub(hash: [u8; 32], length: usize) -> Self {
        Self { hash, length, bytes: None }
    }

    /// Returns the hash of the bytes.
    pub fn hash(&self) -> &[u8; 32] {
        &self.hash
    }

    /// Returns the number of bytes, also of a stub.
    pub fn length(&self) -> usize {
        self.length
    }

    /// Returns the bytes. A state holds a stub only if it is damaged, until a repair.
    pub fn bytes(&self) -> Option<&Arc<[u8]>> {
        self.bytes.as_ref()
    }

    /// Returns the number of bytes, or 0 for a stub.
    pub(super) fn held_bytes(&self) -> usize {
        self.bytes.as_ref().map_or(0, |bytes| bytes.len())
    }

    /// Returns the path of the blob's tombstone.
    pub(super) fn path(&self) -> Path {
        Path::from_checked(&format!("\"~{}\"", blake3::Hash::from(self.hash)))
    }
}

/// Never reads the bytes, which a thousand revisions may share.
impl PartialEq for Blob {
    fn eq(&self, other: &Self) -> bool {
        let name = |blob: &Self| (blob.hash, blob.length, blob.bytes.is_some());
        name(self) == name(other)
    }
}

impl Eq for Blob {}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.bytes.is_some() { "blob" } else { "stub" };
        write!(f, "{kind} {} of {} bytes", blake3::Hash::from(self.hash), self.length)
    }
}
