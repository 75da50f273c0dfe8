//! This fixture lets unit tests step a store and a leader in a temporary directory.

pub(crate) mod database;
mod indexes;

use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use tempfile::TempDir;
use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{DataType, ItemState, JsonText, Operation};
use tombolo_memory::MemoryBudget;
use tombolo_protocol::seal;
use tombolo_replication::idempotency::{IdempotentRequest, LedgerLimits, LedgerRecord};
use tombolo_replication::leader::{Applier, ItemCommand, Leader, MemberDecision, WriteCommand};
use tombolo_replication::{
    Catalog, Change, Consistency, ItemKey, Key, MemberAddress, MemberCommand, Membership,
    SealedChange, Strategy, TableId, TableName, TableShape,
};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use crate::disk::{Disk, RealDisk};
use crate::journal::{JournalOptions, JournalReader, JournalStore, SEGMENT_BYTES_MIN};
use crate::{
    CommitGroup, LogWriter, Materializer, OpenMode, Overlay, OverlayOptions, SealedLayer,
    StorageError, Store, StoreOptions, View,
};

pub(crate) const RUNS: usize = 4;

pub(crate) const NEVER_SEALS: OverlayOptions = OverlayOptions {
    seal_bytes: usize::MAX / 4,
    sealed_layers_max: 1,
    replay_bytes: usize::MAX / 4,
    recent_bytes_max: 1 << 20,
    collections_bytes_max: 64 << 20,
    page_bytes: OverlayOptions::PAGE_BYTES,
};

pub(crate) const SEALS_EACH_GROUP: OverlayOptions =
    OverlayOptions { seal_bytes: 1, sealed_layers_max: 2, ..NEVER_SEALS };

pub(crate) struct TestStore {
    pub(crate) overlay: Overlay,
    pub(crate) journal: Box<dyn JournalStore>,
    pub(crate) materializer: Materializer,
    pub(crate) reader: JournalReader,
    pub(crate) leader: Leader,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) now_ms: u64,
    writer: LogWriter,
    directory: TempDir,
}

pub(crate) fn replica(region: &str) -> ReplicaId {
    ReplicaId::new(RegionId::new(region).unwrap(), Incarnation(1))
}

pub(crate) fn store_options(journal: JournalOptions, overlay: OverlayOptions) -> StoreOptions {
    let requests = LedgerLimits::default();
    StoreOptions {
        journal,
        overlay,
        cache_bytes: 1 << 20,
        runs_max: RUNS,
        large_file_caches: StoreOptions::LARGE_FILE_CACHES,
        memory: MemoryBudget::unlimited(),
        cache_pool: crate::CachePool::default(),
        has_state_thread: false,
        requests,
    }
}

pub(crate) fn open(
    disk: &Arc<dyn Disk>,
    mode: OpenMode,
    overlay: OverlayOptions,
) -> Result<Store, StorageError> {
    let journal = JournalOptions {
        segment_bytes: SEGMENT_BYTES_MIN,
        spares_max: 1,
        newest_bytes_max: 0,
        nonce: 7,
    };
    Store::open(disk, mode, &store_options(journal, overlay))
}

pub(crate) fn item(table: TableId, key: &str) -> ItemKey {
    ItemKey { table, key: Key::new(key).unwrap() }
}

/// Returns an item's visible value. Registers hold numbers in these tests.
pub(crate) fn number(state: &ItemState) -> Option<i64> {
    let kind = ResolverKind::for_type(state.data_type())[0];
    match kind.resolver().visible(state) {
        VisibleItem::Absent => None,
        VisibleItem::Value(VisibleValue::Integer(value), _) => Some(value),
        VisibleItem::Value(VisibleValue::Json(value), _) => Some(value.as_str().parse().unwrap()),
        other => panic!("no number: {other:?}"),
    }
}

pub(crate) fn visible(view: &View, item: &ItemKey) -> Option<i64> {
    view.get(item).unwrap().and_then(|state| number(&state))
}

