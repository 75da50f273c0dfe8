//! Corrupts single items of a stopped region without recording a change.

use std::path::Path;
use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{CellEntry, ItemState, JsonText, Live, RegisterState, TypeState};
use tombolo_region::memory::MemoryBudget;
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_replication::{ItemKey, Key, QuarantineReason};
use tombolo_storage::disk::{Disk, RealDisk};
use tombolo_storage::journal::JournalOptions;
use tombolo_storage::{CachePool, OpenMode, OverlayOptions, Store, StoreOptions};

/// A function that corrupts an item's state.
pub(crate) type Damage = fn(&ItemState) -> ItemState;

/// Resets the item to its empty state.
pub(crate) fn erased(state: &ItemState) -> ItemState {
    ItemState::new(state.data_type())
}

/// Keeps the visible value, but drops the replaced writes from its context.
pub(super) fn without_context(state: &ItemState) -> ItemState {
    let TypeState::Register(register) = state.value() else { panic!("not a register: {state:?}") };
    let shown = register.live.iter().map(|entry| entry.dot);
    let context: VersionVector = shown.map(|dot| (dot.replica, dot.seq)).collect();
    assert_ne!(&context, state.context(), "nothing is hidden");
    ItemState::from_parts(context, state.value().clone())
}

/// Drops the settlements of the item's conflicts.
pub(super) fn with_nothing_settled(state: &ItemState) -> ItemState {
    let TypeState::Register(register) = state.value() else { panic!("not a register: {state:?}") };
    assert!(register.live.has_settled(), "nothing is settled");
    let entries = register.live.all().cloned().map(|entry| CellEntry { settled: None, ..entry });
    let live = Live::from_entries(entries.collect());
    let value = TypeState::Register(RegisterState { live, kept: register.kept.clone() });
    ItemState::from_parts(state.context().clone(), value)
}

/// Replaces the value with one that no client wrote.
pub(super) fn with_another_value(state: &ItemState) -> ItemState {
    let TypeState::Register(register) = state.value() else { panic!("not a register: {state:?}") };
    let entries = register.live.iter().cloned().map(|mut entry| {
        entry.value.value = Some(JsonText::parse(br#""zzz""#).unwrap());
        entry
    });
    let live = Live::from_entries(entries.collect());
    let value = TypeState::Register(RegisterState { live, kept: None });
    ItemState::from_parts(state.context().clone(), value)
}

/// Damages items of a table of the region in `directory`, which must be stopped.
pub(crate) fn damage(directory: &Path, table: &str, items: &[(&str, Damage)]) {
    change(directory, |store| {
        let table = store.recovered.catalog().by_name(table).unwrap().id;
        for (key, damaged) in items {
            let item = ItemKey { table, key: Key::new(key).unwrap() };
            let state = store.overlay.latest(&item).unwrap().unwrap();
            store.overlay.stage_joined(&item, Arc::new(damaged(&state))).unwrap();
        }
    });
}

/// Marks a change as quarantined in `directory`. The region must be stopped.
pub(super) fn quarantine(directory: &Path, dot: Dot) {
    let exceptions = [(dot, QuarantineReason::Unseen)].into_iter().collect();
    change(directory, |store| store.overlay.stage_exceptions(&exceptions).unwrap());
}

/// Runs `stage` and makes its result durable.
fn change(directory: &Path, stage: impl FnOnce(&mut Store)) {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory).unwrap());
    let options = StoreOptions {
        cache_pool: CachePool::default(),
        journal: JournalOptions::new(1),
        overlay: OverlayOptions {
            seal_bytes: 1 << 30,
            sealed_layers_max: 2,
            replay_bytes: 1 << 30,
            recent_bytes_max: 1 << 20,
            collections_bytes_max: 1 << 20,
            page_bytes: OverlayOptions::PAGE_BYTES,
        },
        cache_bytes: 1 << 20,
        runs_max: 0,
        large_file_caches: StoreOptions::LARGE_FILE_CACHES,
        memory: MemoryBudget::unlimited(),
        has_state_thread: false,
        requests: LedgerLimits::default(),
    };
    let mut store = Store::open(&disk, OpenMode::Existing, &options).unwrap();
    let catalog = Arc::clone(store.recovered.catalog());
    stage(&mut store);
    let group = store.overlay.close_group(&catalog).unwrap().unwrap();
    let head = tombolo_protocol::encode_position(group.before()).unwrap();
    store.journal.append(&[&group.payload], &head).unwrap();
    store.journal.sync().unwrap();
}
