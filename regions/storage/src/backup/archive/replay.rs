//! A restore to a time turns a backup and its archive into an ordinary backup of that time.
//!
//! ```text
//!   copy of the state ─▶ pieces closed by then, whole ─▶ changes of later pieces that belong to it ─▶ new backup
//! ```
//!
//! The first pieces are replayed as the journal is after a crash. A [`RestorePoint`] picks from the others.
//! Every kind of restore can then use the result.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::{ChangeDecoder, JournalFrame, JournalFrameBuilder, JournalRecord};
use tombolo_replication::Streams;
use tombolo_replication::restore_point::RestorePoint;

use super::PieceName;
use super::piece::{FileCursor, PieceHash, PieceHeader, PieceReader, corrupt};
use crate::backup::restoring::copy_state;
use crate::backup::{BackupManifest, BackupWriteError, RestoreError, STATE_FILE, back_up};
use crate::disk::Disk;
use crate::log::malformed;
use crate::store::DetachedState;
use crate::{StorageError, StoreOptions, View};

/// The most listings of a folder whose last piece is replaced each time before it can be opened.
const LISTINGS_MAX: usize = 10;

/// The pieces in the folder of one backup. All calls block.
pub trait PieceSource {
    /// Lists them, in any order.
    fn list_pieces(&self) -> io::Result<Vec<PieceName>>;

    /// Opens one. Fails with `NotFound` if it is missing.
    fn open_piece(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>>;

    /// Opens one of which only the header is read. That is no progress of a replay.
    fn open_header(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>> {
        self.open_piece(name)
    }
}

impl PieceSource for Arc<dyn Disk> {
    fn list_pieces(&self) -> io::Result<Vec<PieceName>> {
        Ok(self.list("")?.iter().filter_map(|file| PieceName::parse(file)).collect())
    }

    fn open_piece(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>> {
        Ok(Box::new(FileCursor::new(self.open(&name.to_string())?)))
    }
}

/// A backup with its archive.
pub struct ArchivedBackup<'a> {
    /// Its manifest.
    pub manifest: BackupManifest,
    /// The [chain](PieceName::chain) of its pieces.
    pub pieces: Vec<PieceName>,
    /// Its folder.
    pub source: &'a dyn PieceSource,
}

impl core::fmt::Debug for ArchivedBackup<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("ArchivedBackup").field("manifest", &self.manifest).finish_non_exhaustive()
    }
}

impl BackupManifest {
    /// Returns the latest time that this backup restores with the [chain](PieceName::chain) `pieces`, in ms since 1970.
    pub fn until_ms(&self, pieces: &[PieceName]) -> u64 {
        pieces.last().map_or(0, |last| last.closed_ms).max(self.taken_at_ms)
    }
}

impl ArchivedBackup<'_> {
    /// Returns the other members that the archive has known, each with a time before which it has all their writes.
    pub fn heard_ms(&self) -> Result<BTreeMap<RegionId, u64>, ReplayError> {
        Ok(self.last_header()?.map(|header| header.end.heard).unwrap_or_default())
    }

    /// Reads the header of the newest piece. A running region may have replaced that piece since it was listed.
    fn last_header(&self) -> Result<Option<PieceHeader>, ReplayError> {
        let Some(mut name) = self.pieces.last().copied() else { return Ok(None) };
        let mut listings = 1;
        loop {
            match self.source.open_header(name).and_then(|file| PieceReader::open(file, name)) {
                Err(error)
                    if error.kind() == io::ErrorKind::NotFound && listings < LISTINGS_MAX =>
                {
                    let names =
                        self.source.list_pieces().map_err(|error| unreadable(name, error))?;
                    let successor =
                        PieceName::chain(names).into_iter().find(|it| it.number == name.number);
                    name = successor.ok_or_else(|| unreadable(name, error))?;
                    listings += 1;
                }
                Err(error) => return Err(unreadable(name, error)),
                Ok(reader) => return Ok(Some(reader.header().clone())),
            }
        }
    }
}

/// A failure of a restore to a time.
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

/// The result of a restore to a time.
#[derive(Debug)]
pub struct Replayed {
    /// The manifest of the new backup. It counts as taken at that time.
    pub manifest: BackupManifest,
    /// The number of changes that the archive has added.
    pub changes: u64,
    /// The number of changes that were stamped in time, but depend on one that is left out.
    pub without_cause: u64,
    /// The members whose writes from before that time may be missing. Each has the time up to which none is, or 0.
    pub unheard: BTreeMap<RegionId, u64>,
}

