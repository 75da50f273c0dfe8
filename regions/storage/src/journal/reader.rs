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
    Position, ReadError, SegmentInfo,
    ahead::{Ahead, Piece},
    frame::Kind,
    newest::Newest,
    probe,
    segment::FileKind,
    view::{Place, View},
};
use crate::disk::{Disk, DiskFile};

/// A payload and its position in the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The start of this frame.
    pub position: Position,
    /// The start of the next frame, which may not exist yet.
    pub next: Position,
    /// The appended bytes.
    pub payload: Vec<u8>,
}

/// The read side of a journal.
#[derive(Debug)]
pub struct JournalReader {
    disk: Arc<dyn Disk>,
    view: Arc<ArcSwap<View>>,
    newest: Arc<Newest>,
    nonce: u64,
    /// The most recently read segment. Most readers are sequential, so one open file is enough.
    open: Mutex<Option<Open>>,
}

#[derive(Debug)]
struct Open {
    segment: u64,
    file: Arc<dyn DiskFile>,
    piece: Piece,
}

impl Clone for JournalReader {
    fn clone(&self) -> Self {
        let (disk, view) = (Arc::clone(&self.disk), Arc::clone(&self.view));
        Self::new(disk, view, Arc::clone(&self.newest), self.nonce)
    }
}

impl JournalReader {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        view: Arc<ArcSwap<View>>,
        newest: Arc<Newest>,
        nonce: u64,
    ) -> Self {
        Self { disk, view, newest, nonce, open: Mutex::new(None) }
    }

    /// Returns the oldest readable position.
    pub fn first(&self) -> Position {
        self.view.load().first()
    }

    /// Returns the position after the last durable frame. It never decreases.
    pub fn end(&self) -> Position {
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
    pub fn read_at(&self, position: Position) -> Result<Option<Frame>, ReadError> {
        let Some(place) = self.view.load().locate(position)? else { return Ok(None) };
        if let Some(frame) = self.newest.at(place.position) {
            return Ok(Some(frame));
        }
        match self.read(place) {
            Ok(Some(frame)) => Ok(Some(frame)),
            Ok(None) => {
                Err(self
                    .released_or(place.position, |position| ReadError::FrameDamaged { position }))
            }
            Err(source) => Err(self.released_or(place.position, |position| ReadError::Io {
                segment: position.segment,
                source,
            })),
        }
    }

    /// Iterates from `position` until it reaches the current durable end or an error.
    pub fn frames(&self, position: Position) -> Frames<'_> {
        Frames { reader: self, next: Some(position) }
    }

    fn read(&self, Place { position, limit }: Place) -> io::Result<Option<Frame>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let Open { file, piece, .. } = match &mut *open {
            Some(open) if open.segment == position.segment => open,
            other => other.insert(self.open(position.segment)?),
        };
        let mut ahead = Ahead { file: &**file, limit, piece };
        let expected = |stamp: super::frame::Stamp| {
            (stamp.kind, stamp.segment, stamp.nonce)
                == (Kind::Payload, position.segment, self.nonce)
        };
        let header = probe::header(&mut ahead, position.offset, limit)?;
        let frame = match header.filter(|header| expected(header.stamp)) {
            Some(header) => {
                let next = Position { offset: position.offset + header.frame_bytes(), ..position };
                let payload = probe::payload(&mut ahead, position.offset, &header)?;
                payload.map(|payload| Frame { position, next, payload })
            }
            None => None,
        };
        if frame.is_none() {
            // Drop the buffer, so that a retry reads the disk again.
            *open = None;
        }
        Ok(frame)
    }

    fn open(&self, segment: u64) -> io::Result<Open> {
        let file = self.disk.open(&FileKind::Log(segment).name())?;
        Ok(Open { segment, file, piece: Piece::default() })
    }

    /// Attributes a failed read to a concurrent release if the segment is gone.
    fn released_or(
        &self,
        position: Position,
        otherwise: impl FnOnce(Position) -> ReadError,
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
pub struct Frames<'a> {
    reader: &'a JournalReader,
    next: Option<Position>,
}

impl Iterator for Frames<'_> {
    type Item = Result<Frame, ReadError>;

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
