//! An archive continues a backup with the region's journal, so that a restore can reach a later time.
//!
//! ```text
//!   state.redb ◀─ piece 0 ◀─ piece 1 ◀─ … ◀─ an empty piece, which the next one replaces
//! ```
//!
//! The archive lies in its backup's folder, and is uploaded, pruned and erased with it. It reads durable frames on
//! another thread, so the write path does not know of it. Retention keeps the journal for it as for a peer.
//!
//! Each piece holds the frames up to one view, and the hash of what precedes it. Its header says where the journal goes
//! on, so the folder is the archive's only state. A piece gets its name once it is durable.
//!
//! An idle region writes an empty piece, which proves that nothing has happened up to its time. The next piece
//! replaces it, so idle time adds no files.

mod archived_backup;
mod name;
mod piece;
mod replay;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use tombolo_causality::{RegionId, ReplicaId};
use tombolo_protocol::{JournalFrame, JournalRecord, RegionPosition, change_stamp};
use tombolo_replication::{StreamPosition, Streams};

pub use self::archived_backup::{
    ArchivedBackup, ArchivedState, PieceFile, PieceFiles, PieceSource,
};
pub use self::name::PieceName;
pub use self::piece::PieceReader;
use self::piece::{PieceHash, PieceHeader, PieceWriter};
pub use self::replay::{ArchiveReplay, ReplayError, Replayed};
use crate::disk::Disk;
use crate::journal::{JournalPosition, JournalReader, ReadError};
use crate::metadata::small_file;
use crate::{StorageError, View};

/// The start of the names of an archive's files.
pub const FILE_PREFIX: &str = "changes.";
/// The piece that is being written.
const NEXT_FILE: &str = "changes.next";

/// A moment of a running region, at which a piece can end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivePoint {
    author: ReplicaId,
    journal: JournalPosition,
    position: RegionPosition,
    time_ms: u64,
    heard: BTreeMap<RegionId, u64>,
}

impl ArchivePoint {
    /// Describes `view`, which no state transfer may have left incomplete. The time must be read after the view.
    /// `heard` has, for each other member, a time before which the view has all its writes: the changes alone cannot
    /// tell an idle member from one that was cut off. All are in ms since 1970.
    pub fn new(
        view: &View,
        author: ReplicaId,
        time_ms: u64,
        heard: BTreeMap<RegionId, u64>,
    ) -> Self {
        let position = RegionPosition::clone(view.position());
        Self { author, journal: view.journal_end, position, time_ms, heard }
    }

    /// Returns its time, in ms since 1970.
    pub fn time_ms(&self) -> u64 {
        self.time_ms
    }

    /// Returns the end of its frames in the journal.
    pub fn journal(&self) -> JournalPosition {
        self.journal
    }
}

/// The reason why an archive cannot go on. Only a new backup begins another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveGap {
    /// The journal has exceeded its limit while the archive was behind, or the archive was off.
    #[error("the journal has released changes that were not archived")]
    Released,
    /// Some changes never entered the journal. The items of a state transfer have no order in time.
    #[error("a state transfer has brought changes that are not in the journal")]
    StateTransfer,
    /// The region was restored, or runs on an old copy of its disk.
    #[error("the journal does not continue the archived changes")]
    OtherHistory,
    /// The last piece cannot be read.
    #[error("the archive's last piece is corrupt")]
    Damaged,
}

/// A failure to add a piece.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// No retry can succeed.
    #[error(transparent)]
    Gap(#[from] ArchiveGap),
    /// The backup's folder has failed.
    #[error("cannot write the archive")]
    Disk(#[from] io::Error),
    /// The journal has failed.
    #[error(transparent)]
    Journal(StorageError),
}

impl From<ReadError> for ArchiveError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Released { .. } => ArchiveGap::Released.into(),
            ReadError::Io { .. } => Self::Journal(error.into()),
            _ => ArchiveGap::OtherHistory.into(),
        }
    }
}

/// The archive in one backup's folder. All calls block.
#[derive(Debug)]
pub struct Archive {
    disk: Arc<dyn Disk>,
    last: PieceName,
    /// The point at which the last piece ends.
    end: ArchivePoint,
    /// The hash of the last piece with frames, or else of the backup's position.
    hash: PieceHash,
}

impl Archive {
    /// Begins the archive of a backup whose view `point` describes. The backup's other files may come later.
    pub fn begin(disk: Arc<dyn Disk>, point: ArchivePoint) -> Result<Self, ArchiveError> {
        let hash = PieceHash::of_backup(&point.position)?;
        let header = PieceHeader { number: 0, previous: hash, end: point };
        let last = PieceName { number: 0, closed_ms: header.end.time_ms, earliest_ms: None };
        PieceWriter::create(&*disk, NEXT_FILE, &header)?.finish()?;
        publish(&*disk, last)?;
        Ok(Self { disk, last, end: header.end, hash })
    }