/// A restore to a time.
#[derive(Debug)]
pub struct TimeRestore<'a> {
    /// A backup whose range has that time.
    pub base: ArchivedBackup<'a>,
    /// The later backups of its region, oldest first. Their archives may hold changes that have arrived late.
    pub later: Vec<ArchivedBackup<'a>>,
    /// The time, in ms since 1970.
    pub until_ms: u64,
}

impl TimeRestore<'_> {
    /// Returns the pieces that [`Self::run`] reads to their end, each with the index of its backup. The base has 0.
    pub fn pieces(&self) -> impl Iterator<Item = (usize, PieceName)> {
        let whole = self.whole_pieces().iter().map(|name| (0, *name));
        whole.chain(self.late_pieces().map(|(index, _, name)| (index, name)))
    }

    fn backups(&self) -> impl Iterator<Item = &ArchivedBackup<'_>> {
        core::iter::once(&self.base).chain(&self.later)
    }

    /// A clock may step back, so a piece counts as closed in time only if all before it were.
    fn whole_pieces(&self) -> &[PieceName] {
        let is_whole = |name: &&PieceName| name.closed_ms <= self.until_ms && !name.is_empty();
        &self.base.pieces[..self.base.pieces.iter().take_while(is_whole).count()]
    }

    fn late_pieces(&self) -> impl Iterator<Item = (usize, &dyn PieceSource, PieceName)> {
        let all = self.backups().enumerate().flat_map(|(index, backup)| {
            backup.pieces.iter().map(move |name| (index, backup.source, *name))
        });
        let is_early = |name: PieceName| name.earliest_ms.is_some_and(|ms| ms <= self.until_ms);
        all.skip(self.whole_pieces().len()).filter(move |(_, _, name)| is_early(*name))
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
        let heard = self.heard()?;
        let base = &self.base.manifest;
        copy_state(&from.open(STATE_FILE).map_err(RestoreError::Unreadable)?, base, &**scratch)?;
        let mut state = DetachedState::open(scratch, options)?;
        self.replay_whole_pieces(&mut state)?;
        let mut point = RestorePoint::new(self.until_ms, state.view().position().streams.clone());
        for (_, source, name) in self.late_pieces() {
            let mut reader = open(source, name)?;
            replay_piece(&mut state, name, &mut reader, |frame| pick_changes(&frame, &mut point))?;
        }
        let view = state.view();
        let manifest = back_up(&view, to, (&base.cluster, base.author, self.until_ms), &|| true)?;
        let added = manifest.vector.iter().map(|(replica, seq)| seq - base.vector.get(&replica));
        let changes = added.sum();
        let unheard = self.unheard(heard, &view);
        Ok(Replayed { manifest, changes, without_cause: point.without_cause(), unheard })
    }

    fn replay_whole_pieces(&self, state: &mut DetachedState) -> Result<(), ReplayError> {
        let mut hash = PieceHash::of_backup(state.view().position()).map_err(StorageError::Disk)?;
        for &name in self.whole_pieces() {
            let mut reader = open(self.base.source, name)?;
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
    fn heard(&self) -> Result<BTreeMap<RegionId, u64>, ReplayError> {
        let mut heard = BTreeMap::new();
        let mut archived = self.base.manifest.vector.clone();
        for backup in self.backups() {
            let is_enough = !heard.is_empty() && heard.values().all(|ms| *ms >= self.until_ms);
            if is_enough || !archived.descends(&backup.manifest.vector) {
                break;
            }
            let Some(PieceHeader { end, .. }) = backup.last_header()? else { continue };
            archived.join(&end.position.streams.vector());
            for (member, heard_ms) in end.heard {
                let known_ms = heard.entry(member).or_default();
                *known_ms = heard_ms.max(*known_ms);
            }
        }
        Ok(heard)
    }

    fn unheard(&self, mut heard: BTreeMap<RegionId, u64>, view: &View) -> BTreeMap<RegionId, u64> {
        let members = view.catalog().members();
        heard.retain(|member, heard_ms| {
            *heard_ms < self.until_ms && members.is_none_or(|members| members.contains(*member))
        });
        heard
    }
}

type OpenPiece = PieceReader<Box<dyn Read + Send>>;

fn open(source: &dyn PieceSource, name: PieceName) -> Result<OpenPiece, ReplayError> {
    let reader = source.open_piece(name).and_then(|file| PieceReader::open(file, name));
    reader.map_err(|error| unreadable(name, error))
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
