//! These tests keep idempotency records in a state file and in a database.

use core::num::NonZeroU32;
use core::time::Duration;

use tombolo_causality::Dot;
use tombolo_datatypes::{DataType, JsonText};
use tombolo_replication::idempotency::{
    IdempotencyRecord, IdempotentRequest, LedgerLimits, LedgerUse, RecordedBody, RecordedResponse,
    RequestHash,
};

use super::*;
use crate::database::MemoryDatabase;
use crate::keys::byte_range::ByteRange;
use crate::state::{OpenMode, StateDatabase};
use crate::test_store::database::take_over;
use crate::test_store::{NEVER_SEALS, TestStore, item, open, replica};
use crate::{ListingLimits, OverlayOptions};

const DAY: Duration = Duration::from_hours(24);
const SEALS_OFTEN: OverlayOptions = OverlayOptions { seal_bytes: 100_000, ..NEVER_SEALS };

/// Runs `test` on each engine. Its second argument restarts a store.
fn on_both_engines(test: impl Fn(TestStore, &dyn Fn(TestStore) -> TestStore)) {
    test(TestStore::new(SEALS_OFTEN), &|region| region.reopen(SEALS_OFTEN));
    let database = Arc::<MemoryDatabase>::default();
    let start = || TestStore::leased(&take_over(&database), SEALS_OFTEN);
    test(start(), &|_| start());
}

/// All keys share their first 16 bits, so that a few thousand reach the last level of the index.
fn request(nth: u64) -> IdempotentRequest {
    let mut key = [7; 16];
    key[2..10].copy_from_slice(&crate::keys::item_bytes::mix(nth).to_be_bytes());
    IdempotentRequest { key: IdempotencyKeyHash(key), hash: RequestHash([1; 16]) }
}

fn record(nth: u64, body: RecordedBody) -> LedgerRecord {
    let response = RecordedResponse { body, ..RecordedResponse::default() };
    LedgerRecord {
        record: IdempotencyRecord { request: request(nth), response, life_s: None, place: None },
        dot: Dot::new(replica("peer"), nth + 1),
        stamp: HybridTimestamp::new(1_000 + nth / 2, 0),
        tentative: None,
    }
}

fn add(region: &mut TestStore, records: impl Iterator<Item = LedgerRecord>) {
    for record in records {
        region.overlay.stage_request(record).unwrap();
        if region.overlay.staged_records() == 100 {
            region.commit_and_install();
        }
    }
    if region.overlay.staged_records() > 0 {
        region.commit_and_install();
    }
}

fn add_plain(region: &mut TestStore, numbers: core::ops::Range<u64>) {
    add(region, numbers.map(|nth| record(nth, RecordedBody::Empty)));
}

/// Lets the region run until `uptime`, and finishes the work that follows.
fn run_until(region: &mut TestStore, uptime: Duration) {
    region.overlay.set_uptime(uptime);
    let sealed = region.overlay.age_requests().unwrap();
    region.install(&sealed);
    while region.overlay.begin_slice() {
        region.overlay.install(region.materializer.write_slice().unwrap());
    }
}

fn known(region: &TestStore, numbers: core::ops::Range<u64>) -> Vec<u64> {
    let is_known = |nth: &u64| {
        let records = region.overlay.look_up(&request(*nth).into()).unwrap().records;
        assert!(records.iter().all(|found| found.dot.seq == nth + 1));
        !records.is_empty()
    };
    numbers.filter(is_known).collect()
}

fn rows(region: &TestStore, prefix: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let view = region.view();
    let rows = view.snapshot.ledger_range(&ByteRange::with_prefix(prefix)).unwrap();
    rows.map(Result::unwrap).collect()
}

fn listed(region: &TestStore) -> Vec<LedgerRecord> {
    let limits = ListingLimits { items_max: 700, bytes_max: 1 << 20, row_bytes_max: usize::MAX };
    let mut all = Vec::new();
    loop {
        let (page, is_last) =
            region.view().requests(all.last().map(RecordPosition::of), limits).unwrap();
        all.extend(page);
        if is_last {
            return all;
        }
    }
}

#[test]
fn keys_are_found_on_every_level_of_the_index_after_a_restart() {
    on_both_engines(|mut region, restart| {
        add_plain(&mut region, 0..3_000);
        assert!(region.view().overlay_bytes() < 200_000);
        assert!(!rows(&region, b"b\x18").is_empty(), "the last level is reached");
        let region = restart(region);
        assert_eq!(known(&region, 0..3_500), (0..3_000).collect::<Vec<_>>());
        let absent = (3_500..).map(|nth| request(nth).key).take(REMEMBERED_KEYS_MAX + 1);
        region.view().prefetch_requests(absent);
        assert_eq!(region.view().snapshot.ledger().remembered().len(), REMEMBERED_KEYS_MAX);
        assert_eq!(known(&region, 2_999..3_001), [2_999]);
        let listed = listed(&region);
        assert!(listed.is_sorted_by_key(RecordPosition::of));
        assert_eq!(listed.len(), 3_000);
        assert_eq!(region.view().ledger_use(), listed.iter().map(LedgerUse::of).sum());
    });
}

