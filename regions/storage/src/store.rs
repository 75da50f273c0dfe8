//! The store opens a region's state and replays the journal from the state's checkpoint.

use std::sync::Arc;

use tombolo_protocol::{
    DecodeError, JoinedItem, JournalFrame, Record, RegionPosition, decode_catalog, decode_change,
    decode_exceptions, decode_joined_item, decode_kept_record, decode_position, encode_position,
};
use tombolo_replication::idempotency::{Ledger, LedgerLimits};
use tombolo_replication::leader::{Applier, NotApplied};
use tombolo_replication::{Catalog, Exceptions, SealedChange};

use crate::backup::is_half_restored;
use crate::disk::Disk;
use crate::journal::segment::FOLDER;
use crate::journal::{Journal, JournalOptions, JournalReader, Position};
use crate::layer::Layer;
use crate::log::LogReader;
use crate::materializer::{Materializer, SealedLayer};
use crate::outage::{self, Running};
use crate::overlay::Overlay;
use crate::room::{Room, WaitingDisk};
use crate::state::{Begun, Materialized, State, guarded};
use crate::suspect::{MarkedDisk, renew};
use crate::{Alarm, CatchingUp, StorageError};

/// The size limits of the overlay.
#[derive(Clone, Copy, Debug)]
pub struct OverlayOptions {
    /// The size at which a layer is sealed and handed to the materializer.
    pub seal_bytes: usize,
    /// The most sealed layers that may wait. At this limit, the overlay is full once the active layer reaches
    /// twice its sealing size.
    pub sealed_layers_max: usize,
    /// The journal size at which a layer is sealed. It bounds replay after a restart.
    pub replay_bytes: usize,
    /// The memory limit for the cache of recently written items.
    pub recent_bytes_max: usize,
}

/// The configuration of a store.
#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// The journal options.
    pub journal: JournalOptions,
    /// The overlay limits.
    pub overlay: OverlayOptions,
    /// The size of redb's page cache.
    pub cache_bytes: usize,
    /// True if a background thread writes the state; see [`Gathering`](crate::Gathering).
    pub has_state_thread: bool,
    /// The limits of the idempotency ledger.
    pub requests: LedgerLimits,
}

/// An open store, split into parts for different threads.
#[derive(Debug)]
pub struct Store {
    /// The overlay, owned by the leader.
    pub overlay: Overlay,
    /// The journal, to which the leader appends.
    pub journal: Journal,
    /// The materializer, for a background thread.
    pub materializer: Materializer,
    /// The first layer to materialize, if replay sealed one.
    pub sealed: Option<SealedLayer>,
    /// The journal reader for shippers.
    pub reader: JournalReader,
    /// The state from which the leader resumes.
    pub recovered: Applier,
    /// The start of replay. Earlier segments are fully materialized.
    pub materialized: Option<Position>,
    /// The disk's shortage state. Waiting is initially disabled.
    pub room: Arc<Room>,
    /// Raised when the state becomes unreadable.
    pub alarm: Alarm,
    /// True if all files were rewritten because a sync had failed.
    pub was_suspect: bool,
    /// True if the whole state was checked because of a machine outage.
    pub was_looked_through: bool,
    /// False if the disk was too full for the run marker. New writes must then wait until
    /// [`mark_running`](crate::mark_running) succeeds.
    pub is_marked: bool,
}

/// The action that replay takes when the overlay is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Excess {
    /// Materialize layers at once.
    Materialize,
    /// Keep layers in memory because the disk is full. The region held as much before it stopped.
    Keep,
}

impl Store {
    /// Opens or creates the store of a directory, according to `mode`.
    ///
    /// Recovers every acknowledged write, and none that was never attempted. The identity file is written
    /// after the store is created and before the first change. So an identity implies a store, and changes
    /// imply an identity. A directory that has lost a part is refused and left unchanged.
    pub fn open(
        disk: &Arc<dyn Disk>,
        begun: Begun,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        if is_half_restored(&**disk).map_err(StorageError::Disk)? {
            return Err(StorageError::HalfRestored);
        }
        Self::open_store(disk, begun, options)
    }

    /// Returns true if the directory was restored from a backup and has no later writes.
    pub fn is_restored(&self) -> bool {
        !has_changes(&self.reader) && !self.overlay.position().streams.vector().is_empty()
    }

    /// Works like [`Self::open`] but ignores the restore marker, so that a restore can verify its result.
    pub(crate) fn open_restored(
        disk: &Arc<dyn Disk>,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        Self::open_store(disk, Begun::Before, options)
    }

