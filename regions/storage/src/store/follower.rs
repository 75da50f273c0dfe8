//! A node without the lease replays the journal into an overlay of its own, above the holder's state.
//!
//! It keeps the state pinned, because the holder may commit at any time. Each renewal of the lease makes it take a new
//! pin. It adopts a later state once it has replayed that far, and drops the layers that the state covers.

use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_memory::MemoryBudget;

use super::read_ahead;
use super::replay::Replay;
use super::{OverlayOptions, StoreOptions};
use crate::backup::is_half_restored;
use crate::database::lease::Renewal;
use crate::database::{Area, Database, DatabaseError, StoredLease, pages};
use crate::disk::Disk;
use crate::journal::{FollowedJournal, JournalPosition, JournalReader};
use crate::keys::byte_range::ByteRange;
use crate::layer::Layer;
use crate::state::{RemoteSnapshot, StateSource as _};
use crate::{
    Identity, MarkerFile, MaterializedLayer, MetadataDisk, PendingTransfer, StorageError, View,
};

/// The second renewal from now confirms every frame so far. The first may be under way.
const CONFIRMING_RENEWALS: u64 = 2;

/// The result of a poll.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Followed {
    /// True if a view was published.
    pub has_new_view: bool,
    /// True if the small files may have changed.
    pub has_new_metadata: bool,
}

/// A read-only copy of a region's store, for as long as one node holds the lease. Its calls block.
#[derive(Debug)]
pub struct Follower {
    database: Arc<dyn Database>,
    options: StoreOptions,
    lease: StoredLease,
    metadata: MetadataDisk,
    journal: FollowedJournal,
    reader: JournalReader,
    replay: Replay,
    /// The latest state that was found.
    snapshot: Arc<RemoteSnapshot>,
    /// The journal position of `snapshot`, until the overlay has adopted it.
    awaited: Option<JournalPosition>,
    /// The lease's revision whose renewal confirms the end of any state transfer, until replay has reached it.
    incomplete_until: Option<u64>,
}

impl Follower {
    /// Opens the region in `database`, or returns `None` if no holder has created it yet.
    pub fn open(
        database: Arc<dyn Database>,
        options: &StoreOptions,
    ) -> Result<Option<Self>, StorageError> {
        let lease = database.lease()?;
        let pin = database.pin()?;
        let metadata = MetadataDisk::default();
        metadata.follow(&*pin)?;
        if Identity::read(&metadata)?.is_none()
            || is_half_restored(&metadata).map_err(StorageError::Disk)?
        {
            return Ok(None);
        }
        let collections = options.new_collection_cache();
        let snapshot = Arc::new(RemoteSnapshot::open(
            database.clone(),
            Some(pin),
            options.cache_bytes,
            &collections,
        )?);
        let checkpoint = snapshot.checkpoint()?;
        let (journal, reader) = FollowedJournal::open(database.clone(), checkpoint.replay_from)?;
        // A layer that adds an index must end no later than the holder's, so no seal may wait.
        let overlay = OverlayOptions { sealed_layers_max: usize::MAX, ..options.overlay };
        let replay =
            Replay::new(snapshot.clone(), checkpoint, reader.end(), (overlay, options.requests))?;
        let incomplete_until = Some(database.lease()?.revision + CONFIRMING_RENEWALS);
        let mut follower = Self {
            database,
            options: options.clone(),
            lease,
            metadata,
            journal,
            reader,
            replay,
            snapshot,
            awaited: None,
            incomplete_until,
        };
        follower.catch_up(usize::MAX)?;
        Ok(Some(follower))
    }

    /// Returns the cell in which views are published.
    pub fn views(&self) -> Arc<ArcSwap<View>> {
        self.replay.overlay.views()
    }

    /// Returns the memory budget of the options.
    pub fn memory(&self) -> &MemoryBudget {
        &self.options.memory
    }

    /// Changes the size of the write cache. The holder's layers bound this node's.
    pub fn resize(&mut self, recent_bytes_max: usize) {
        self.replay.overlay.resize(self.options.overlay.seal_bytes, recent_bytes_max);
    }

    /// Returns a reader of the journal.
    pub fn reader(&self) -> JournalReader {
        self.reader.clone()
    }

    /// Returns the small files, without the audit log. They cannot be synced.
    pub fn metadata(&self) -> Arc<dyn Disk> {
        Arc::new(self.metadata.clone())
    }

    /// Returns false while the view may hold only a part of a peer's data. Clients must not see it then.
    pub fn is_complete(&self) -> bool {
        self.incomplete_until.is_none()
    }

    /// Applies what the holder has written. After an error, such as a new holder, open another follower.
    pub fn poll(&mut self) -> Result<Followed, StorageError> {
        // The overlay may grow to twice the size of a holder's with these options.
        let OverlayOptions { seal_bytes, sealed_layers_max, .. } = self.options.overlay;
        self.catch_up(seal_bytes.saturating_mul(4 * (sealed_layers_max + 1)).max(pages::PAGE_BYTES))
    }

