//! These tests store paged items on both engines, through restarts, crashes, sweeps and backups.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use tombolo_causality::Incarnation;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::request::Ttl;

use super::*;
use crate::backup::{self, RestoreOptions};
use crate::disk::failing::FailingDisk;
use crate::disk::{Disk, RealDisk};
use crate::keys::item_bytes::item_bytes;
use crate::test_store::database::small_options;
use crate::test_store::replica;
use crate::{OpenMode, Store, View};

fn assert_shows(view: &View, expected: &BTreeMap<ItemKey, Arc<ItemState>>) {
    for (item, state) in expected {
        let collected = |state: Arc<ItemState>| {
            state.without_tombstones(view.catalog().horizon_in(&item.table))
        };
        assert_eq!(view.get(item).unwrap().and_then(collected), collected(Arc::clone(state)));
    }
}

#[test]
fn every_view_of_paged_items_equals_their_whole_states() {
    // A case takes seconds. `proptest!` would let `PROPTEST_CASES` raise their number.
    let config =
        ProptestConfig { cases: 5, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() };
    let bounds = prop::sample::select(&[0, 40 << 10, 1 << 20][..]);
    let steps = vec((0..12, 0..4_usize, 0..40_u32, 1..30_u32), 30);
    let outcome =
        TestRunner::new(config).run(&(bounds, steps), |(collections_bytes_max, steps)| {
            for mut store in Fixture::both(OverlayOptions { collections_bytes_max, ..TINY_PAGES }) {
                let mut expected = BTreeMap::new();
                let mut views = Vec::new();
                for (step, &(choice, table, start, count)) in steps.iter().enumerate() {
                    let data_type = PAGED_TYPES.get(table).copied().unwrap_or(DataType::Register);
                    let item = store.item(data_type, "k");
                    store.edit(&item, start..start + count, count..start);
                    if choice == 0 {
                        store.region.operate(&item, Operation::Delete);
                    } else if choice == 1 && store.region.leader.catalog().horizon().is_empty() {
                        let mut other = store.region.other_region(&format!("r{step}"));
                        let blind = edit(Arc::new(ItemState::new(data_type)), &[count], &[start]);
                        store.region.relay_blind(&mut other, &item, blind);
                    }
                    expected
                        .insert(item.clone(), store.region.overlay.latest(&item).unwrap().unwrap());
                    store.region.commit_and_install();
                    match choice {
                        2 => store.region.advance_horizon(),
                        3 => {
                            views.clear();
                            store = store.restart();
                        }
                        4..=8 => store.store(),
                        _ => views.push((store.region.view(), expected.clone())),
                    }
                    if let Some((view, expected)) = views.get(step % 3) {
                        assert_shows(view, expected);
                    }
                }
                views.clear();
                store.store();
                store = store.restart();
                assert_shows(&store.region.view(), &expected);
                prop_assert!(store.count("pages") > 0);
                for data_type in PAGED_TYPES.into_iter().chain([DataType::Register]) {
                    store.region.drop_table(data_type.name());
                }
                store.store();
                prop_assert_eq!(
                    ["items", "pages", "sizes", "contested"].map(|name| store.count(name)),
                    [0; 4]
                );
                prop_assert_eq!(store.usage().bytes, 0);
            }
            Ok(())
        });
    outcome.unwrap();
}

#[test]
fn a_long_row_gets_pages_at_its_next_write_and_loses_them_when_it_shrinks() {
    for mut store in Fixture::both(ONLY_ROWS) {
        let item = store.item(DataType::Redis, &"k".repeat(512));
        store.edit(&item, 0..100, 0..0);
        store.store();
        store.options = TINY_PAGES;
        store = store.restart();
        assert_eq!(store.count("pages"), 0);
        let bytes = store.edit(&item, 0..1, 0..0).loaded_bytes();
        store.store();
        store = store.restart();
        assert!(store.count("pages") > 20);
        assert_eq!(store.region.view().largest_stored(9).unwrap(), [(item.clone(), bytes)]);
        assert_eq!(store.usage().loads, 0);
        store.edit(&item, 50..51, 0..0);
        store.store();
        assert_eq!(store.usage().pages_written, 2);
        let small = store.edit(&item, 0..1, 1..100);
        store.store();
        assert_eq!([store.count("pages"), store.count("sizes")], [0, 0]);
        assert_eq!(store.restart().get(&item), Some(small));
    }
}

