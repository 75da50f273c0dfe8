//! A client gets versions and positions with the [ids of the starts](tombolo_replication::StartRecords) that wrote them.
//!
//! Make the encoder after the read or the write, so that it knows each of those starts.

use tombolo_causality::{StartTags, VersionVector};
use tombolo_protocol::{EncodeError, encode_feed_position, encode_tagged, encode_version};
use tombolo_region::{ClientContext, Region};
use tombolo_replication::StartRecords;

/// The encoder of the versions and positions in one response.
#[derive(Debug)]
pub(crate) struct VersionEncoder(StartRecords);

/// Encodes the versions of a list. Items that one change has written often have the same.
pub(crate) struct VersionTexts {
    encoder: VersionEncoder,
    last: VersionVector,
    text: String,
}

impl VersionEncoder {
    /// Returns the encoder for changes that `region` has applied.
    pub(crate) fn local(region: &Region) -> Self {
        Self(region.data().borrow_view().catalog().starts().clone())
    }

    /// Returns the encoder for the results of `client`, which a peer may have served.
    pub(crate) fn new(region: &Region, client: &ClientContext) -> Self {
        Self(client.starts(region))
    }

    pub(crate) fn encode(&self, vector: &VersionVector) -> Result<String, EncodeError> {
        if self.0.is_empty() {
            encode_version(vector)
        } else {
            encode_tagged(vector, &self.0.tags(vector))
        }
    }

    /// Encodes a position of the feed. It keeps those of the `stranded` changes that it has not passed, or that are lost.
    pub(crate) fn encode_position(
        &self,
        position: &VersionVector,
        stranded: &StartTags,
    ) -> Result<String, EncodeError> {
        if stranded.is_empty() {
            return self.encode(position);
        }
        encode_feed_position(position, &self.0.retag(position, stranded, position))
    }
}

impl VersionTexts {
    pub(crate) fn new(encoder: VersionEncoder) -> Self {
        Self { encoder, last: VersionVector::new(), text: String::new() }
    }

    pub(crate) fn encode(&mut self, version: &VersionVector) -> Result<&str, EncodeError> {
        if self.text.is_empty() || self.last != *version {
            self.text = self.encoder.encode(version)?;
            self.last.clone_from(version);
        }
        Ok(&self.text)
    }
}
