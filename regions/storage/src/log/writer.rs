//! The log writer appends groups to the journal, with their `deps` as differences from a base vector.
//!
//! A frame states the region's vector as the new base if it is the first of a segment or of a process, or if a stream
//! has begun. The segment's head cannot serve: it lacks the incarnations that began after it. A new segment for each
//! incarnation would fill the journal during an outage.

use tombolo_protocol::{BaseVector, RelativeFrame, encode_position};

use crate::journal::{AppendError, JournalPosition, JournalStore, PAYLOAD_BYTES_MAX};
use crate::{CommitGroup, StorageError};

/// The writer of one open journal's groups.
#[derive(Debug, Default)]
pub struct LogWriter {
    stated: Option<StatedBase>,
}

#[derive(Debug)]
struct StatedBase {
    base: BaseVector,
    /// The position of the frame that states `base`.
    position: JournalPosition,
    /// The number of the region's streams at that time.
    streams: usize,
}

impl LogWriter {
    /// Appends `group` as one frame, and returns the size of its stored payload. Durable only after a sync.
    ///
    /// After an error, the group may be repeated.
    pub fn append(
        &mut self,
        journal: &mut dyn JournalStore,
        group: &CommitGroup,
    ) -> Result<usize, StorageError> {
        let payload_bytes = group.payload.len();
        // Readers expand no frame beyond this size, however small it is stored.
        if payload_bytes > PAYLOAD_BYTES_MAX {
            return Err(AppendError::PayloadTooLarge { payload_bytes }.into());
        }
        journal.leave_damaged_segment();
        if group.changes == 0 {
            append_frame(journal, &group.payload, group)?;
            return Ok(payload_bytes);
        }
        let streams = &group.after().streams;
        if let Some(stated) = &self.stated
            && stated.streams == streams.iter().len()
            && stated.position.segment == journal.end().segment
        {
            let stated_at = Some(stated.position.offset);
            let payload = RelativeFrame::encode(&group.payload, &stated.base, stated_at)?;
            if journal.fits(payload.len()) {
                append_frame(journal, &payload, group)?;
                return Ok(payload.len());
            }
        }
        let base = BaseVector::new(streams.vector())?;
        let payload = RelativeFrame::encode(&group.payload, &base, None)?;
        let position = append_frame(journal, &payload, group)?;
        self.stated = Some(StatedBase { base, position, streams: streams.iter().len() });
        Ok(payload.len())
    }
}

/// Appends `payload`. Encodes a head only for a new segment, because a head lists every stream.
fn append_frame(
    journal: &mut dyn JournalStore,
    payload: &[u8],
    group: &CommitGroup,
) -> Result<JournalPosition, StorageError> {
    let head =
        if journal.fits(payload.len()) { Vec::new() } else { encode_position(group.before())? };
    Ok(journal.append(&[payload], &head)?)
}

#[cfg(test)]
mod tests;
