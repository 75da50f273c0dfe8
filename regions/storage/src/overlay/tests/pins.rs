//! Layers pin their large items and pay only for changes. Lookups and listings load nothing.

use std::sync::Arc;

use tombolo_datatypes::{DataType, ItemState, Operation};
use tombolo_memory::{HeldItemsLimits, MemoryBudget, Purpose};
use tombolo_replication::ItemKey;

use super::large_items::add;
use crate::test_store::{NEVER_SEALS, TestStore, item, open};
use crate::{ItemLookup, LoadError, Needed, OpenMode, OverlayOptions, Prefetched};

const ELEMENTS: u32 = 1_500;

/// The cache is smaller than one set.
const TINY_CACHE: OverlayOptions =
    OverlayOptions { collections_bytes_max: 64 << 10, ..NEVER_SEALS };

/// Returns a store whose sets are only on disk.
fn with_sets<const N: usize>(elements: u32, options: OverlayOptions) -> (TestStore, [ItemKey; N]) {
    let mut store = TestStore::new(NEVER_SEALS);
    let table = store.define("sets", DataType::Set);
    let sets = core::array::from_fn(|nth| item(table, &nth.to_string()));
    for set in &sets {
        store.operate(set, add(0..elements));
    }
    store.commit();
    store.install_active();
    (store.reopen(options), sets)
}

fn look_up(store: &mut TestStore, items: &[ItemKey], needed: Needed) -> ItemLookup {
    let mut items = items.iter().map(|item| (&item.table, &item.key));
    store.overlay.look_up_items(&mut items, needed, &Prefetched::default()).unwrap()
}

fn loads(store: &TestStore) -> u64 {
    store.view().collection_use().loads
}

#[test]
fn a_layer_pays_for_a_part_of_a_set_only_when_it_first_touches_it() {
    let (mut store, [set]) = with_sets(ELEMENTS, TINY_CACHE);
    let whole = store.overlay.latest(&set).unwrap().unwrap().footprint().bytes;
    for _ in 0..50 {
        store.operate(&set, add(0..1));
        assert!(store.commit().is_none(), "one item beyond the cache has sealed a layer");
    }
    assert!(store.overlay.bytes() < whole / 20, "{} of {whole}", store.overlay.bytes());
    assert!(store.view().collection_use().pinned_bytes >= whole);

    store.operate(&set, add(0..ELEMENTS));
    store.commit();
    assert!((whole - whole / 10..whole + whole / 10).contains(&store.overlay.bytes()));
    store.install_active();
    assert_eq!(store.view().collection_use().pinned_bytes, 0);
    assert_eq!(loads(&store), 1);
}

#[test]
fn pins_that_overflow_the_cache_seal_their_layer() {
    let (mut store, [first, second]) = with_sets(ELEMENTS, TINY_CACHE);
    store.operate(&first, add(0..1));
    assert!(store.commit().is_none());
    store.operate(&second, add(0..1));
    let sealed = store.commit().unwrap();
    assert!(store.overlay.pins_overflow());
    store.install(&sealed);
    assert!(!store.overlay.pins_overflow());
}

#[test]
fn an_item_that_loses_more_than_a_layer_holds_seals_it() {
    let options = OverlayOptions { seal_bytes: 64 << 10, ..NEVER_SEALS };
    let (mut store, [set]) = with_sets(ELEMENTS, options);
    store.operate(&set, add(0..1));
    assert!(store.commit().is_none());
    store.overlay.stage_joined(&set, Arc::new(ItemState::new(DataType::Set))).unwrap();
    assert!(store.commit().is_some());
}

#[test]
fn replay_keeps_its_pins_within_the_cache() {
    let (mut store, sets) = with_sets::<5>(ELEMENTS, NEVER_SEALS);
    for set in &sets {
        store.operate(set, add(ELEMENTS..ELEMENTS + 1));
        store.commit();
    }
    let digest = store.view().digest(None).unwrap();
    let (disk, _directory) = store.close();
    let replayed = open(&disk, OpenMode::Existing, TINY_CACHE).unwrap();
    assert!(!replayed.overlay.pins_overflow());
    assert_eq!(replayed.overlay.views().load().digest(None).unwrap(), digest);
}

#[test]
fn a_lookup_decodes_a_small_item_once() {
    let (mut store, [set]) = with_sets(10, NEVER_SEALS);
    assert!(!look_up(&mut store, &[set.clone(), set.clone()], Needed::All).has_large);
    let latest = || store.overlay.latest(&set).unwrap().unwrap();
    assert!(Arc::ptr_eq(&latest(), &latest()));
}