    fn open_store(
        disk: &Arc<dyn Disk>,
        begun: Begun,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        let open = |excess| guarded(|| Self::open_files(disk, begun, options, excess));
        match open(Excess::Materialize) {
            Err(error) if error.is_full_disk() && begun == Begun::Before => open(Excess::Keep),
            opened => opened,
        }
    }

    fn open_files(
        disk: &Arc<dyn Disk>,
        begun: Begun,
        options: &StoreOptions,
        excess: Excess,
    ) -> Result<Self, StorageError> {
        let disk: Arc<dyn Disk> = Arc::new(MarkedDisk(Arc::clone(disk)));
        if begun == Begun::Before && Journal::is_absent(&*disk).map_err(StorageError::Disk)? {
            return Err(StorageError::Lost { what: "journal" });
        }
        if begun == Begun::Now && has_state(&*disk, options) {
            return Err(StorageError::Lost { what: "identity" });
        }
        let was_suspect =
            begun == Begun::Before && renew(&*disk, &["", FOLDER]).map_err(StorageError::Disk)?;
        // An existing journal ignores this head.
        let head = encode_position(&RegionPosition::default())?;
        let (journal, reader) = Journal::open(Arc::clone(&disk), &options.journal, || head)?;
        if begun == Begun::Now && has_changes(&reader) {
            return Err(StorageError::Lost { what: "identity" });
        }
        let room = Arc::new(Room::default());
        let alarm = Alarm::default();
        let waiting =
            WaitingDisk { disk: Arc::clone(&disk), room: Arc::clone(&room), alarm: alarm.clone() };
        let cache = (options.cache_bytes, options.has_state_thread);
        let mut state = State::open(&waiting, begun, cache)?;
        let was_looked_through = outage::has_been(&*disk).map_err(StorageError::Disk)?;
        if was_looked_through {
            state.look_through()?;
        }
        let running = Running::begin(&disk).map_err(StorageError::Disk)?;
        let is_marked = running.is_marked();
        let state = Arc::new(state.runs(running));
        let replayed = guarded(|| Replay::of(&state, &reader, options, excess));
        let Replay { applier: recovered, overlay, materializer, sealed, materialized, .. } =
            replayed.inspect_err(|error| state.leave_damaged(error))?;
        // The disk lost synced data: items would be visible without their causes.
        if overlay.is_ahead() && CatchingUp::read(&*disk)?.is_none() {
            return Err(StorageError::Lost { what: "newest changes" });
        }
        Ok(Self {
            overlay,
            journal,
            materializer,
            sealed,
            reader,
            recovered,
            materialized,
            room,
            alarm,
            was_suspect,
            was_looked_through,
            is_marked,
        })
    }
}

impl JournalReader {
    /// Creates a reader of the changes in this journal.
    pub fn log(&self) -> LogReader {
        LogReader::new(self.clone())
    }
}

/// Returns true if a frame was ever appended, which happens only after the identity exists.
fn has_changes(reader: &JournalReader) -> bool {
    let first = reader.first();
    first.segment > 1 || first < reader.end()
}

/// Returns true if the state file holds changes. A first start that crashed leaves it empty or unreadable.
fn has_state(disk: &dyn Disk, options: &StoreOptions) -> bool {
    let read = || State::open(disk, Begun::Before, (options.cache_bytes, false))?.materialized();
    guarded(read).is_ok_and(|found| !found.position.streams.vector().is_empty())
}

fn replay_from(
    materialized: &Materialized,
    reader: &JournalReader,
) -> Result<Position, StorageError> {
    let (first, end) = (reader.first(), reader.end());
    match materialized.replay_from {
        // Without a checkpoint, the journal must still have its first segment.
        None if first.segment > 1 => Err(StorageError::Lost { what: "state" }),
        None => Ok(first),
        Some(from) if from > end => Err(StorageError::Lost { what: "journal" }),
        Some(from) if from.segment < first.segment => {
            let detail = format!("the state ends at {from}, the journal begins at {first}");
            Err(StorageError::Mismatched { detail })
        }
        Some(from) => Ok(from),
    }
}

fn malformed(source: DecodeError) -> StorageError {
    StorageError::Decode { what: "journal frame", source }
}

/// Replay applies the journal to the overlay as the leader did. To start sooner, it leaves sealed layers to
/// the materializer unless the overlay is full.
struct Replay {
    applier: Applier,
    overlay: Overlay,
    materializer: Materializer,
    sealed: Option<SealedLayer>,
    materialized: Option<Position>,
    from: Position,
    excess: Excess,
}

