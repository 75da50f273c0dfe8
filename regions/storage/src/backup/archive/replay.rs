//! A replay turns a backup and its archive into an ordinary backup of a later time.
//!
//! ```text
//!   copy of the state ─▶ pieces closed by then, whole ─▶ changes of later pieces that belong to it ─▶ new backup
//! ```
//!
//! The first pieces are replayed as the journal is after a crash. A [`RestorePoint`] picks from the others. A replay to
//! the end of the archive has no others. Every kind of restore can then use the result, at the price of one more copy
//! of the state.
//!
//! A replay reads the archives of one region, which have all changes that reached it. Those of other regions would
//! multiply the reading, and add something only if a cut never ended.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::{ChangeDecoder, JournalFrame, JournalFrameBuilder, JournalRecord};
use tombolo_replication::Streams;
use tombolo_replication::restore_point::RestorePoint;

use super::piece::{PieceHash, PieceReader, corrupt};
use super::{ArchivedBackup, PieceFile, PieceName, PieceSource};
use crate::backup::restoring::copy_state;
use crate::backup::{BackupManifest, BackupWriteError, RestoreError, STATE_FILE, back_up};
use crate::disk::Disk;
use crate::log::malformed;
use crate::store::DetachedState;
use crate::{StorageError, StoreOptions, View};

/// The silence of a member that is no sign of an outage.
const IN_FLIGHT_MS: u64 = 10_000;

/// A failure of a replay.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The backup's state file is unreadable or corrupt, or cannot be copied.
    #[error(transparent)]
    Backup(#[from] RestoreError),
    /// A piece is unreadable or corrupt.
    #[error("cannot read the archived file {name}")]
    Piece {
        /// The piece.
        name: PieceName,
        /// The cause.
        source: io::Error,
    },
    /// The copy of the state has failed, or a change does not fit it.
    #[error("cannot replay the archive")]
    Storage(#[from] StorageError),
    /// The new backup cannot be written.
    #[error("cannot write the result of the replay")]
    Write(#[from] BackupWriteError),
}

fn unreadable(name: PieceName, source: io::Error) -> ReplayError {
    ReplayError::Piece { name, source }
}

/// The result of a replay.
#[derive(Debug)]
pub struct Replayed {
    /// The manifest of the new backup. It counts as taken at the time that the replay has reached.
    pub manifest: BackupManifest,
    /// The number of changes that the archive has added.
    pub changes: u64,
    /// The number of changes that were stamped in time, but depend on one that is left out.
    pub without_cause: u64,
    /// The number of pieces that count as closed in time, although a wrong clock has dated them later.
    pub misdated_pieces: usize,
    /// The members whose writes from before that time may be missing. Each has the time up to which none is, or 0.
    pub unheard: BTreeMap<RegionId, u64>,
}

/// The replay of an archive, to its end or to a time.
#[derive(Debug)]
pub struct ArchiveReplay<'a> {
    /// The backup to begin with. Its range must have the time.
    pub base: ArchivedBackup<'a>,
    /// The later backups of its region, oldest first. Their archives may hold changes that have arrived after the time.
    pub later: Vec<ArchivedBackup<'a>>,
    /// The time, in ms since 1970. Without one, all pieces of the base are replayed whole, and no clock matters.
    pub until_ms: Option<u64>,
}

impl ArchiveReplay<'_> {
    /// Returns the pieces that [`Self::run`] reads to their end, each with the index of its backup. The base has 0.
    pub fn pieces(&self) -> impl Iterator<Item = (usize, PieceName)> {
        let whole = self.whole_pieces().iter().map(|name| (0, *name));
        let late = self.late_pieces().enumerate();
        whole.chain(
            late.flat_map(|(index, (_, names))| names.into_iter().map(move |it| (index, it))),
        )
    }

    fn backups(&self) -> impl Iterator<Item = &ArchivedBackup<'_>> {
        core::iter::once(&self.base).chain(&self.later)
    }

    fn whole_pieces(&self) -> &[PieceName] {
        let ArchivedBackup { manifest, pieces, .. } = &self.base;
        let until_ms = self.until_ms.unwrap_or(u64::MAX);
        let closed = PieceName::closed_by(pieces, manifest.taken_at_ms, until_ms);
        &closed[..closed.iter().take_while(|name| !name.is_empty()).count()]
    }

    /// Returns the other pieces of each backup that may have changes from before the time.
    fn late_pieces(&self) -> impl Iterator<Item = (&dyn PieceSource, Vec<PieceName>)> {
        let is_early = |name: &PieceName| {
            name.earliest_ms.zip(self.until_ms).is_some_and(|(ms, until_ms)| ms <= until_ms)
        };
        self.backups().enumerate().map(move |(index, backup)| {
            let whole = if index == 0 { self.whole_pieces().len() } else { 0 };
            (backup.source, backup.pieces[whole..].iter().copied().filter(is_early).collect())
        })
    }

    /// Writes the new backup into the empty directory `to`, without tokens. `from` has the base's state file, and the
    /// empty directory `scratch` gets a copy of it. Blocks; `options` bound the memory.
    pub fn run(
        &self,
        from: &dyn Disk,
        scratch: &Arc<dyn Disk>,
        to: &dyn Disk,
        options: &StoreOptions,
    ) -> Result<Replayed, ReplayError> {
        let base = &self.base.manifest;
        let until_ms = self.until_ms.unwrap_or_else(|| base.until_ms(&self.base.pieces));
        let heard = self.heard(until_ms)?;
        copy_state(&from.open(STATE_FILE).map_err(RestoreError::Unreadable)?, base, &**scratch)?;
        let mut state = DetachedState::open(scratch, options)?;
        self.replay_whole_pieces(&mut state)?;
        let mut point = RestorePoint::new(until_ms, state.view().position().streams.clone());
        for (source, names) in self.late_pieces() {
            for (&name, file) in names.iter().zip(source.open_pieces(&names)) {
                let mut reader = open(name, file)?;
                replay_piece(&mut state, name, &mut reader, |it| pick_changes(&it, &mut point))?;
            }
        }
        let view = state.view();
        let manifest = back_up(&view, to, (&base.cluster, base.author, until_ms), &|| true)?;
        let added = manifest.vector.iter().map(|(replica, seq)| seq - base.vector.get(&replica));
        let changes = added.sum();
        let unheard = self.unheard(heard, &view, until_ms);
        let is_misdated = |name: &&PieceName| self.until_ms.is_some_and(|ms| name.closed_ms > ms);
        let misdated_pieces = self.whole_pieces().iter().filter(is_misdated).count();
        let without_cause = point.without_cause();
        Ok(Replayed { manifest, changes, without_cause, misdated_pieces, unheard })
    }

    fn replay_whole_pieces(&self, state: &mut DetachedState) -> Result<(), ReplayError> {
        let mut hash = PieceHash::of_backup(state.view().position()).map_err(StorageError::Disk)?;
        let names = self.whole_pieces();
        for (&name, file) in names.iter().zip(self.base.source.open_pieces(names)) {
            let mut reader = open(name, file)?;
            if reader.header().previous != hash {
                return Err(unreadable(name, corrupt("it does not continue the backup")));
            }
            replay_piece(state, name, &mut reader, Ok)?;
            if state.view().position().streams != reader.header().end.position.streams {
                return Err(RestoreError::ContentMismatch.into());
            }
            hash = reader.hash();
        }
        Ok(())
    }

    /// Returns the time up to which the archives have each member's writes. After a gap, later backups prove nothing.
    fn heard(&self, until_ms: u64) -> Result<BTreeMap<RegionId, u64>, ReplayError> {
        let mut heard = BTreeMap::new();
        let mut archived = self.base.manifest.vector.clone();
        for backup in self.backups() {
            let is_enough = !heard.is_empty() && heard.values().all(|ms| *ms >= until_ms);
            if is_enough || !archived.descends(&backup.manifest.vector) {
                break;
            }
            let end = backup.last_state()?;
            archived.join(&end.vector);
            for (member, heard_ms) in end.heard_ms {
                let known_ms = heard.entry(member).or_default();
                *known_ms = heard_ms.max(*known_ms);
            }
        }
        Ok(heard)
    }

    fn unheard(
        &self,
        mut heard: BTreeMap<RegionId, u64>,
        view: &View,
        until_ms: u64,
    ) -> BTreeMap<RegionId, u64> {
        let members = view.catalog().members();
        // At the end of an archive, each member's latest writes are still on their way.
        let allowed_ms = if self.until_ms.is_some() { 0 } else { IN_FLIGHT_MS };
        heard.retain(|member, heard_ms| {
            *heard_ms < until_ms.saturating_sub(allowed_ms)
                && members.is_none_or(|members| members.contains(*member))
        });
        heard
    }
}