    /// Opens the archive in a backup's folder, if there is one, and removes what a crash has left.
    pub fn resume(disk: Arc<dyn Disk>) -> Result<Option<Self>, ArchiveError> {
        // The last process may have ended before a name was durable.
        disk.sync_dir("")?;
        small_file::remove(&*disk, NEXT_FILE)?;
        let names = PieceName::list(&*disk)?;
        let chain = PieceName::chain(names.iter().copied());
        let Some(&last) = chain.last() else { return Ok(None) };
        if names.iter().any(|name| name.number > last.number) {
            return Err(ArchiveGap::Damaged.into());
        }
        let (header, hash) = read_whole(&disk, last).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => ArchiveError::from(ArchiveGap::Damaged),
            _ => error.into(),
        })?;
        for replaced in names.iter().filter(|name| name.is_empty() && **name != last) {
            disk.remove(&replaced.to_string())?;
        }
        let hash = if last.is_empty() { header.previous } else { hash };
        Ok(Some(Self { disk, last, end: header.end, hash }))
    }

    /// Returns the name of the newest piece.
    pub fn last(&self) -> PieceName {
        self.last
    }

    /// Returns the position from which the archive still needs the journal.
    pub fn journal_end(&self) -> JournalPosition {
        self.end.journal
    }

    /// Adds the frames up to `point` as one piece; durable at return. After an error, [resume](Self::resume) the archive.
    pub fn add_piece(
        self,
        journal: &JournalReader,
        mut point: ArchivePoint,
    ) -> Result<Self, ArchiveError> {
        // A restart beside an absent peer begins a new incarnation too, but keeps the journal.
        if point.author != self.end.author && point.journal < self.end.journal {
            return Err(ArchiveGap::OtherHistory.into());
        }
        // A restart forgets when a member was last heard.
        for (&member, &before_ms) in &self.end.heard {
            let heard_ms = point.heard.entry(member).or_default();
            *heard_ms = before_ms.max(*heard_ms);
        }
        let number = self.last.number + u64::from(!self.last.is_empty());
        let header = PieceHeader { number, previous: self.hash, end: point };
        let written = self.write(journal, &header);
        if written.is_err() {
            small_file::remove(&*self.disk, NEXT_FILE)?;
        }
        let (name, hash) = written?;
        publish(&*self.disk, name)?;
        if self.last.is_empty() && self.last != name {
            self.disk.remove(&self.last.to_string())?;
        }
        let hash = if name.is_empty() { self.hash } else { hash };
        Ok(Self { last: name, end: header.end, hash, ..self })
    }

    fn write(
        &self,
        journal: &JournalReader,
        header: &PieceHeader,
    ) -> Result<(PieceName, PieceHash), ArchiveError> {
        let end = &header.end;
        let mut writer = PieceWriter::create(&*self.disk, NEXT_FILE, header)?;
        let mut scan = FrameScan::default();
        let mut at = self.end.journal;
        while at < end.journal
            && let Some(frame) = journal.read_at(at)?.filter(|frame| frame.position < end.journal)
        {
            scan.add(&frame.payload, end.time_ms)?;
            writer.add(&frame.payload)?;
            at = frame.next;
        }
        scan.check_continues(&self.end.position.streams, &end.position.streams)?;
        let name = PieceName {
            number: header.number,
            closed_ms: end.time_ms,
            earliest_ms: scan.earliest_ms,
        };
        Ok((name, writer.finish()?))
    }
}

fn publish(disk: &dyn Disk, name: PieceName) -> io::Result<()> {
    disk.rename(NEXT_FILE, &name.to_string())?;
    disk.sync_dir("")
}

fn read_whole(source: &dyn PieceSource, name: PieceName) -> io::Result<(PieceHeader, PieceHash)> {
    let mut reader = PieceReader::open(source.open_piece(name)?, name)?;
    while reader.next_frame()?.is_some() {}
    Ok((reader.header().clone(), reader.hash()))
}

/// A summary of the frames of one piece.
#[derive(Default)]
struct FrameScan {
    /// The position of each stream before its first change.
    starts: BTreeMap<ReplicaId, StreamPosition>,
    earliest_ms: Option<u64>,
}

impl FrameScan {
    /// A repair has no stamp, and counts as made at `closed_ms`.
    fn add(&mut self, payload: &[u8], closed_ms: u64) -> Result<(), ArchiveError> {
        let malformed = |error| ArchiveError::Journal(crate::log::malformed(error));
        let frame = JournalFrame::decode(payload).map_err(malformed)?;
        for start in &frame.starts {
            self.starts.entry(start.replica).or_insert(start.before);
        }
        let earliest_ms = self.earliest_ms.get_or_insert(closed_ms);
        for record in frame.records() {
            match record.map_err(malformed)? {
                JournalRecord::Change(bytes) => {
                    *earliest_ms =
                        change_stamp(bytes).map_err(malformed)?.millis().min(*earliest_ms);
                }
                JournalRecord::Position(_) => return Err(ArchiveGap::StateTransfer.into()),
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that the frames lead from `before` to `after`. An old copy of a disk may reuse the journal's positions.
    fn check_continues(&self, before: &Streams, after: &Streams) -> Result<(), ArchiveGap> {
        let continues = before.iter().chain(after.iter()).all(|(replica, _)| {
            let first = self.starts.get(&replica).copied().unwrap_or(after.get(&replica));
            first == before.get(&replica)
        });
        if continues { Ok(()) } else { Err(ArchiveGap::OtherHistory) }
    }
}

#[cfg(test)]
mod tests;
