//! The reader returns durable frames on any thread, concurrently with appends.
//!
//! Reads through one clone are serialized: give each thread its own.

use std::{io, sync::Arc};

use parking_lot::Mutex;

use super::bases::Bases;
use super::cache::FrameCache;
use super::frame::{FrameRole, FrameTag};
use super::read_ahead::{ReadAhead, ReadAheadBuffer};
use super::segment::FileKind;
use super::view::{FrameLocation, SharedView};
use super::{JournalPosition, ReadError, SegmentInfo, probe};
use crate::disk::{Disk, DiskFile};

/// A payload and its position in the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFrame {
    /// The start of this frame.
    pub position: JournalPosition,
    /// The start of the next frame, which may not exist yet.
    pub next: JournalPosition,
    /// The appended bytes. A store's reader has expanded a relative frame.
    pub payload: Vec<u8>,
}

/// The stored frames, in files or in a database.
pub(super) trait FrameSource: Send + core::fmt::Debug {
    /// Returns the frame at `location`, or `None` if no intact one starts there.
    fn read(&mut self, location: FrameLocation) -> io::Result<Option<StoredFrame>>;

    /// Returns a source for another reader.
    fn reopen(&self) -> Box<dyn FrameSource>;
}

/// The read side of a journal.
#[derive(Debug)]
pub struct JournalReader {
    source: Mutex<Box<dyn FrameSource>>,
    view: Arc<SharedView>,
    cache: Arc<FrameCache>,
    /// Set if the reader expands relative frames.
    bases: Option<Arc<Bases>>,
}

impl Clone for JournalReader {
    fn clone(&self) -> Self {
        let reader =
            Self::new(self.source.lock().reopen(), Arc::clone(&self.view), Arc::clone(&self.cache));
        Self { bases: self.bases.clone(), ..reader }
    }
}

impl JournalReader {
    pub(super) fn new(
        source: Box<dyn FrameSource>,
        view: Arc<SharedView>,
        cache: Arc<FrameCache>,
    ) -> Self {
        Self { source: Mutex::new(source), view, cache, bases: None }
    }

    /// Makes this reader and its clones expand the frames that a [`LogWriter`](crate::LogWriter) has stored.
    #[must_use]
    pub fn expanding(self) -> Self {
        Self { bases: Some(Arc::default()), ..self }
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
        self.view.load().durable().map(|segment| segment.file_bytes.max(segment.end.offset)).sum()
    }

    /// Returns the number of reads for peers that have failed since the journal was opened.
    pub fn failed_reads(&self) -> u64 {
        self.view.failed_reads()
    }

    /// Counts a failed read for a peer, and tells the writer its `segment`, if that is known.
    pub(crate) fn record_failed_read(&self, segment: Option<u64>) {
        self.view.record_failed_read(segment);
    }

    /// Returns the frame at `position`, or `None` at the durable end. The end of one segment is equivalent to
    /// the start of the next.
    pub fn read_at(&self, position: JournalPosition) -> Result<Option<StoredFrame>, ReadError> {
        match (self.read_stored(position)?, &self.bases) {
            (Some(frame), Some(bases)) => bases.expand(frame, |at| self.read_stored(at)).map(Some),
            (frame, _) => Ok(frame),
        }
    }

    fn read_stored(&self, position: JournalPosition) -> Result<Option<StoredFrame>, ReadError> {
        let Some(location) = self.view.load().locate(position)? else { return Ok(None) };
        if let Some(frame) = self.cache.at(location.position) {
            return Ok(Some(frame));
        }
        match self.source.lock().read(location) {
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

/// Reads frames from segment files.
///
/// Each frame names its segment, so a segment that is recycled during a read yields no frame, never wrong bytes.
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