type OpenPiece = PieceReader<PieceFile>;

fn open(name: PieceName, file: io::Result<PieceFile>) -> Result<OpenPiece, ReplayError> {
    file.and_then(|file| PieceReader::open(file, name)).map_err(|error| unreadable(name, error))
}

/// Applies what `select` keeps of each frame.
fn replay_piece(
    state: &mut DetachedState,
    name: PieceName,
    reader: &mut OpenPiece,
    select: impl FnMut(Vec<u8>) -> Result<Vec<u8>, StorageError> + Send,
) -> Result<(), ReplayError> {
    let mut read = Ok(());
    let mut frames = core::iter::from_fn(|| {
        reader.next_frame().unwrap_or_else(|error| {
            read = Err(error);
            None
        })
    })
    .fuse();
    let applied = state.apply(frames.by_ref().map(select));
    // A corrupt frame may fail to apply. Only the hash at the piece's end tells the true cause.
    frames.for_each(drop);
    read.map_err(|error| unreadable(name, error))?;
    Ok(applied?)
}

/// Returns a frame with only the changes that `point` takes. Repairs have no time, and are left out.
fn pick_changes(payload: &[u8], point: &mut RestorePoint) -> Result<Vec<u8>, StorageError> {
    let frame = JournalFrame::decode(payload).map_err(malformed)?;
    let mut streams = Streams::default();
    for start in &frame.starts {
        streams.set(start.replica, start.before);
    }
    let mut decoder = ChangeDecoder::default();
    let mut picked = JournalFrameBuilder::default();
    for record in frame.records() {
        let JournalRecord::Change(bytes) = record.map_err(malformed)? else { continue };
        let change = decoder.decode(bytes).map_err(malformed)?;
        let replica = change.dot.replica;
        let before = streams.get(&replica);
        let after = before.after(bytes);
        streams.set(replica, after);
        if point.take(&change, before, after) {
            picked.add(replica, before, bytes)?;
        }
    }
    Ok(picked.finish()?)
}
