//! An edit reaches a room several times: from its editor, from the stored item, and again inside a compaction.
//! The room must write it and send it only once.
//!
//! So the room keeps an *outline* of all that it has sent to its editors: the ids of the edits, without their content.
//! It compares every update with the outline, and takes only the difference.

mod limits;

use core::mem::take;
use core::slice::from_ref;
use std::sync::Arc;

use actix_web::http::StatusCode;
use actix_web::web::Bytes;
use tombolo_api::mount::{Caller, Refusal};
use tombolo_causality::VersionVector;
use tombolo_datatypes::{ItemState, Operation, TextOperation, TextState, TextUpdate, UpdateKind};
use tombolo_region::memory::{Account, NoMemory, Purpose, Reservation};
use tombolo_region::{CheckedView, Found, GrantedKey, TextWatch};
use tombolo_replication::request::{ItemWrite, Returns, Ttl, WriteOptions};
use tombolo_replication::{ItemKey, TableDefinition};
use tombolo_text::{Difference, Outline};

use super::RESERVED_STEP_BYTES;
use crate::close::CloseCause;
use crate::memory::{StepMemory, StepSize};
use crate::rooms::Rooms;

/// The memory of a room with an empty document.
const ROOM_BYTES: usize = 16 << 10;

/// One state of the item.
#[derive(Clone)]
pub(super) struct StoredText(Option<Arc<ItemState>>);

/// The way to a room's item.
#[derive(Clone)]
pub(super) struct TextSource {
    rooms: Arc<Rooms>,
    table: Arc<TableDefinition>,
    /// The first editor's proof of access. Each later editor needs one of its own to enter.
    granted: GrantedKey,
}

pub(super) struct SharedText {
    pub(super) source: TextSource,
    item: ItemKey,
    watch: TextWatch,
    outline: Outline,
    pub(super) memory: Reservation,
    /// True once the room has read or written the text. If it is then missing, it was deleted.
    exists: bool,
    /// The version that was last read.
    seen_version: VersionVector,
    /// The number of updates that it had.
    seen_updates: usize,
    /// The stored updates whose dependencies are missing.
    pending: Vec<Bytes>,
}

impl StoredText {
    /// Returns the text and its version, unless it is absent or deleted.
    fn text(&self) -> Option<(&TextState, &VersionVector)> {
        let state = self.0.as_ref()?;
        let text = state.text().filter(|text| text.exists())?;
        Some((text, state.context()))
    }

    pub(super) fn bytes(&self) -> usize {
        self.text().map_or(0, |(text, _)| text.updates.bytes())
    }

    fn updates(&self) -> Vec<Bytes> {
        let Some((text, _)) = self.text() else { return Vec::new() };
        text.updates_after(&VersionVector::new()).into_iter().map(update_bytes).collect()
    }
}

impl TextSource {
    /// Fails if the table is dropped or renamed, or a state transfer runs.
    pub(super) fn check_available(&self) -> Result<(), CloseCause> {
        self.view().map(drop)
    }

    fn view(&self) -> Result<CheckedView, CloseCause> {
        let view = self.rooms.region.complete_view()?;
        if !view.catalog().serves(&self.table) {
            return Err(CloseCause::Dropped);
        }
        Ok(view)
    }

    /// Reads the item just after a change, which has usually left it in memory.
    pub(super) async fn read(&self) -> Result<StoredText, CloseCause> {
        let found = self.view()?.find_granted(&self.table, &self.granted)?;
        match found {
            None => Ok(StoredText(None)),
            Some(Found::State(state)) => Ok(StoredText(Some(state))),
            Some(Found::Unloaded(_)) => self.load().await,
        }
    }

    /// Reads the item on another thread, because it may be large and on disk.
    pub(super) async fn load(&self) -> Result<StoredText, CloseCause> {
        let view = self.view()?;
        let table = Arc::clone(&self.table);
        let granted = self.granted.clone();
        let state = self.rooms.in_background(move || view.get_granted(&table, &granted)).await?;
        Ok(StoredText(state?))
    }

    /// Returns what an editor with this state vector lacks.
    pub(super) async fn missing(
        &self,
        stored: &StoredText,
        vector: Bytes,
    ) -> Result<Bytes, CloseCause> {
        let updates = stored.updates();
        let missing = self.rooms.compute(total_bytes(&updates) + vector.len(), move || {
            let known = Outline::from_state_vector(&vector)?;
            Ok(known.difference(&slices(&updates)).update.into())
        });
        missing.await?
    }
}

impl SharedText {
    pub(super) fn new(
        rooms: &Arc<Rooms>,
        table: &Arc<TableDefinition>,
        granted: GrantedKey,
        account: &Account,
    ) -> Result<Self, CloseCause> {
        let item = ItemKey { table: table.id, key: granted.key().clone() };
        Ok(Self {
            source: TextSource { rooms: Arc::clone(rooms), table: Arc::clone(table), granted },
            watch: rooms.region.watch_text(&item),
            item,
            outline: Outline::default(),
            memory: account.try_reserve(Purpose::Rooms, ROOM_BYTES)?,
            exists: false,
            seen_version: VersionVector::new(),
            seen_updates: 0,
            pending: Vec::new(),
        })
    }

    /// Waits for a durable change of this item. Cancel safe.
    pub(super) async fn changed(&self) {
        self.watch.changed().await;
    }

    pub(super) fn state_vector(&self) -> Bytes {
        self.outline.state_vector().into()
    }

