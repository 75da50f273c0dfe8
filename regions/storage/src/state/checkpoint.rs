//! The checkpoint tells which changes the state holds. It is stored as a few named values.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_protocol::{
    RegionPosition, decode_catalog, decode_committed, decode_exceptions, decode_position,
    decode_version, encode_catalog, encode_committed, encode_exceptions, encode_position,
    encode_version,
};
use tombolo_replication::tentative::CommittedWrites;
use tombolo_replication::{Catalog, Exceptions};

use crate::StorageError;
use crate::journal::JournalPosition;

const POSITION: &str = "position";
const REPLAY_FROM: &str = "replay_from";
const CATALOG: &str = "catalog";
const EXCEPTIONS: &str = "exceptions";
const JOINED: &str = "joined";
const COMMITTED: &str = "committed";

/// A name with its new value, or without one if it is removed.
type NamedValue = (&'static str, Option<Vec<u8>>);

/// The position and the metadata of the materialized state.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct StateCheckpoint {
    pub(crate) position: RegionPosition,
    pub(crate) catalog: Catalog,
    pub(crate) exceptions: Arc<Exceptions>,
    /// The combined context of joined states, if a state transfer has put it ahead of `position`.
    pub(crate) joined: VersionVector,
    pub(crate) committed: CommittedWrites,
    /// The start of replay, or `None` if no layer was ever materialized.
    pub(crate) replay_from: Option<JournalPosition>,
}

impl StateCheckpoint {
    pub(super) fn read(
        value: impl Fn(&str) -> Result<Option<Vec<u8>>, StorageError>,
    ) -> Result<Self, StorageError> {
        let decode = |what| move |source| StorageError::Decode { what, source };
        let mut checkpoint = Self::default();
        if let Some(bytes) = value(POSITION)? {
            checkpoint.position = decode_position(&bytes).map_err(decode("position"))?;
        }
        if let Some(bytes) = value(CATALOG)? {
            checkpoint.catalog = decode_catalog(&bytes).map_err(decode("catalog"))?;
        }
        if let Some(bytes) = value(EXCEPTIONS)? {
            checkpoint.exceptions =
                Arc::new(decode_exceptions(&bytes).map_err(decode("exceptions"))?);
        }
        if let Some(bytes) = value(JOINED)? {
            let text = str::from_utf8(&bytes).unwrap_or_default();
            checkpoint.joined = decode_version(text).map_err(decode("joined"))?;
        }
        if let Some(bytes) = value(COMMITTED)? {
            checkpoint.committed = decode_committed(&bytes).map_err(decode("committed writes"))?;
        }
        if let Some(bytes) = value(REPLAY_FROM)? {
            let (segment, offset) = postcard::from_bytes(&bytes).map_err(malformed)?;
            checkpoint.replay_from = Some(JournalPosition { segment, offset });
        }
        Ok(checkpoint)
    }

    /// Returns the values to write. Skips the catalog if it equals `before`.
    pub(super) fn values(&self, before: &Catalog) -> Result<Vec<NamedValue>, StorageError> {
        let mut values = vec![(POSITION, Some(encode_position(&self.position)?))];
        if *before != self.catalog {
            values.push((CATALOG, Some(encode_catalog(&self.catalog)?)));
        }
        // Exceptions are few and never removed, so rewrite them all.
        if !self.exceptions.is_empty() {
            values.push((EXCEPTIONS, Some(encode_exceptions(&self.exceptions)?)));
        }
        let joined = (!self.joined.is_empty()).then(|| encode_version(&self.joined)).transpose()?;
        values.push((JOINED, joined.map(String::into_bytes)));
        let committed = Some(&self.committed).filter(|it| **it != CommittedWrites::default());
        values.push((COMMITTED, committed.map(encode_committed).transpose()?));
        if let Some(JournalPosition { segment, offset }) = self.replay_from {
            values.push((
                REPLAY_FROM,
                Some(postcard::to_stdvec(&(segment, offset)).map_err(malformed)?),
            ));
        }
        Ok(values)
    }
}

fn malformed(_: postcard::Error) -> StorageError {
    StorageError::Mismatched { detail: "the state has a malformed journal position".to_owned() }
}
