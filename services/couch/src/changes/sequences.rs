//! A snapshot that is put back gives old sequence numbers to new changes. A client's sequence would then skip them.
//!
//! So a sequence carries the [ids of the starts](tombolo_replication::StartRecords) that wrote its changes. A client
//! whose sequence has seen a lost change starts from the beginning. That costs a device a whole pull, so a change that
//! is only missing here does not count as lost.

use tombolo_causality::StartTags;
use tombolo_region::RestrictedRegion;

use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::sequence::{Sequence, SequenceCodec};

/// The reader and writer of the sequences in one request.
pub(super) struct ClientSequences {
    codec: SequenceCodec,
    region: RestrictedRegion,
    /// The tags of the client's sequence. Those that this region cannot check go on to the next.
    tags: StartTags,
}

impl ClientSequences {
    pub(super) fn new(db: &CouchDatabase) -> Self {
        Self { codec: db.codec(), region: db.caller.region().clone(), tags: StartTags::new() }
    }

    /// Decodes the sequence from which the client continues.
    pub(super) async fn resume(&mut self, since: &str) -> Result<Sequence, CouchError> {
        let (sequence, tags) = self.codec.decode(since)?;
        if self.region.has_lost(&tags).await {
            return Ok(Sequence::default());
        }
        self.tags = tags;
        Ok(sequence)
    }

    /// Returns true if this region has learned since [`Self::resume`] that the client's sequence saw a lost change.
    pub(super) async fn has_lost(&self) -> bool {
        self.region.has_lost(&self.tags).await
    }

    pub(super) fn encode(&self, sequence: &Sequence) -> Result<String, CouchError> {
        let view = self.region.view();
        let tags = view.catalog().starts().retag(&sequence.named(), &self.tags, view.vector());
        self.codec.encode(sequence, &tags)
    }
}
