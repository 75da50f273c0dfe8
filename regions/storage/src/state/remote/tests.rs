//! These tests give a state file and a database the same writes, and compare what their views and a follower's show.

use tombolo_datatypes::{JsonText, Operation};
use tombolo_replication::TableId;
use tombolo_replication::index::Direction;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::request::Ttl;

use super::*;
use crate::database::{DatabaseError, MemoryDatabase};
use crate::keys::item_bytes::mix;
use crate::test_store::database::{small_options, take_over};
use crate::test_store::{NEVER_SEALS, TestStore, item, visible};
use crate::{Follower, KeyRange, OverlayOptions, View};

const OVERLAY: OverlayOptions = OverlayOptions {
    seal_bytes: 8 << 10,
    sealed_layers_max: 2,
    recent_bytes_max: 0,
    ..NEVER_SEALS
};

fn follow(database: &Arc<MemoryDatabase>) -> Follower {
    Follower::open(database.clone(), &small_options(OVERLAY)).unwrap().unwrap()
}

fn with_table() -> (Arc<MemoryDatabase>, Arc<Lease>, TestStore, TableId) {
    let database = Arc::default();
    let lease = take_over(&database);
    let mut region = TestStore::leased(&lease, OVERLAY);
    let table = region.define_indexed("t", &["/n"]);
    (database, lease, region, table)
}

fn commit(region: &mut TestStore) {
    if region.overlay.staged_records() > 0 {
        region.commit_and_install();
    }
}

/// Announces `time_ms`, and stages a horizon that covers every change.
fn collect(region: &mut TestStore, time_ms: u64) {
    for _ in 0..2 {
        let applied = region.leader.applied().clone();
        if let Some(change) = region.leader.decide_horizon(1, applied, Some(time_ms)).unwrap() {
            region.stage(change, None);
        }
    }
}

