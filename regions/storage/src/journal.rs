//! The journal stores opaque payloads in append-only segment files.
//!
//! ```text
//!   Journal (one owner)                              JournalReader (many, any thread)
//!     append ─▶ frame, one write                        read_at, frames, segments
//!     sync ───▶ fdatasync ─▶ publishes the durable end ─────▶ never reads past it
//!     release_before ─▶ Recycler (another thread): recycles old segments, readies the next
//!
//!   journal/00000000000000000007.log   [head frame][frame][frame] … zeros or stale frames
//!   journal/00000000000000000008.log   the next one, zero-filled ahead of use
//!   journal/00000000000000000003.spare a released one, waiting to become the next
//! ```
//!
//! Guarantees:
//!
//! - Frames covered by [`Journal::sync`] survive any crash, intact and in order, or [`Journal::open`] reports
//!   the damage. Durable data is never truncated silently.
//! - A crash keeps a prefix of the unsynced frames. Every recovered frame is durable from then on.
//! - A failed write or sync poisons the journal: all later calls fail, and nothing is retried.
//! - A full disk changes nothing. It surfaces while a segment is prepared or, on a copy-on-write file system,
//!   during a write. The frame is then not appended.
//!
//! Damage to the very last durable frame looks like a torn tail. The owner can still detect it: a position
//! stored elsewhere then lies past the end, and reading it fails.
//!
//! A journal in a database has the same reader, and the same [`JournalStore`].
//!
//! Deliberately absent: compression, timers, threads and expiry by age. Payloads have no format here, except that a
//! store's reader expands relative frames.

mod bases;
mod cache;
mod error;
mod frame;
mod probe;
mod read_ahead;
mod reader;
mod recovery;
mod recycler;
mod remote;
mod rows;
pub(crate) mod segment;
mod store;
mod tail;
mod view;
mod writer;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use error::{AppendError, OpenError, ReadError};
pub use frame::PAYLOAD_BYTES_MAX;
pub use reader::{JournalReader, StoredFrame, StoredFrames};
pub use recycler::Recycler;
pub(crate) use remote::{FollowedJournal, RemoteJournal};
pub use segment::SegmentInfo;
pub use store::JournalStore;
pub use writer::Journal;

/// The default segment size. Full load fills one in a few hundred milliseconds, and a restart scans one.
pub const SEGMENT_BYTES_DEFAULT: u64 = 16 << 20;

/// The default number of spares: one for the next segment and one for a burst.
pub const SPARES_MAX_DEFAULT: usize = 2;

/// The default frame cache size: half a second of writes at full load.
pub const NEWEST_BYTES_DEFAULT: usize = 4 << 20;

/// The smallest segment size. A smaller segment would hold little besides its head.
pub const SEGMENT_BYTES_MIN: u64 = 4096;

/// A frame boundary, in journal order. It identifies the same frame for as long as its segment is retained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JournalPosition {
    /// The segment number. Numbers start at 1 and are never reused.
    pub segment: u64,
    /// Bytes from the start of the segment.
    pub offset: u64,
}

impl fmt::Display for JournalPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.segment, self.offset)
    }
}

/// The configuration of a journal.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// The size of new segments, a multiple of 8. Existing segments of other sizes stay readable. An
    /// oversized payload gets a larger segment of its own.
    pub segment_bytes: u64,
    /// The most released segments kept for reuse.
    pub spares_max: usize,
    /// The memory limit for the cache of the newest frames.
    pub newest_bytes_max: usize,
    /// A secret random number. A new journal writes it into every frame, so that no crafted payload can pass
    /// for a frame. An existing journal keeps its original nonce.
    pub nonce: u64,
}

impl JournalOptions {
    /// Returns the defaults with this nonce.
    pub fn new(nonce: u64) -> Self {
        Self {
            segment_bytes: SEGMENT_BYTES_DEFAULT,
            spares_max: SPARES_MAX_DEFAULT,
            newest_bytes_max: NEWEST_BYTES_DEFAULT,
            nonce,
        }
    }

    fn check(&self) -> Result<(), OpenError> {
        if self.segment_bytes < SEGMENT_BYTES_MIN || !self.segment_bytes.is_multiple_of(8) {
            return Err(OpenError::SegmentBytes { segment_bytes: self.segment_bytes });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{Arc, mpsc},
        thread,
    };

    use super::{segment::FOLDER, *};
    use crate::disk::{Disk, RealDisk};

    const FRAMES: u64 = 400;

    fn payload(number: u64) -> Vec<u8> {
        number.to_le_bytes().repeat(40)
    }

    /// Follows the journal to its last frame. Returns the numbers of frames read and missed.
    fn follow(reader: &JournalReader, synced: &mpsc::Receiver<()>) -> (u64, u64) {
        let mut position = reader.first();
        let mut next = 0;
        let mut read = 0;
        while next < FRAMES {
            match reader.read_at(position) {
                Ok(Some(frame)) => {
                    let number = u64::from_le_bytes(*frame.payload.first_chunk().unwrap());
                    assert!(number >= next);
                    assert_eq!(frame.payload, payload(number));
                    (position, next, read) = (frame.next, number + 1, read + 1);
                }
                Ok(None) => synced.recv().unwrap(),
                Err(ReadError::Released { first, .. }) => position = first,
                Err(error) => panic!("{error}"),
            }
        }
        (read, FRAMES - read)
    }

    /// The recycler and the readers run on their own threads, so segments are recycled during reads.
    #[test]
    fn every_frame_is_read_or_reported_as_released() {
        let directory = tempfile::tempdir().unwrap();
        let disk = Arc::new(RealDisk::open(directory.path()).unwrap());
        let options = JournalOptions {
            segment_bytes: SEGMENT_BYTES_MIN,
            spares_max: 2,
            newest_bytes_max: 0,
            nonce: 7,
        };
        let (mut journal, reader) =
            Journal::open(Arc::clone(&disk) as _, &options, Vec::new).unwrap();
        thread::scope(|scope| {
            let (wake, woken) = mpsc::channel();
            let recycler = journal.recycler();
            scope.spawn(move || woken.iter().for_each(|()| recycler.run().unwrap()));
            let mut followers = Vec::new();
            let mut synced = Vec::new();
            for _ in 0..2 {
                let (sender, receiver) = mpsc::channel();
                let reader = reader.clone();
                synced.push(sender);
                followers.push(scope.spawn(move || follow(&reader, &receiver)));
            }
            for number in 0..FRAMES {
                journal.append(&[&payload(number)], Vec::new).unwrap();
                journal.sync().unwrap();
                journal.release_before(journal.end().segment.saturating_sub(2));
                wake.send(()).unwrap();
                // A follower exits after the last frame, so the send may fail.
                for sender in &synced {
                    sender.send(()).ok();
                }
            }
            drop(wake);
            for follower in followers {
                let (read, missed) = follower.join().unwrap();
                assert_eq!(read + missed, FRAMES);
                assert!(read > 0);
            }
        });
        assert!(reader.first().segment > 30);
        assert!(disk.list(FOLDER).unwrap().len() <= 3 + 2 + 1);
    }
}