#[test]
fn a_crash_between_chunks_leaves_the_pages_of_the_last_commit() {
    for calls in (0..8).map(|power| 1 << power) {
        let [mut store, _] = Fixture::both(TINY_PAGES);
        let item = store.item(DataType::Redis, "k");
        let before = store.edit(&item, 0..20, 0..0);
        store.store();
        let after = store.edit(&item, 10..30, 0..5);
        store.region.commit();
        let (disk, directory) = store.region.close();
        let failing = Arc::new(FailingDisk::after(Arc::clone(&disk), usize::MAX));
        // With this cache, each page has a transaction of its own.
        let options = small_options(TINY_PAGES);
        let mut crashing =
            Store::open(&(failing.clone() as _), OpenMode::Existing, &options).unwrap();
        failing.allow(calls);
        let written =
            crashing.materializer.materialize(&crashing.overlay.seal_active().unwrap()).is_ok();
        drop(crashing);
        let reopened = Store::open(&disk, OpenMode::Existing, &options).unwrap();
        let region = TestStore::from_store(reopened, disk, directory);
        let stored = region.view().snapshot.get(&item_bytes(&item)).unwrap().unwrap();
        assert!(stored == after || stored == before && !written, "after {calls} calls");
        assert_eq!(region.view().get(&item).unwrap(), Some(after));
    }
}

#[test]
fn a_sweep_loads_an_item_once_for_its_tombstones_and_never_for_its_deadline() {
    for mut store in Fixture::both(TINY_PAGES) {
        let expiring = store.item(DataType::Set, "expiring");
        let fill = edit(Arc::new(ItemState::new(DataType::Set)), &(0..40).collect::<Vec<_>>(), &[]);
        store.region.submit(ItemCommand { ttl: Ttl::After(5), ..ItemCommand::new(expiring, fill) });
        let churned = store.item(DataType::Set, "churned");
        let mut horizons = Vec::new();
        for round in 1..5 {
            store.edit(&churned, 40 * round..40 * round + 40, 0..40 * round);
            horizons.push(store.region.leader.applied().clone());
        }
        store.store();
        store = store.restart();
        let mut loads = Vec::new();
        for horizon in horizons.into_iter().map(Some).chain([None]) {
            let horizon = horizon.unwrap_or_else(|| store.region.leader.applied().clone());
            let change = store.region.leader.decide_horizon(1, horizon, Some(100)).unwrap();
            store.region.stage(change.unwrap(), None);
            store.store();
            loads.push(store.usage().loads);
        }
        assert_eq!(loads, [0, 0, 0, 1, 1]);
        assert_eq!(["items", "sizes", "deadlines"].map(|name| store.count(name)), [1, 1, 0]);
        assert!(!store.restart().get(&churned).unwrap().may_have_tombstones());
    }
}

#[test]
fn an_index_follows_a_paged_item() {
    for mut store in Fixture::both(TINY_PAGES) {
        let item = store.item(DataType::Document, "k");
        store.edit(&item, 0..40, 0..0);
        store.store();
        store = store.restart();
        store.region.set_index("document", &["/7"]);
        store.store();
        assert_eq!(store.count("index-"), 1);
        store.edit(&item, 0..1, 7..8);
        store.store();
        assert_eq!(store.count("index-"), 0);
    }
}

#[test]
fn a_backup_of_paged_items_restores_on_both_engines() {
    for mut store in Fixture::both(TINY_PAGES) {
        let mut expected = BTreeMap::new();
        for data_type in [DataType::Redis, DataType::Register] {
            let item = store.item(data_type, "k");
            expected.insert(item.clone(), store.edit(&item, 0..100, 0..0));
        }
        store.store();
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [copy, restored] = directories.each_ref().map(|directory| -> Arc<dyn Disk> {
            Arc::new(RealDisk::open(directory.path()).unwrap())
        });
        backup::back_up(&store.region.view(), &*copy, ("test", replica("here"), 1), &|| true)
            .unwrap();
        assert!(store.usage().loads <= 1, "the Redis key is in memory");
        let options = RestoreOptions {
            region: None,
            allows_foreign: false,
            spaces: Vec::new(),
            incarnation: Incarnation(2),
            store: small_options(TINY_PAGES),
        };
        let (manifest, _) = backup::restore_disk(&*copy, &restored, &options).unwrap();
        let lease = take_over(&Arc::new(MemoryDatabase::default()));
        backup::load(&restored, &manifest, &lease, &options.store).unwrap();
        let file = Store::open(&restored, OpenMode::Existing, &options.store).unwrap();
        for view in [file.overlay.views().load_full(), TestStore::leased(&lease, TINY_PAGES).view()]
        {
            assert_shows(&view, &expected);
            assert_eq!(view.snapshot.count_entries("pages"), store.count("pages"));
        }
    }
}
