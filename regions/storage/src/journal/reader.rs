//! The reader returns durable frames on any thread, concurrently with appends.
//!
//! Each frame names its segment, so a segment that is recycled during a read yields [`ReadError::Released`],
//! never wrong bytes. Reads through one clone are serialized: give each thread its own.

use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
};

use arc_swap::ArcSwap;

use super::{
    JournalPosition, ReadError, SegmentInfo,
    cache::FrameCache,
    frame::FrameRole,
    probe,
    read_ahead::{ReadAhead, ReadAheadBuffer},
    segment::FileKind,
    view::{FrameLocation, JournalView},
};
use crate::disk::{Disk, DiskFile};

/// A payload and its position in the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFrame {
    /// The start of this frame.
    pub position: JournalPosition,
    /// The start of the next frame, which may not exist yet.
    pub next: JournalPosition,
    /// The appended bytes.
    pub payload: Vec<u8>,
}

/// The read side of a journal.
#[derive(Debug)]
pub struct JournalReader {
    disk: Arc<dyn Disk>,
    view: Arc<ArcSwap<JournalView>>,
    cache: Arc<FrameCache>,
    nonce: u64,
    /// The most recently read segment. Most readers are sequential, so one open file is enough.
    open: Mutex<Option<OpenSegment>>,
}

#[derive(Debug)]
struct OpenSegment {
    segment: u64,
    file: Arc<dyn DiskFile>,
    buffer: ReadAheadBuffer,
}

impl Clone for JournalReader {
    fn clone(&self) -> Self {
        let (disk, view) = (Arc::clone(&self.disk), Arc::clone(&self.view));
        Self::new(disk, view, Arc::clone(&self.cache), self.nonce)
    }
}

impl JournalReader {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        view: Arc<ArcSwap<JournalView>>,
        cache: Arc<FrameCache>,
        nonce: u64,
    ) -> Self {
        Self { disk, view, cache, nonce, open: Mutex::new(None) }
    }

    /// Returns the oldest readable position.
    pub fn first(&self) -> JournalPosition {
        self.view.load().first()
    }

    /// Returns the position after the last durable frame. It never decreases.
    pub fn end(&self) -> JournalPosition {
        self.view.load().end
    }

    /// Returns the retained segments, oldest first. There is at least one.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        self.view.load().durable().collect()
    }

    /// Returns the total file size of the retained segments. Spares and the prepared segment add at most
    /// `spares_max` + 1 files.
    pub fn retained_bytes(&self) -> u64 {
        self.view.load().durable().map(|segment| segment.file_bytes).sum()
    }

    /// Returns the frame at `position`, or `None` at the durable end. The end of one segment is equivalent to
    /// the start of the next.
    pub fn read_at(&self, position: JournalPosition) -> Result<Option<StoredFrame>, ReadError> {
        let Some(location) = self.view.load().locate(position)? else { return Ok(None) };
        if let Some(frame) = self.cache.at(location.position) {
            return Ok(Some(frame));
        }
        match self.read(location) {
            Ok(Some(frame)) => Ok(Some(frame)),
            Ok(None) => Err(self
                .released_or(location.position, |position| ReadError::FrameDamaged { position })),
            Err(source) => Err(self.released_or(location.position, |position| ReadError::Io {
                segment: position.segment,
                source,
            })),
        }
    }

    /// Iterates from `position` until it reaches the current durable end or an error.
    pub fn frames(&self, position: JournalPosition) -> StoredFrames<'_> {
        StoredFrames { reader: self, next: Some(position) }
    }

    fn read(
        &self,
        FrameLocation { position, limit }: FrameLocation,
    ) -> io::Result<Option<StoredFrame>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let OpenSegment { file, buffer, .. } = match &mut *open {
            Some(open) if open.segment == position.segment => open,
            other => other.insert(self.open(position.segment)?),
        };
        let mut ahead = ReadAhead { file: &**file, limit, buffer };
        let expected = |tag: super::frame::FrameTag| {
            (tag.role, tag.segment, tag.nonce) == (FrameRole::Payload, position.segment, self.nonce)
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
            *open = None;
        }
        Ok(frame)
    }

    fn open(&self, segment: u64) -> io::Result<OpenSegment> {
        let file = self.disk.open(&FileKind::Log(segment).name())?;
        Ok(OpenSegment { segment, file, buffer: ReadAheadBuffer::default() })
    }

    /// Attributes a failed read to a concurrent release if the segment is gone.
    fn released_or(
        &self,
        position: JournalPosition,
        otherwise: impl FnOnce(JournalPosition) -> ReadError,
    ) -> ReadError {
        let first = self.first();
        if position.segment < first.segment {
            ReadError::Released { position, first }
        } else {
            otherwise(position)
        }
    }
}

/// The iterator returned by [`JournalReader::frames`].
#[derive(Debug)]
pub struct StoredFrames<'a> {
    reader: &'a JournalReader,
    next: Option<JournalPosition>,
}

impl Iterator for StoredFrames<'_> {
    type Item = Result<StoredFrame, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        let frame = self.reader.read_at(self.next?).transpose();
        match &frame {
            Some(Ok(frame)) => self.next = Some(frame.next),
            Some(Err(_)) => self.next = None,
            None => {}
        }
        frame
    }
}