impl Replay {
    /// Replays the journal from the state's checkpoint.
    fn of(
        state: &Arc<State>,
        reader: &JournalReader,
        options: &StoreOptions,
        excess: Excess,
    ) -> Result<Self, StorageError> {
        let materialized = state.materialized()?;
        let from = replay_from(&materialized, reader)?;
        let mut replay = Self::new(Arc::clone(state), materialized, (from, excess), options)?;
        replay.run(reader)?;
        Ok(replay)
    }

    fn new(
        state: Arc<State>,
        materialized: Materialized,
        (from, excess): (Position, Excess),
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        let applier = Applier::resume(
            materialized.position.streams.vector(),
            materialized.position.stamp_floor,
            materialized.catalog.clone(),
        )
        .with_exceptions(Exceptions::clone(&materialized.exceptions));
        let mut requests = Ledger::new(options.requests);
        state.requests()?.into_iter().for_each(|kept| requests.keep(kept));
        let applier = applier.with_ledger(requests);
        let snapshot = Arc::new(state.snapshot()?);
        let catalog: Catalog = materialized.catalog.clone();
        let at = materialized.replay_from;
        let layer = Arc::<Layer>::default();
        let overlay = Overlay::new(options.overlay, layer, snapshot, materialized, from);
        Ok(Self {
            applier,
            overlay,
            materializer: Materializer::new(state, catalog),
            sealed: None,
            materialized: at,
            from,
            excess,
        })
    }

    fn run(&mut self, reader: &JournalReader) -> Result<(), StorageError> {
        for frame in reader.frames(self.from) {
            let frame = frame?;
            self.frame(&frame.payload, frame.next)?;
        }
        Ok(())
    }

    fn frame(&mut self, payload: &[u8], end: Position) -> Result<(), StorageError> {
        for record in JournalFrame::decode(payload).map_err(malformed)?.records() {
            match record.map_err(malformed)? {
                Record::Change(bytes) => self.change(bytes)?,
                Record::Joined(bytes) => self.joined(bytes)?,
                Record::Catalog(bytes) => {
                    let catalog = Arc::new(decode_catalog(bytes).map_err(malformed)?);
                    self.overlay.stage_catalog(&catalog)?;
                    self.applier.take_catalog(catalog);
                }
                Record::Request(bytes) => {
                    let kept = decode_kept_record(bytes).map_err(malformed)?;
                    self.overlay.stage_request(kept.clone())?;
                    self.applier.keep(kept);
                }
                Record::Position(bytes) => {
                    let RegionPosition { streams, stamp_floor } =
                        decode_position(bytes).map_err(malformed)?;
                    self.overlay.stage_position(&streams, stamp_floor)?;
                    self.applier.adopt(&streams, stamp_floor);
                }
                Record::Exceptions(bytes) => {
                    let exceptions = decode_exceptions(bytes).map_err(malformed)?;
                    self.overlay.stage_exceptions(&exceptions)?;
                    self.applier.adopt_exceptions(&exceptions);
                }
                Record::Unknown { .. } => {}
            }
        }
        let Some(group) = self.overlay.close_group(self.applier.catalog())? else { return Ok(()) };
        if let Some(sealed) = self.overlay.publish(&group, end) {
            self.sealed = Some(sealed);
        }
        let is_excess = self.excess == Excess::Materialize && self.overlay.is_full();
        if is_excess { self.materialize() } else { Ok(()) }
    }

    fn change(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        let change = decode_change(bytes).map_err(malformed)?;
        let overlay = &self.overlay;
        let applied = self.applier.apply(&change, |item| overlay.latest(item));
        let applied = applied.map_err(|error| match error {
            NotApplied::State(error) => error,
            other => StorageError::Mismatched { detail: other.to_string() },
        })?;
        if applied.is_new {
            let sealed = SealedChange { change, bytes: bytes.into() };
            self.overlay.stage_applied(&sealed, applied)?;
        }
        Ok(())
    }

    /// Replays a joined item. The record holds the result, so the join is not repeated.
    fn joined(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        let JoinedItem { item, state } = decode_joined_item(bytes).map_err(malformed)?;
        if self.applier.catalog().by_id(&item.table).is_some() {
            self.overlay.stage_joined(&item, Arc::new(state))?;
        }
        Ok(())
    }

    fn materialize(&mut self) -> Result<(), StorageError> {
        let Some(sealed) = self.sealed.take() else { return Ok(()) };
        let installed = self.materializer.materialize(&sealed)?;
        self.materialized = installed.replay_from;
        drop(self.overlay.installed(installed));
        self.sealed = self.overlay.next_layer();
        Ok(())
    }
}

#[cfg(test)]
mod tests;
