//! These tests count the loads that readers cause.

use std::collections::BTreeSet;

use super::*;
use crate::keys::item_bytes::item_bytes;
use crate::test_store::database::small_options;
use crate::{Follower, Found, KeyRange};

/// Stores hashes with these numbers of fields, and restarts with a cache for about 250 fields.
fn stored<const N: usize>(
    written_with: OverlayOptions,
    fields: [u32; N],
) -> [(Fixture, [ItemKey; N]); 2] {
    Fixture::both(written_with).map(|mut store| {
        store.options = TINY_PAGES;
        let items = core::array::from_fn(|nth| store.item(DataType::Redis, &nth.to_string()));
        for (item, fields) in items.iter().zip(fields) {
            let bytes = store.edit(item, 0..fields, 0..0).loaded_bytes();
            store.options.collections_bytes_max = 280 * bytes / fields as usize;
        }
        store.store();
        (store.restart(), items)
    })
}

#[test]
fn concurrent_readers_share_one_load_of_pages_or_of_a_long_row() {
    for (store, [item]) in [ONLY_ROWS, TINY_PAGES].into_iter().flat_map(|it| stored(it, [100])) {
        let view = store.region.view();
        let find = || view.snapshot.find(&item_bytes(&item)).unwrap().unwrap();
        assert!(matches!(find(), Found::Unloaded(_)));
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| view.get(&item).unwrap().unwrap());
            }
        });
        assert!(matches!(find(), Found::State(_)));
        assert_eq!(store.usage().loads, 1);
    }
}

#[test]
fn the_least_recently_used_large_item_is_evicted_unless_it_is_pinned() {
    for (store, [first, second, third]) in stored(TINY_PAGES, [100; 3]) {
        let pin = store.region.view().snapshot.collections().pin(&item_bytes(&first), 0);
        let loads_after = |item| {
            store.get(item).unwrap();
            assert!(store.usage().bytes <= store.usage().bytes_max);
            store.usage().loads
        };
        assert_eq!([&first, &second, &third, &first, &third].map(loads_after), [1, 2, 3, 3, 3]);
        drop(pin);
        assert_eq!([&second, &third, &first].map(loads_after), [4, 4, 5]);
        assert_eq!(store.usage().evictions, 3);
    }
}

#[test]
fn an_overdraft_evicts_each_idle_item_once_and_none_in_use() {
    for (store, [idle, read, pinned]) in stored(TINY_PAGES, [50; 3]) {
        let view = store.region.view();
        let loads_after = |item| {
            store.get(item).unwrap();
            store.usage().loads
        };
        assert_eq!([&read, &pinned, &idle].map(loads_after), [1, 2, 3]);
        let reader = store.get(&read);
        let pin = view.snapshot.collections().pin(&item_bytes(&pinned), 0);
        let mut evicted = BTreeSet::new();
        view.evict_idle_items(&mut evicted);
        assert_eq!([&read, &pinned, &idle].map(loads_after), [3, 3, 4]);
        drop(reader);
        drop(pin);
        view.evict_idle_items(&mut evicted);
        assert_eq!([&read, &pinned, &idle].map(loads_after), [5, 6, 6]);
        view.evict_idle_items(&mut BTreeSet::new());
        assert_eq!(store.usage().bytes, 0);
    }
}

#[test]
fn an_item_larger_than_the_cache_stays_beside_small_ones() {
    for (store, [small, huge]) in stored(TINY_PAGES, [20, 400]) {
        for item in [&small, &huge, &small, &huge, &small] {
            store.get(item).unwrap();
        }
        assert_eq!(store.usage().loads, 2);
    }
}

#[test]
fn a_scan_does_not_evict_the_item_that_clients_use() {
    for (store, [hot, ..]) in stored(TINY_PAGES, [100; 4]) {
        store.get(&hot).unwrap();
        let view = store.region.view();
        assert_eq!(view.scan(&hot.table, &KeyRange::all()).unwrap().map(Result::unwrap).count(), 4);
        store.get(&hot).unwrap();
        assert_eq!(store.usage().loads, 4);
    }
}

#[test]
fn an_old_view_keeps_its_state_in_the_cache_until_it_is_dropped() {
    for (mut store, [item]) in stored(TINY_PAGES, [100]) {
        let old_state = store.edit(&item, 0..1, 0..0);
        store.store();
        let old_view = store.region.view();
        for field in 1..4 {
            store.edit(&item, field..field + 1, 0..0);
            store.store();
        }
        assert_eq!(old_view.get(&item).unwrap(), Some(old_state));
        let CollectionUse { bytes, loads, .. } = store.usage();
        drop(old_view);
        assert_eq!(loads, 1);
        assert!(store.usage().bytes < bytes);
    }
}

#[test]
fn a_follower_does_not_load_an_item_again_after_a_commit() {
    let [_, (mut store, [item])] = stored(TINY_PAGES, [100]);
    let database = store.database.clone().unwrap();
    let lease = take_over(&database);
    store.region = TestStore::leased(&lease, TINY_PAGES);
    let options = small_options(OverlayOptions { seal_bytes: 1, ..TINY_PAGES });
    let mut follower = Follower::open(database, &options).unwrap().unwrap();
    for field in 0..4 {
        let state = store.edit(&item, field..field + 1, 0..0);
        store.store();
        lease.renew().unwrap();
        follower.poll().unwrap();
        let view = follower.views().load_full();
        assert_eq!(view.overlay_bytes(), 0);
        assert_eq!(view.get(&item).unwrap(), Some(state));
        assert_eq!(view.collection_use().loads, 1);
    }
}

#[test]
fn the_caches_of_a_pool_share_one_size() {
    let pool = crate::CachePool::default();
    let [(one, [a, b]), (other, [c, d])] = [(); 2].map(|()| {
        let [(store, items), _] = stored(TINY_PAGES, [100; 2]);
        let options =
            crate::StoreOptions { cache_pool: pool.clone(), ..small_options(store.options) };
        let (disk, directory) = store.region.close();
        let opened = crate::Store::open(&disk, crate::OpenMode::Existing, &options).unwrap();
        (Fixture { region: TestStore::from_store(opened, disk, directory), ..store }, items)
    });
    let evictions_after = |store: &Fixture, item| {
        store.get(item).unwrap();
        assert_eq!(pool.excess_bytes(), 0);
        [one.usage().evictions, other.usage().evictions]
    };
    assert_eq!(evictions_after(&one, &a), [0, 0]);
    assert_eq!(evictions_after(&one, &b), [0, 0]);
    assert_eq!(evictions_after(&other, &c), [1, 0]);
    assert_eq!(evictions_after(&other, &d), [1, 1]);

    let in_use = [one.get(&a), one.get(&b), other.get(&c), other.get(&d)];
    assert!(pool.excess_bytes() > 0);
    drop(in_use);
    pool.evict_excess();
    assert_eq!(pool.excess_bytes(), 0);
}