fn step(region: &mut TestStore, number: u64, random: u64) {
    let table = region.leader.catalog().by_name("t").unwrap().id;
    let item = item(table, &(mix(random) % 40).to_string());
    let value = format!(r#"{{"n":{},"m":{}}}"#, random % 7, random % 3);
    let put = Operation::Put(JsonText::parse(value.as_bytes()).unwrap());
    match random % 100 {
        0 => {
            region.drop_table("t");
            region.define_indexed("t", &["/n"]);
        }
        1..=2 => region.set_index("t", &["/m"]),
        3..=4 => region.set_index("t", &["/n"]),
        5..=9 if number > 60 => collect(region, number),
        5..=19 if number <= 60 => {
            region.relay_blind(&mut region.other_region(&format!("r{number}")), &item, put);
        }
        10..=34 => {
            region.operate(&item, put);
            region.operate(&item, Operation::Delete);
        }
        35..=54 => {
            let item = self::item(table, &format!("expiring {number}"));
            region.submit(ItemCommand { ttl: Ttl::After(30), ..ItemCommand::new(item, put) });
        }
        _ => drop(region.operate(&item, put)),
    }
    commit(region);
    region.settle();
}

/// Describes the live items, by key in both directions and by index, and the contested ones.
fn shown(view: &View) -> String {
    let table = view.catalog().by_name("t").unwrap().id;
    let is_live = |key: &String| {
        let state = view.get(&item(table, key)).unwrap().unwrap();
        state.without_tombstones(view.catalog().horizon_in(&table)).is_some()
    };
    view.assert_walks_as_it_scans(&table, &KeyRange::all().in_order(Direction::Descending));
    let descending = view.scan(&table, &KeyRange::all().in_order(Direction::Descending)).unwrap();
    let keys: Vec<_> =
        descending.map(|row| row.unwrap().0.as_str().to_owned()).filter(is_live).collect();
    let found: Vec<_> =
        view.examined(table, &KeyRange::all()).into_iter().flatten().filter(is_live).collect();
    let contested = view.contested(None, None).unwrap().map(Result::unwrap);
    let contested: Vec<_> =
        contested.filter(|row| row.state.is_some()).map(|row| row.item.key).collect();
    format!(
        "{:?} {keys:?} {found:?} {contested:?} {}",
        view.digest(None).unwrap(),
        view.index_builds().count()
    )
}

fn stored(region: &TestStore) -> [u64; 5] {
    ["items", "deadlines", "contested", "indexes", "index-"]
        .map(|name| region.view().snapshot.count_entries(name))
}

#[test]
fn a_database_and_its_follower_show_what_a_file_shows() {
    for seed in 0..2 {
        let (database, mut lease, mut remote, _) = with_table();
        let mut file = TestStore::new(OVERLAY);
        let mut follower = follow(&database);
        file.define_indexed("t", &["/n"]);
        let mut kept = Vec::new();
        for number in 0..200 {
            let random = mix(seed << 32 | number);
            step(&mut file, number, random);
            step(&mut remote, number, random);
            if number % 3 == 0 {
                lease.renew().unwrap();
                follower.poll().unwrap();
                for view in [remote.view(), follower.views().load_full()] {
                    kept.push((number, view, shown(&file.view())));
                }
            }
            if number % 50 == 49 {
                for (number, view, expected) in kept.drain(..) {
                    assert_eq!(shown(&view), expected, "seed {seed}, step {number}");
                }
                assert!(follower.views().load().overlay_layers() <= 3, "seed {seed}");
                lease = take_over(&database);
                file = file.reopen(OVERLAY);
                remote = TestStore::leased(&lease, OVERLAY);
                assert_eq!(follower.poll().unwrap_err().database(), Some(&DatabaseError::Fenced));
                follower = follow(&database);
            }
        }
        for region in [&mut file, &mut remote] {
            region.set_index("t", &["/m", "/n"]);
            collect(region, 200);
            commit(region);
            region.settle();
        }
        assert_eq!(stored(&remote), stored(&file), "seed {seed}");
    }
}

#[test]
fn a_follower_shows_a_frame_only_once_it_is_known_to_be_durable() {
    let (database, lease, mut region, table) = with_table();
    let mut follower = follow(&database);
    let key = item(table, "k");
    let mut poll = || {
        follower.poll().unwrap();
        visible(&follower.views().load(), &key)
    };
    for (value, shown) in [(1, None), (2, Some(1))] {
        region.put(&key, value);
        commit(&mut region);
        assert_eq!(poll(), shown);
    }
    lease.renew().unwrap();
    assert_eq!(poll(), Some(2));
}

#[test]
fn slices_collect_and_drop_more_rows_than_one_commit_takes() {
    let (_, _, mut region, table) = with_table();
    let put = Operation::Put(JsonText::parse(br#"{"n":1}"#).unwrap());
    for (key, ttl_ms) in (0..9_000).zip([5, 500].into_iter().cycle()) {
        let command = ItemCommand::new(item(table, &key.to_string()), put.clone());
        region.submit(ItemCommand { ttl: Ttl::After(ttl_ms), ..command });
    }
    commit(&mut region);
    collect(&mut region, 100);
    commit(&mut region);
    assert_eq!((region.settle(), stored(&region)), (1, [4_500, 4_500, 0, 1, 4_500]));
    region.drop_table("t");
    commit(&mut region);
    assert!(region.settle() > 1);
    assert_eq!(stored(&region), [0; 5]);
}

#[test]
fn one_statement_fetches_the_rows_of_many_items() {
    let (database, _, mut region, table) = with_table();
    let items: Vec<_> = (0..6).map(|key| item(table, &key.to_string())).collect();
    items.iter().step_by(2).for_each(|item| drop(region.put(item, 1)));
    commit(&mut region);
    let view = TestStore::leased(&take_over(&database), OVERLAY).view();
    let before = view.database_reads().inline;
    let keys = items.iter().map(|item| (&item.table, &item.key));
    view.missing(keys.clone()).unwrap().run().unwrap();
    assert!(view.missing(keys).is_none());
    assert_eq!(items.iter().filter_map(|item| visible(&view, item)).count(), 3);
    assert_eq!(view.database_reads().inline, before + 1);
}

#[test]
fn rows_beyond_the_size_of_a_page_keep_their_index_entries_exact() {
    let (_, _, mut region, table) = with_table();
    for round in 0..2 {
        for key in 0..30 {
            let value = format!(r#"{{"n":{round},"pad":"{}"}}"#, "x".repeat(100_000));
            region.put_json(&item(table, &key.to_string()), &value);
        }
        commit(&mut region);
        assert_eq!(stored(&region), [30, 0, 0, 1, 30]);
    }
}

#[test]
fn released_segments_leave_the_database() {
    let (database, _, mut region, table) = with_table();
    for value in 0..200 {
        region.put(&item(table, "k"), value);
        commit(&mut region);
    }
    region.install_active();
    let end = region.journal.end();
    let entries = || pages::scan(&*database, Area::Journal, ByteRange::all()).count();
    assert!(end.segment > 2 && entries() > 200);
    region.journal.release_before(end.segment);
    region.journal.recycler().run().unwrap();
    let next = TestStore::leased(&take_over(&database), OVERLAY);
    assert_eq!((next.reader.first().segment, next.reader.end()), (end.segment, end));
    assert_eq!(entries(), 1 + next.reader.frames(next.reader.first()).map(Result::unwrap).count());
}

#[test]
fn a_region_has_these_bytes_in_its_database() {
    let (database, lease, mut region, table) = with_table();
    let put = Operation::Put(JsonText::parse(br#"{"n":1}"#).unwrap());
    region.submit(ItemCommand { ttl: Ttl::After(5), ..ItemCommand::new(item(table, "k"), put) });
    commit(&mut region);
    lease.set_incarnation(tombolo_causality::Incarnation(7));
    lease.renew().unwrap();
    let database = &*database;
    let entries = Area::ALL.into_iter().flat_map(|area| {
        pages::scan(database, area, ByteRange::all()).map(Result::unwrap).map(
            move |(key, value)| {
                format!("{area:?} \"{}\" \"{}\"", key.escape_ascii(), value.escape_ascii())
            },
        )
    });
    let found = entries.collect::<Vec<_>>().join("\n");
    assert!(found == include_str!("golden.txt").trim_end(), "\n{found}");
}

#[test]
fn a_follower_is_incomplete_until_the_end_of_a_state_transfer_is_confirmed() {
    let (database, lease, mut region, _) = with_table();
    let mut follower = follow(&database);
    let metadata = crate::MetadataDisk::open(&lease).unwrap();
    let mut renew = || {
        lease.renew().unwrap();
        follower.poll().unwrap();
        follower.is_complete()
    };
    assert_eq!([renew(), renew()], [false, true]);
    crate::PendingTransfer::new("b".parse().unwrap()).write(&metadata).unwrap();
    assert_eq!([renew(), renew(), renew()], [false; 3]);
    crate::PendingTransfer::remove(&metadata).unwrap();
    assert_eq!([renew(), renew(), renew()], [false, false, true]);
    // This transfer begins and ends between two polls.
    region.overlay.stage_catalog(region.leader.catalog()).unwrap();
    commit(&mut region);
    assert_eq!([renew(), renew(), renew()], [false, false, true]);
    crate::MarkerFile::AMNESIA.set(&metadata).unwrap();
    assert!(follower.poll().unwrap().has_new_metadata);
}