#[test]
fn a_key_lasts_for_its_life_of_running_time_and_then_leaves_the_state() {
    on_both_engines(|mut region, restart| {
        add_plain(&mut region, 0..300);
        let mut short_lived = record(300, RecordedBody::Items(Vec::new()));
        short_lived.record.life_s = NonZeroU32::new(1_000);
        add(&mut region, [short_lived].into_iter());
        run_until(&mut region, Duration::from_mins(10));
        run_until(&mut region, Duration::from_secs(1_599));
        assert_eq!(known(&region, 0..301).len(), 301);
        run_until(&mut region, DAY.saturating_sub(Duration::from_secs(1)));
        assert_eq!(known(&region, 0..301), (0..300).collect::<Vec<_>>());

        let mut region = restart(region);
        assert_eq!(known(&region, 0..301).len(), 300);
        run_until(&mut region, Duration::from_secs(601));
        assert_eq!((listed(&region), rows(&region, b"d")), (vec![], vec![]));
        assert_eq!(region.view().ledger_use(), LedgerUse::default());
        region.overlay.set_uptime(DAY);
        assert!(region.overlay.age_requests().is_none(), "an empty ledger needs no commits");
    });
}

#[test]
fn the_index_keeps_its_size_while_keys_come_and_go() {
    let mut region = TestStore::new(SEALS_OFTEN);
    let index_bytes = (0..12_u32).map(|day| {
        add_plain(&mut region, u64::from(day) * 500..u64::from(day + 1) * 500);
        run_until(&mut region, DAY * (day + 1));
        rows(&region, b"b").iter().map(|(_, row)| row.len()).sum::<usize>()
    });
    let index_bytes: Vec<_> = index_bytes.collect();
    assert!(index_bytes[11] < 2 * index_bytes[2], "{index_bytes:?}");
    assert!(region.view().ledger_use().records <= 1_000);
}

#[test]
fn large_values_fill_less_than_half_of_the_bound_and_small_ones_are_always_kept() {
    let limits = LedgerLimits { bytes_max: 200_000, ..LedgerLimits::default() };
    let value = |bytes| RecordedBody::Value(JsonText::from_checked(&"1".repeat(bytes)));
    let mut used = LedgerUse::default();
    for nth in 0..20 {
        let kept = limits.fitted(record(nth, value(10_000)), used);
        assert_eq!(kept.record.response.body == value(10_000), nth < 9, "{nth}");
        used = used + LedgerUse::of(&kept);
    }
    let full = LedgerUse { large_bytes: limits.bytes_max, ..used };
    assert_eq!(limits.fitted(record(0, value(256)), full), record(0, value(256)));
}

/// Release 0.3.0 adds records to the state file, moves its checkpoint, and knows no index.
#[test]
fn the_records_of_an_earlier_release_are_indexed_once_at_the_start() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    region.commit();
    region.install_active();
    for round in 1..=2 {
        let mut checkpoint = crate::state::StateCheckpoint::default();
        region.put(&item(table, "k"), 1);
        region.commit();
        checkpoint.position = (**region.view().position()).clone();
        checkpoint.catalog = (**region.view().catalog()).clone();
        checkpoint.replay_from = Some(region.overlay.durable_end());
        let (disk, directory) = region.close();
        let state = StateDatabase::open(&*disk, OpenMode::Existing, (1 << 20, false)).unwrap();
        let records: Vec<_> = (0..round * 40).map(|nth| record(nth, RecordedBody::Empty)).collect();
        state.add_requests(&records).unwrap();
        state.finish_load(&checkpoint).unwrap();
        state.close().unwrap();

        let store = open(&disk, OpenMode::Existing, NEVER_SEALS).unwrap();
        region = TestStore::from_store(store, disk, directory).reopen(NEVER_SEALS);
        assert_eq!(known(&region, 0..100), (0..round * 40).collect::<Vec<_>>());
        assert_eq!(region.view().ledger_use(), records.iter().map(LedgerUse::of).sum());
    }
}

#[test]
fn the_stored_form_never_changes() {
    let mut region = TestStore::new(NEVER_SEALS);
    add_plain(&mut region, 0..1);
    run_until(&mut region, Duration::from_mins(10));
    let hex =
        |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    let all = [b"b", b"d", b"s"].into_iter().flat_map(|prefix| rows(&region, prefix));
    let lines: Vec<_> = all.map(|(key, row)| format!("{} {}\n", hex(&key), hex(&row))).collect();
    assert_eq!(lines.concat(), include_str!("golden.txt"));
}

#[test]
fn a_damaged_summary_is_refused() {
    let whole = Summary::default().encode();
    assert_eq!(Summary::decode(&whole).unwrap(), Summary::default());
    for length in 0..whole.len() {
        assert!(Summary::decode(&whole[..length]).is_err(), "{length}");
    }
    assert!(Summary::decode(&[&[2], &whole[1..]].concat()).is_err());
}
