//! This module walks every change that the journal retains.

use tombolo_protocol::{JournalFrame, JournalRecord, decode_change, decode_position};
use tombolo_replication::{SealedChange, StreamPosition, Streams};

use super::malformed;
use crate::StorageError;
use crate::journal::JournalReader;

/// A retained change and its stream position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetainedChange {
    /// The stream position before the change.
    pub before: StreamPosition,
    /// The change.
    pub sealed: SealedChange,
}

impl JournalReader {
    /// Calls `visit` for each change in journal order, and returns the stream positions before the first.
    /// Reads the whole journal.
    pub fn each_change(
        &self,
        mut visit: impl FnMut(RetainedChange) -> Result<(), StorageError>,
    ) -> Result<Streams, StorageError> {
        let segments = self.segments();
        let head = segments.first().map(|segment| decode_position(&segment.head));
        let first = head.transpose().map_err(malformed)?.unwrap_or_default().streams;
        let mut streams = first.clone();
        for frame in self.frames(self.first()) {
            let frame = frame?;
            for record in JournalFrame::decode(&frame.payload).map_err(malformed)?.records() {
                match record.map_err(malformed)? {
                    JournalRecord::Change(bytes) => {
                        let change = decode_change(bytes).map_err(malformed)?;
                        let replica = change.dot.replica;
                        let before = streams.get(&replica);
                        if change.dot.seq != before.seq + 1 {
                            continue;
                        }
                        streams.advance(replica, bytes);
                        let sealed = SealedChange { change, bytes: bytes.into() };
                        visit(RetainedChange { before, sealed })?;
                    }
                    JournalRecord::Position(bytes) => {
                        let adopted = decode_position(bytes).map_err(malformed)?.streams;
                        for (replica, at) in adopted.iter() {
                            if at.seq > streams.get(&replica).seq {
                                streams.set(replica, at);
                            }
                        }
                    }
                    _ => {}
                }
            }
        }
        Ok(first)
    }
}
