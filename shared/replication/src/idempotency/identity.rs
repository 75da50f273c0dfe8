//! A request's identity holds the keys that recognize its repetition.
//!
//! A record's key hashes the request's canonical path, without its query. The query only says what to wait for and how
//! long, and a client that backs off changes it.
//!
//! Earlier releases hashed the raw target, including its query, and a region without tokens hashes no principal. Such
//! records last as long as any other, so a lookup always tries both keys. No region then needs to know when the last
//! one was upgraded or turned tokens on. New records never use the legacy key.

use core::num::NonZeroU32;

use super::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use crate::{Key, RunningHash};

/// An idempotent request with all keys under which it may be recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestIdentity {
    /// The request, with the key for a new record.
    pub request: IdempotentRequest,
    /// The key that earlier releases used, if it differs. For a principal, it is the key without an owner.
    pub legacy_key: Option<IdempotencyKeyHash>,
    /// The shorter life that the client has asked for. A repetition may ask for another.
    pub life_s: Option<NonZeroU32>,
}

impl From<IdempotentRequest> for RequestIdentity {
    fn from(request: IdempotentRequest) -> Self {
        Self { request, legacy_key: None, life_s: None }
    }
}

impl IdempotencyKeyHash {
    fn of_part(self, part: &[u8]) -> Self {
        Self(RunningHash(self.0).after(part).0)
    }

    pub(super) fn of_sub_batch(self, start: usize) -> Self {
        self.of_part(&(start as u64).to_le_bytes())
    }
}

impl RequestIdentity {
    /// Returns the keys under which the request may be recorded, the current one first.
    pub fn keys(&self) -> impl Iterator<Item = IdempotencyKeyHash> + use<> {
        core::iter::once(self.request.key).chain(self.legacy_key)
    }

    /// Derives the identity of one `part` of the request, under each of its keys.
    #[must_use]
    pub fn of_part(self, part: &[u8]) -> Self {
        self.derived(|key| key.of_part(part))
    }

    fn derived(self, derive: impl Fn(IdempotencyKeyHash) -> IdempotencyKeyHash) -> Self {
        let request = IdempotentRequest { key: derive(self.request.key), ..self.request };
        Self { request, legacy_key: self.legacy_key.map(derive), ..self }
    }

    /// Derives the identity of a batch's entries in `table`, which have these `keys`.
    ///
    /// The keys count as content. A changed grant lets other entries through, whose places no record describes.
    #[must_use]
    pub fn of_table<'k>(self, table: &str, keys: impl Iterator<Item = &'k Key>) -> Self {
        let mut content = Vec::new();
        for key in keys.map(Key::as_str) {
            content.extend((key.len() as u64).to_le_bytes());
            content.extend(key.as_bytes());
        }
        let mut derived = self.of_part(table.as_bytes());
        derived.request.hash = RequestHash(RunningHash(self.request.hash.0).after(&content).0);
        derived
    }

    /// Derives the identity of the sub-batch that begins after `start` entries of its table.
    #[must_use]
    pub fn of_sub_batch(self, start: usize) -> Self {
        self.derived(|key| key.of_sub_batch(start))
    }
}