impl TestStore {
    pub(crate) fn new(overlay: OverlayOptions) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        let store = open(&disk, OpenMode::Create, overlay).unwrap();
        Self::from_store(store, disk, directory)
    }

    /// Closes the store without materializing the overlay, and reopens it.
    pub(crate) fn reopen(self, overlay: OverlayOptions) -> Self {
        let (disk, directory) = self.close();
        let store = open(&disk, OpenMode::Existing, overlay).unwrap();
        Self::from_store(store, disk, directory)
    }

    /// Closes the store, lets `tamper` change the directory, and returns the error from reopening it.
    pub(crate) fn reopen_error(
        self,
        mode: OpenMode,
        tamper: impl FnOnce(&dyn Disk),
    ) -> (StorageError, Arc<dyn Disk>, TempDir) {
        let (disk, directory) = self.close();
        tamper(&*disk);
        (open(&disk, mode, NEVER_SEALS).unwrap_err(), disk, directory)
    }

    pub(crate) fn from_store(store: Store, disk: Arc<dyn Disk>, directory: TempDir) -> Self {
        let Store { overlay, journal, materializer, sealed, reader, recovered, .. } = store;
        let leader = Leader::resume(replica("here"), recovered);
        let writer = LogWriter::default();
        let mut region = Self {
            overlay,
            journal,
            materializer,
            reader,
            leader,
            disk,
            now_ms: 1,
            writer,
            directory,
        };
        let mut next = sealed;
        while let Some(sealed) = next {
            region.install(&sealed);
            next = region.overlay.next_layer();
        }
        region
    }

    /// Closes the store without materializing the overlay.
    pub(crate) fn close(self) -> (Arc<dyn Disk>, TempDir) {
        (self.disk, self.directory)
    }

    /// Returns the disk space allocated to a file.
    pub(crate) fn used_bytes(&self, file: &str) -> u64 {
        std::fs::metadata(self.directory.path().join(file)).unwrap().blocks() * 512
    }

    pub(crate) fn view(&self) -> Arc<View> {
        self.overlay.views().load_full()
    }

    pub(crate) fn define(&mut self, name: &str, data_type: DataType) -> TableId {
        let resolver = ResolverKind::for_type(data_type)[0];
        let strategy = Strategy::MultiLeader;
        let consistency = Consistency::Eventual;
        let shape =
            TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
        let change = self.leader.define(1, &TableName::new(name).unwrap(), &shape);
        let change = change.unwrap().unwrap();
        let id = TableId(change.dot);
        self.stage(change, None);
        id
    }

    pub(crate) fn drop_table(&mut self, name: &str) {
        let change = self.leader.drop_table(1, name).unwrap();
        self.stage(change, None);
    }

    /// Stages the addition of a second member.
    pub(crate) fn add_member(&mut self, name: &str) {
        let address = |port| MemberAddress::new(&format!("host:{port}")).unwrap();
        let founding = Membership::founding([(self.leader.replica().region, address(1))]);
        let region = RegionId::new(name).unwrap();
        let command = MemberCommand::Add { region, address: address(2) };
        let decided = self.leader.decide_members(1, &founding, command).unwrap();
        let MemberDecision::Change(change) = decided else { panic!("{name} is a member") };
        self.stage(*change, None);
    }

    /// Stages a collection horizon that covers all visible changes.
    pub(crate) fn advance_horizon(&mut self) {
        let horizon = VersionVector::clone(self.view().vector());
        let change = self.leader.decide_horizon(1, horizon, None).unwrap().unwrap();
        self.stage(change, None);
    }

    pub(crate) fn put(&mut self, item: &ItemKey, value: i64) -> SealedChange {
        let json = JsonText::parse(value.to_string().as_bytes()).unwrap();
        self.operate(item, Operation::Put(json))
    }

    pub(crate) fn put_idempotent(
        &mut self,
        item: &ItemKey,
        value: i64,
        request: IdempotentRequest,
    ) {
        let json = JsonText::parse(value.to_string().as_bytes()).unwrap();
        let command = ItemCommand::new(item.clone(), Operation::Put(json));
        self.submit(WriteCommand { request: Some(request.into()), ..WriteCommand::from(command) });
    }

    /// Returns the record that would answer `request`.
    pub(crate) fn repeated(&mut self, request: IdempotentRequest) -> Option<Arc<LedgerRecord>> {
        let lookup = self.overlay.look_up(&request.into()).unwrap();
        self.leader.repeated(&request.into(), &lookup).unwrap()
    }

    pub(crate) fn operate(&mut self, item: &ItemKey, operation: Operation) -> SealedChange {
        self.submit(ItemCommand::new(item.clone(), operation))
    }

    pub(crate) fn submit(&mut self, command: impl Into<WriteCommand>) -> SealedChange {
        let command = command.into();
        let state = self.overlay.latest(&command.items[0].item).unwrap();
        let decided = self.leader.decide(self.now_ms, command, &[state.as_deref()]).unwrap();
        let states = decided.states();
        let change = decided.change;
        self.stage(change, states.into_iter().next())
    }

    pub(crate) fn stage(
        &mut self,
        change: Change,
        state: Option<(ItemKey, Arc<ItemState>)>,
    ) -> SealedChange {
        let sealed = seal(change).unwrap();
        self.overlay.stage(&sealed, state).unwrap();
        sealed
    }

    /// Returns another region's leader, which knows the tables but has applied no changes.
    pub(crate) fn other_region(&self, name: &str) -> Leader {
        let catalog = Catalog::clone(self.leader.catalog());
        let applier = Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, catalog);
        Leader::resume(replica(name), applier)
    }

    /// Stages an increment by another region.
    pub(crate) fn relay(&mut self, other: &mut Leader, item: &ItemKey, by: i64) -> SealedChange {
        let state = self.overlay.latest(item).unwrap();
        let command = ItemCommand::new(item.clone(), Operation::Increment(by));
        let change = other.decide(1, command, &[state.as_deref()]).unwrap().change;
        self.apply_remote(change)
    }

    /// Stages an operation by another region that has never seen the item.
    pub(crate) fn relay_blind(&mut self, other: &mut Leader, item: &ItemKey, operation: Operation) {
        let command = ItemCommand::new(item.clone(), operation);
        let change = other.decide(1, command, &[None]).unwrap().change;
        self.apply_remote(change);
    }

    pub(crate) fn apply_remote(&mut self, change: Change) -> SealedChange {
        let sealed = seal(change).unwrap();
        let overlay = &self.overlay;
        let applied = self.leader.apply(&sealed.change, |item| overlay.latest(item)).unwrap();
        self.overlay.stage_applied(&sealed, None, applied, self.leader.catalog()).unwrap();
        sealed
    }

    pub(crate) fn group(&mut self) -> CommitGroup {
        self.overlay.close_group(self.leader.catalog()).unwrap().unwrap()
    }

    /// Journals and publishes a group.
    pub(crate) fn publish(&mut self, group: &CommitGroup) -> Option<SealedLayer> {
        self.writer.append(&mut *self.journal, group).unwrap();
        self.journal.sync().unwrap();
        self.overlay.publish(group, self.journal.end())
    }

    /// Closes, journals and publishes the staged group.
    pub(crate) fn commit(&mut self) -> Option<SealedLayer> {
        let group = self.group();
        self.publish(&group)
    }

    pub(crate) fn commit_and_install(&mut self) {
        if let Some(sealed) = self.commit() {
            self.install(&sealed);
        }
    }

    pub(crate) fn install_active(&mut self) {
        let sealed = self.overlay.seal_active().unwrap();
        self.install(&sealed);
    }

    /// Materializes and installs a layer.
    pub(crate) fn install(&mut self, sealed: &SealedLayer) {
        let installed = self.materializer.materialize(sealed).unwrap();
        self.overlay.check_invariants();
        self.overlay.install(installed);
    }
}
