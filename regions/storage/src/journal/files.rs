//! This source reads frames from segment files.
//!
//! Each frame names its segment, so a segment that is recycled during a read yields no frame, never wrong bytes.

use std::io;
use std::sync::Arc;

use super::frame::{FrameRole, FrameTag};
use super::read_ahead::{ReadAhead, ReadAheadBuffer};
use super::reader::FrameSource;
use super::segment::FileKind;
use super::view::FrameLocation;
use super::{JournalPosition, StoredFrame, probe};
use crate::disk::{Disk, DiskFile};

#[derive(Debug)]
pub(super) struct SegmentFiles {
    disk: Arc<dyn Disk>,
    nonce: u64,
    /// The most recently read segment. Most readers are sequential, so one open file is enough.
    open: Option<OpenSegment>,
}

#[derive(Debug)]
struct OpenSegment {
    segment: u64,
    file: Arc<dyn DiskFile>,
    buffer: ReadAheadBuffer,
}

impl SegmentFiles {
    pub(super) fn new(disk: &Arc<dyn Disk>, nonce: u64) -> Self {
        Self { disk: Arc::clone(disk), nonce, open: None }
    }
}

impl FrameSource for SegmentFiles {
    fn read(
        &mut self,
        FrameLocation { position, limit }: FrameLocation,
    ) -> io::Result<Option<StoredFrame>> {
        let segment = position.segment;
        let OpenSegment { file, buffer, .. } = match &mut self.open {
            Some(open) if open.segment == segment => open,
            other => {
                let file = self.disk.open(&FileKind::Log(segment).name())?;
                other.insert(OpenSegment { segment, file, buffer: ReadAheadBuffer::default() })
            }
        };
        let mut ahead = ReadAhead { file: &**file, limit, buffer };
        let expected = |tag: FrameTag| {
            (tag.role, tag.segment, tag.nonce) == (FrameRole::Payload, segment, self.nonce)
        };
        let header = probe::header(&mut ahead, position.offset, limit)?;
        let frame = match header.filter(|header| expected(header.tag)) {
            Some(header) => {
                let next =
                    JournalPosition { offset: position.offset + header.frame_bytes(), ..position };
                let payload = probe::payload(&mut ahead, position.offset, &header)?;
                payload.map(|payload| StoredFrame { position, next, payload })
            }
            None => None,
        };
        if frame.is_none() {
            // Drop the buffer, so that a retry reads the disk again.
            self.open = None;
        }
        Ok(frame)
    }

    fn reopen(&self) -> Box<dyn FrameSource> {
        Box::new(Self::new(&self.disk, self.nonce))
    }
}