#[test]
fn a_medium_item_is_not_pinned_and_waits_for_no_room() {
    let (mut store, sets) = with_sets::<1>(200, TINY_CACHE);
    store.operate(&sets[0], add(0..1));
    assert_eq!(store.view().collection_use().pinned_bytes, 0);
    assert!(!look_up(&mut store, &sets, Needed::All).has_large);
}

#[test]
fn a_load_keeps_items_that_exceed_the_cache_together() {
    let (mut store, sets) = with_sets::<3>(ELEMENTS, TINY_CACHE);
    let lookup = look_up(&mut store, &sets, Needed::All);
    assert_eq!(loads(&store), 0);
    let mut items = sets.iter().map(|item| (&item.table, &item.key));
    let _loaded = store.overlay.begin_load(&mut items, &lookup).run().unwrap();
    assert!(look_up(&mut store, &sets, Needed::All).unloaded.is_empty());
    assert_eq!(loads(&store), 3);
}

#[test]
fn a_load_without_room_stops_before_it_loads_any_item() {
    let (mut store, sets) = with_sets::<3>(ELEMENTS, TINY_CACHE);
    let stored = store.view().largest_stored(sets.len()).unwrap();
    let bytes: usize = stored.iter().map(|(_, bytes)| bytes).sum();
    let budget = MemoryBudget::new(2 * bytes);
    let meter = budget.account().meter();
    let load = |store: &mut TestStore, bytes_max| {
        let lookup = look_up(store, &sets, Needed::All);
        let mut items = sets.iter().map(|item| (&item.table, &item.key));
        let mut load = store.overlay.begin_load(&mut items, &lookup);
        load.limit(meter.clone(), HeldItemsLimits { cache_bytes: 0, bytes_max });
        load.run()
    };

    assert!(matches!(load(&mut store, bytes - 1), Err(LoadError::TooLarge(_))));
    let other = budget.account().try_reserve(Purpose::Work, 2 * bytes).unwrap();
    assert!(matches!(load(&mut store, bytes), Err(LoadError::NoMemory(_))));
    assert_eq!(loads(&store), 0);
    drop(other);
    load(&mut store, bytes).unwrap();
    assert!(meter.bytes() >= bytes);
}

#[test]
fn a_load_from_an_earlier_snapshot_hides_no_write() {
    let (mut store, sets) = with_sets::<1>(ELEMENTS, TINY_CACHE);
    let lookup = look_up(&mut store, &sets, Needed::All);
    let mut items = sets.iter().map(|item| (&item.table, &item.key));
    let mut loaded = store.overlay.begin_load(&mut items, &lookup).run().unwrap();
    let written = store.operate(&sets[0], add(0..1)).change.dot;
    store.commit();
    store.install_active();
    store.overlay.finish_load(&mut loaded);
    assert!(store.overlay.latest(&sets[0]).unwrap().unwrap().context().contains(&written));
}

#[test]
fn the_lookup_of_a_batch_stops_after_a_bounded_size() {
    let (mut store, sets) = with_sets::<3>(300, OverlayOptions { page_bytes: 8, ..NEVER_SEALS });
    assert_eq!(look_up(&mut store, &sets, Needed::First(1)).stopped_after, Some(1));
    assert_eq!(look_up(&mut store, &sets, Needed::First(2)).stopped_after, Some(2));
    assert_eq!(look_up(&mut store, &sets, Needed::All).stopped_after, None);
}

#[test]
fn the_largest_items_are_known_after_a_restart_until_their_table_is_dropped() {
    let (mut store, [set]) = with_sets(ELEMENTS, NEVER_SEALS);
    let sample = store.view().largest_items().unwrap();
    assert!(sample[&set].size_bytes > 0);
    assert_eq!(loads(&store), 0);
    store.operate(&set, Operation::Delete);
    store.commit();
    assert_eq!(store.view().update_largest(sample)[&set].size_bytes, 0);
    store.drop_table("sets");
    store.commit();
    assert!(store.view().largest_items().unwrap().is_empty());
}

#[test]
fn the_lookup_of_a_batch_stops_before_an_item_that_overflows_the_cache() {
    let (mut store, sets) = with_sets::<2>(ELEMENTS, TINY_CACHE);
    assert_eq!(look_up(&mut store, &sets, Needed::First(1)).stopped_after, Some(1));
}
