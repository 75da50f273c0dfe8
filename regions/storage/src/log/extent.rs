//! This module estimates a stream's size in the journal from segment heads alone.

use tombolo_causality::ReplicaId;
use tombolo_protocol::decode_position;
use tombolo_replication::Streams;

use super::malformed;
use crate::StorageError;
use crate::journal::JournalReader;

impl JournalReader {
    /// Estimates the size of `origin`'s changes after `after`, given the current stream positions `now`.
    ///
    /// Divides each segment's bytes evenly among its changes. Released segments do not count.
    pub fn bytes_after(
        &self,
        origin: &ReplicaId,
        after: u64,
        now: &Streams,
    ) -> Result<u64, StorageError> {
        let changes = |streams: &Streams| streams.iter().map(|(_, at)| at.seq).sum::<u64>();
        let mut end = now.clone();
        let mut bytes = 0;
        for segment in self.segments().iter().rev() {
            let begin = decode_position(&segment.head).map_err(malformed)?.streams;
            let first = begin.get(origin).seq;
            let wanted = end.get(origin).seq.saturating_sub(first.max(after));
            let all = changes(&end).saturating_sub(changes(&begin)).max(1);
            let length = segment.end.offset.saturating_sub(segment.start.offset);
            bytes += length.saturating_mul(wanted.min(all)) / all;
            if first <= after {
                break;
            }
            end = begin;
        }
        Ok(bytes)
    }
}