    /// Applies the journal to its very end. Only use it on a stopped region, where no renewal will confirm the
    /// last frame.
    pub fn read_to_end(&mut self) -> Result<(), StorageError> {
        let from = self.reader.end();
        self.journal.advance(&[u8::MAX])?;
        for window in read_ahead::windows(self.reader.clone().frames(from), &self.views()) {
            self.replay.apply_window(window?, None)?;
        }
        Ok(())
    }

    fn catch_up(&mut self, overlay_bytes_max: usize) -> Result<Followed, StorageError> {
        let was_catching_up = self.is_holder_catching_up()?;
        let (renewal, revision) = Renewal::read(&*self.database)?;
        let mut followed = Followed::default();
        if revision != self.lease.revision {
            if self.awaited.is_none() {
                followed.has_new_metadata = self.pin()?;
            } else {
                // The view and the awaited state have a pin each. A small pool has no third connection for one.
                self.check_holder()?;
            }
        }
        let from = self.reader.end();
        let views = self.views();
        self.journal.advance(&renewal.journal_key)?;
        for window in read_ahead::windows(self.reader.clone().frames(from), &views) {
            let window = window?;
            self.check_holder()?;
            self.replay.apply_window(window, None)?;
            followed.has_new_view = true;
            self.adopt_snapshot()?;
            let overlay = &self.replay.overlay;
            if overlay.bytes() + overlay.excess_pinned_bytes() > overlay_bytes_max {
                let cause = "this node fell behind the journal".to_owned();
                return Err(DatabaseError::Unavailable(cause).into());
            }
        }
        // The metadata is read last, so that it is never older than the view.
        if pages::revision(&*self.database, Area::Metadata)? != self.metadata.revision() {
            followed.has_new_metadata |= self.pin()?;
        }
        followed.has_new_view |= self.adopt_snapshot()?;
        if core::mem::take(&mut self.replay.has_imported)
            || was_catching_up
            || self.is_holder_catching_up()?
        {
            self.incomplete_until = Some(self.check_holder()?.revision + CONFIRMING_RENEWALS);
        }
        self.incomplete_until.take_if(|until| *until <= revision);
        Ok(followed)
    }

    fn is_holder_catching_up(&self) -> Result<bool, StorageError> {
        Ok(PendingTransfer::read(&self.metadata)?.is_some()
            || MarkerFile::EMPTY_START.is_set(&self.metadata)?)
    }

    /// Fails if what was read may belong to another history. A restored database always gets another holder.
    fn check_holder(&self) -> Result<StoredLease, DatabaseError> {
        let lease = self.database.lease()?;
        if lease.holder != self.lease.holder || lease.revision < self.lease.revision {
            return Err(DatabaseError::Fenced);
        }
        Ok(lease)
    }

    /// Replaces the pin, which would otherwise hold back the database's vacuum. Returns true for new metadata.
    fn pin(&mut self) -> Result<bool, StorageError> {
        let pin = self.database.pin()?;
        self.lease = self.check_holder()?;
        let has_new_metadata = self.metadata.follow(&*pin)?;
        let revision = pages::revision(&*pin, Area::State)?;
        match revision.cmp(&self.snapshot.revision()) {
            core::cmp::Ordering::Less => return Err(DatabaseError::Fenced.into()),
            core::cmp::Ordering::Equal => self.snapshot.set_pin(pin),
            core::cmp::Ordering::Greater => {
                self.snapshot = Arc::new(self.snapshot.successor(pin, revision)?);
                let checkpoint = self.snapshot.checkpoint()?;
                self.replay.overlay.join_committed(checkpoint.committed);
                self.awaited = checkpoint.replay_from.or(Some(self.reader.first()));
            }
        }
        Ok(has_new_metadata)
    }

    /// Installs the awaited state if replay has reached it.
    fn adopt_snapshot(&mut self) -> Result<bool, StorageError> {
        let Replay { overlay, sealed, .. } = &mut self.replay;
        let Some(covered) = self.awaited.take_if(|position| *position <= overlay.durable_end())
        else {
            return Ok(false);
        };

        let mut has_layer = true;
        while has_layer {
            let taken = sealed.take_if(|layer| layer.after.replay_from <= Some(covered));
            has_layer = taken.is_some();
            if let Some(taken) = taken {
                keep_paged_items(&taken.layer, &overlay.views().load(), &self.snapshot)?;
            }
            let snapshot = self.snapshot.clone();
            overlay.install(MaterializedLayer {
                snapshot,
                has_layer,
                has_work: false,
                replay_from: None,
                collected: 0,
            });
            *sealed = sealed.take().or_else(|| overlay.next_layer());
        }
        // Only the holder announces items.
        overlay.take_unannounced(usize::MAX);
        Ok(true)
    }
}

/// Hands `snapshot` the paged items of a `layer` that it covers, unless a later layer of `view` has changed them.
fn keep_paged_items(
    layer: &Layer,
    view: &View,
    snapshot: &RemoteSnapshot,
) -> Result<(), StorageError> {
    for (key, state) in layer.iter(&ByteRange::all(), u64::MAX) {
        if snapshot.collections().needs_pages(&state)
            && Layer::find(view.layers.iter(), &key, u64::MAX)
                .is_some_and(|latest| Arc::ptr_eq(&latest, &state))
        {
            snapshot.adopt(&key, state)?;
        }
    }
    Ok(())
}