    /// Adds the item's new updates, and returns what they add for editors.
    ///
    /// `memory` then covers the work on them. If it has no room, nothing changes.
    pub(super) async fn advance(
        &mut self,
        stored: &StoredText,
        memory: &mut StepMemory,
    ) -> Result<Option<Bytes>, CloseCause> {
        let Some((text, version)) = stored.text() else {
            return if self.exists { Err(CloseCause::Deleted) } else { Ok(None) };
        };
        let new = text.updates_after(&self.seen_version);
        // A repair can add updates within the version, and a creation replaces those of a deleted document.
        let has_only_grown = version.descends(&self.seen_version)
            && text.updates.count() <= self.seen_updates + new.len()
            && new.iter().all(|update| update.kind == UpdateKind::Edit);
        let updates: Vec<_> = if has_only_grown {
            self.pending.iter().cloned().chain(new.into_iter().map(update_bytes)).collect()
        } else {
            stored.updates()
        };
        memory.try_cover(StepSize { read_bytes: total_bytes(&updates), sent_bytes: 0 })?;
        if !has_only_grown {
            self.check_continued(updates.clone()).await?;
        }
        let difference = self.difference(updates.clone()).await?.ok_or(NoMemory::Full)?;
        self.exists = true;
        self.seen_version = version.clone();
        self.seen_updates = text.updates.count();
        self.pending = difference.incomplete.iter().map(|&index| updates[index].clone()).collect();
        if difference.is_empty() {
            return Ok(None);
        }
        self.reserve(&difference)?;
        self.apply(difference).await.map(Some)
    }

    /// Fails if the item has lost insertions: it was deleted and created again between two reads.
    async fn check_continued(&mut self, updates: Vec<Bytes>) -> Result<(), CloseCause> {
        if !self.exists {
            return Ok(());
        }
        let is_continued = self.with_outline(total_bytes(&updates), move |outline| {
            Outline::default().difference(&slices(&updates)).covers(outline)
        });
        if is_continued.await? { Ok(()) } else { Err(CloseCause::Deleted) }
    }

    /// Returns what `updates` add to the outline, or `None` if no room could hold that.
    pub(super) async fn difference(
        &mut self,
        updates: Vec<Bytes>,
    ) -> Result<Option<Difference>, CloseCause> {
        let bytes_max = self.source.rooms.region.settings().memory_shares().rooms_bytes;
        self.with_outline(total_bytes(&updates), move |outline| {
            outline.difference_within(&slices(&updates), bytes_max)
        })
        .await
    }

    /// Stores a difference. Returns its update once that is durable.
    pub(super) async fn write(
        &mut self,
        caller: &mut Caller,
        mut difference: Difference,
    ) -> Result<Bytes, CloseCause> {
        // A write names its table, and a new table may have taken that name.
        self.source.check_available()?;
        self.reserve(&difference)?;
        let update: Arc<[u8]> = take(&mut difference.update).into();
        let sent = Bytes::from_owner(Arc::clone(&update));
        let operation = if self.exists { TextOperation::Append } else { TextOperation::Create };
        let mut written = self.submit(caller, operation(Arc::clone(&update))).await;
        let account = self.memory.account();
        // A burst can fill the item before the compactor comes.
        if is_full(&written)
            && Box::pin(self.source.rooms.region.compact_text(&self.item, account)).await?
        {
            written = self.submit(caller, operation(Arc::clone(&update))).await;
        }
        if is_full(&written)
            && self.exists
            && Box::pin(self.source.fits_when_compacted(sent.clone(), account)).await?
        {
            written = self.submit(caller, TextOperation::Shorten(update)).await;
        }
        written?;
        self.source.rooms.metrics.writes.inc();
        self.exists = true;
        self.apply(difference).await?;
        Ok(sent)
    }

    async fn submit(&self, caller: &mut Caller, operation: TextOperation) -> Result<(), Refusal> {
        let write = ItemWrite {
            table: self.source.granted.table().to_owned(),
            key: self.item.key.clone(),
            operation: Operation::Text(operation),
            condition: None,
            ttl: Ttl::Unnamed,
        };
        let options = WriteOptions { returns: Returns::Version, ..WriteOptions::default() };
        Box::pin(caller.client().write(from_ref(&write), &options)).await?;
        Ok(())
    }

    /// Reserves the memory that the outline will have with `difference`.
    fn reserve(&mut self, difference: &Difference) -> Result<(), CloseCause> {
        let bytes = ROOM_BYTES + self.outline.bytes() + difference.outline_bytes();
        Ok(self.memory.try_resize(bytes.next_multiple_of(RESERVED_STEP_BYTES))?)
    }

    /// Adds `difference` to the outline, and returns its update.
    async fn apply(&mut self, difference: Difference) -> Result<Bytes, CloseCause> {
        self.with_outline(difference.outline_bytes(), |outline| outline.apply(difference).into())
            .await
    }

    /// Lends the outline to `work`, which reads about `bytes` and may run on another thread.
    async fn with_outline<T: Send + 'static>(
        &mut self,
        bytes: usize,
        work: impl FnOnce(&mut Outline) -> T + Send + 'static,
    ) -> Result<T, CloseCause> {
        let mut outline = take(&mut self.outline);
        let (result, outline) =
            self.source.rooms.compute(bytes, || (work(&mut outline), outline)).await?;
        self.outline = outline;
        Ok(result)
    }
}

fn is_full(written: &Result<(), Refusal>) -> bool {
    written.as_ref().is_err_and(|refusal| refusal.status == StatusCode::PAYLOAD_TOO_LARGE)
}

/// Returns the bytes of an update without copying them.
fn update_bytes(update: &TextUpdate) -> Bytes {
    Bytes::from_owner(Arc::clone(&update.bytes))
}

fn total_bytes(updates: &[Bytes]) -> usize {
    updates.iter().map(Bytes::len).sum()
}

fn slices(updates: &[Bytes]) -> Vec<&[u8]> {
    updates.iter().map(AsRef::as_ref).collect()
}
