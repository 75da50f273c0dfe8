//! These tests import, store and recover states from other regions.

use tombolo_causality::VersionVector;
use tombolo_datatypes::{DataType, ItemState, Operation};
use tombolo_replication::QuarantineReason;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::reconciler::Span;
use tombolo_replication::state_transfer::{Donor, PartContent, PartSelector, Pull, RecordPosition};

use super::quarantine::forged;
use super::*;
use crate::test_store::number;
use crate::{ListingLimits, PendingTransfer, StateImporter, View};

/// Returns a new store that has staged the catalog and `items` of `view`.
fn staged_copy<'a>(
    options: OverlayOptions,
    view: &View,
    items: impl IntoIterator<Item = &'a ItemKey>,
) -> TestStore {
    let mut copy = TestStore::new(options);
    copy.overlay.stage_catalog(view.catalog()).unwrap();
    copy.leader.replace_catalog(Arc::clone(view.catalog()));
    for item in items {
        copy.overlay.stage_joined(item, view.get(item).unwrap().unwrap()).unwrap();
    }
    copy
}

/// A joined state has no sequence number and is replayed in journal order.
#[test]
fn a_joined_state_is_replayed_without_a_sequence_number() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let (mut region, k) = counted(options, 3);
        let joined = region.overlay.latest(&k).unwrap().unwrap();
        let before = region.view();
        region.operate(&k, Operation::Increment(1));
        region.commit_and_install();
        // Stage the state from before the last increment.
        region.overlay.stage_joined(&k, joined).unwrap();
        region.commit_and_install();
        let view = region.view();
        assert_eq!((visible(&before, &k), visible(&view, &k)), (Some(3), Some(3)));
        assert_eq!(view.vector().get(&region.leader.replica()), 5);

        let mut region = region.reopen(options);
        assert_eq!(visible(&region.view(), &k), Some(3));
        assert_eq!(region.view().position(), view.position());
        region.operate(&k, Operation::Increment(10));
        region.commit_and_install();
        let region = region.reopen(options);
        assert_eq!(visible(&region.view(), &k), Some(13));
    }
}

#[test]
fn replay_skips_joined_states_of_dropped_tables() {
    let (mut region, k) = counted(NEVER_SEALS, 1);
    let joined = region.overlay.latest(&k).unwrap().unwrap();
    region.drop_table("hits");
    region.commit();
    let other = item(k.table, "other");
    region.overlay.stage_joined(&other, joined).unwrap();
    region.commit();
    let region = region.reopen(NEVER_SEALS);
    assert!(region.view().catalog().is_empty());
    assert_eq!(region.view().get(&other).unwrap(), None);
}

/// A faulty disk may lose the end of a transfer but keep the removal of its record. The item may then be in
/// the journal or in the state.
#[test]
fn a_store_with_items_ahead_opens_only_during_a_transfer() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        assert_opens_only_during_a_transfer(options);
    }
}

fn assert_opens_only_during_a_transfer(options: OverlayOptions) {
    let (source, k) = counted(NEVER_SEALS, 3);
    let ahead = || {
        let mut recipient = staged_copy(options, &source.view(), [&k]);
        recipient.commit_and_install();
        recipient
    };
    let (refused, ..) = ahead().reopen_error(OpenMode::Existing, |_| ());
    assert!(matches!(refused, StorageError::Lost { .. }), "{refused}");
    let (disk, _directory) = ahead().close();
    PendingTransfer::new(source.leader.replica().region).write(&*disk).unwrap();
    open(&disk, OpenMode::Existing, options).unwrap();
}

/// Pulls all item keys and counts the idempotency records, in pages of `items_max`.
fn pulled(region: &TestStore, items_max: usize) -> (Vec<ItemKey>, usize) {
    let view = region.view();
    let limits = ListingLimits { items_max, bytes_max: 1 << 20, row_bytes_max: 1 << 20 };
    let mut all = Vec::new();
    for table in view.catalog().iter() {
        let mut span = Span::of(table.id);
        loop {
            let (items, is_last) = view.states(&span, limits).unwrap().unwrap();
            assert!(items.len() <= items_max);
            span.after = items.last().map(|(key, _)| key.clone());
            all.extend(items.into_iter().map(|(key, _)| ItemKey { table: table.id, key }));
            if is_last {
                break;
            }
        }
    }
    let mut requests = 0;
    let mut after = None;
    loop {
        let (records, is_last) = view.requests(after, limits).unwrap();
        assert!(records.len() <= items_max);
        requests += records.len();
        after = records.last().map(RecordPosition::of);
        if is_last {
            return (all, requests);
        }
    }
}

fn idempotent_request(nth: u8) -> IdempotentRequest {
    IdempotentRequest { key: IdempotencyKeyHash([nth; 16]), hash: RequestHash([0; 16]) }
}

#[test]
fn transferred_state_survives_a_restart() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let mut source = TestStore::new(options);
        let table = source.define("notes", DataType::Register);
        for nth in 0..7_u8 {
            source.put_idempotent(
                &item(table, &format!("k{nth}")),
                nth.into(),
                idempotent_request(nth),
            );
            source.commit_and_install();
        }
        let mut other = source.other_region("elsewhere");
        let quarantined = source.apply_remote(forged(&mut other, "k0", table)).change.dot;
        source.commit_and_install();
        let (items, requests) = pulled(&source, 2);
        assert_eq!((items.len(), requests), (7, 7));
        assert_eq!(pulled(&source, 100), (items.clone(), requests));

        let theirs = source.view();
        let mut recipient = staged_copy(options, &theirs, &items);
        let limits = ListingLimits { items_max: 9, bytes_max: 1 << 20, row_bytes_max: 1 };
        for record in theirs.requests(None, limits).unwrap().0 {
            recipient.overlay.stage_request(record).unwrap();
        }
        recipient.commit_and_install();
        let position = theirs.position();
        recipient.overlay.stage_position(&position.streams, position.stamp_floor).unwrap();
        recipient.overlay.stage_exceptions(theirs.exceptions()).unwrap();
        assert!(recipient.view().exceptions().is_empty(), "nothing is shown before it is durable");
        recipient.commit_and_install();

        let mut recipient = recipient.reopen(options);
        let view = recipient.view();
        assert_eq!(view.position(), position);
        assert_eq!(view.catalog(), theirs.catalog());
        assert_eq!(view.digest(None).unwrap(), theirs.digest(None).unwrap());
        let expected = [(quarantined, QuarantineReason::WrongType)].into_iter().collect();
        assert_eq!((&**view.exceptions(), recipient.leader.exceptions()), (&expected, &expected));
        assert_eq!(recipient.leader.applied(), &**theirs.vector());
        assert_eq!(pulled(&recipient, 3), (items, 7));
        for nth in 0..7 {
            assert!(recipient.repeated(idempotent_request(nth)).is_some(), "{nth}");
        }
    }
}

/// The tombstone is collected. The donor has applied everything within its horizon, so any such write that it
/// lacks was removed.
#[test]
fn an_old_copy_prunes_only_within_the_donors_horizon() {
    let mut source = TestStore::new(SEALS_EACH_GROUP);
    let table = source.define("notes", DataType::Register);
    let [gone, late, stays] = ["gone", "late", "stays"].map(|key| item(table, key));
    source.put(&gone, 1);
    source.put(&stays, 2);
    source.commit_and_install();
    source.advance_horizon();
    source.commit_and_install();
    source.put(&late, 3);
    source.commit_and_install();
    let theirs = source.view();
    let horizon = theirs.catalog().horizon().clone();
    let listed = (stays.key.clone(), theirs.get(&stays).unwrap().unwrap());
    let part = |horizon| PartContent::Items { table, horizon, items: vec![listed.clone()] };
    let donor = Donor { span: Some(Span::of(table)), ..Donor::new(source.leader.replica().region) };
    for (horizon, left) in
        [(horizon, [None, Some(3), Some(2)]), (VersionVector::new(), [Some(1), Some(3), Some(2)])]
    {
        let mut recipient = staged_copy(SEALS_EACH_GROUP, &theirs, [&gone, &late, &stays]);
        recipient.commit_and_install();
        let mut importer =
            StateImporter { leader: &mut recipient.leader, overlay: &mut recipient.overlay };
        importer.import(part(horizon), &donor).unwrap();
        let latest =
            |item| recipient.overlay.latest(item).unwrap().and_then(|state| number(&state));
        assert_eq!([&gone, &late, &stays].map(latest), left);
    }
}

/// Peers may have deleted most of a large table since the copy was made.
#[test]
fn pruning_uses_bounded_groups() {
    let mut source = TestStore::new(NEVER_SEALS);
    let table = source.define("notes", DataType::Register);
    let items: Vec<_> = (0..2_500).map(|nth| item(table, &format!("k{nth:04}"))).collect();
    for item in &items {
        source.put(item, 1);
    }
    source.commit_and_install();
    source.advance_horizon();
    source.commit_and_install();
    let theirs = source.view();
    let mut recipient = staged_copy(NEVER_SEALS, &theirs, &items);
    recipient.commit_and_install();
    let part = PartContent::Items {
        table,
        horizon: theirs.catalog().horizon().clone(),
        items: Vec::new(),
    };
    let region = source.leader.replica().region;
    let mut donor = Donor { span: Some(Span::of(table)), ..Donor::new(region) };
    let mut groups = Vec::new();
    loop {
        let mut importer =
            StateImporter { leader: &mut recipient.leader, overlay: &mut recipient.overlay };
        let is_more = importer.prune_unlisted(&part, &mut donor).unwrap();
        groups.push(recipient.overlay.staged_records());
        recipient.commit_and_install();
        if !is_more {
            break;
        }
    }
    assert_eq!(groups, [1_024, 1_024, 452]);
    assert!(items.iter().all(|item| visible(&recipient.view(), item).is_none()));
}

/// The donor was restored from a backup and has not caught up yet.
#[test]
fn a_stale_donor_does_not_resurrect_collected_items() {
    let mut recipient = TestStore::new(SEALS_EACH_GROUP);
    let table = recipient.define("notes", DataType::Register);
    let [gone, rewritten, stays] = ["gone", "anew", "stays"].map(|key| item(table, key));
    for item in [&gone, &rewritten, &stays] {
        recipient.put(item, 1);
    }
    recipient.commit_and_install();
    let before = recipient.view();
    for item in [&gone, &rewritten] {
        recipient.operate(item, Operation::Delete);
    }
    recipient.commit_and_install();
    recipient.advance_horizon();
    recipient.commit_and_install();
    recipient.put(&rewritten, 2);
    recipient.commit_and_install();
    let now = recipient.view();
    // Writes that the copy made after its restore are kept.
    let mut copy = recipient.other_region("copy");
    let late = item(table, "late");
    let written =
        copy.decide(9_000, ItemCommand::new(late.clone(), Operation::Put(3.into())), &[None]);
    let mut items = vec![(late.key.clone(), written.unwrap().items.remove(0).state)];
    let held = |item: &ItemKey| (item.key.clone(), before.get(item).unwrap().unwrap());
    items.extend([&gone, &rewritten, &stays].map(held));
    items.sort_by(|(one, _), (other, _)| one.cmp(other));
    let part = PartContent::Items { table, horizon: before.catalog().horizon().clone(), items };
    let applied = VersionVector::clone(before.vector());
    let donor = Donor {
        visible: applied,
        span: Some(Span::of(table)),
        ..Donor::new(copy.replica().region)
    };
    let mut importer =
        StateImporter { leader: &mut recipient.leader, overlay: &mut recipient.overlay };
    importer.import(part, &donor).unwrap();
    recipient.commit_and_install();
    let view = recipient.view();
    let values = [&gone, &rewritten, &stays, &late].map(|item| visible(&view, item));
    assert_eq!(values, [None, Some(2), Some(1), Some(3)]);
    let is_contested = |item| view.get(item).unwrap().is_some_and(|state| state.is_contested());
    assert!(!is_contested(&rewritten) && !is_contested(&stays));
    assert_eq!(view.get(&gone).unwrap(), now.get(&gone).unwrap());
}

/// Pruning without the join would look like a deletion known to all regions.
#[test]
fn a_failed_join_does_not_prune_the_item() {
    let mut source = TestStore::new(SEALS_EACH_GROUP);
    let table = source.define("notes", DataType::Register);
    let k = item(table, "k");
    source.put(&k, 1);
    source.commit_and_install();
    source.advance_horizon();
    source.commit_and_install();
    let before = source.view();
    source.put(&k, 2);
    source.commit_and_install();
    let after = source.view();
    let mut recipient = staged_copy(SEALS_EACH_GROUP, &before, [&k]);
    let horizon = before.catalog().horizon().clone();
    let part = |state| PartContent::Items {
        table,
        horizon: horizon.clone(),
        items: vec![(k.key.clone(), state)],
    };
    let donor = Donor { span: Some(Span::of(table)), ..Donor::new(source.leader.replica().region) };
    let wrong_type = Arc::new(ItemState::new(DataType::Flag));
    let right = after.get(&k).unwrap().unwrap();
    for (state, is_imported, left) in [(wrong_type, false, 1), (right, true, 2)] {
        let mut importer =
            StateImporter { leader: &mut recipient.leader, overlay: &mut recipient.overlay };
        assert_eq!(importer.import(part(state), &donor).is_ok(), is_imported);
        let state = recipient.overlay.latest(&k).unwrap().unwrap();
        assert_eq!(number(&state), Some(left));
    }
}

/// The horizon may advance after the head is sent, so later parts may lack more tombstones.
#[test]
fn each_part_carries_its_collection_horizon() {
    let mut source = TestStore::new(SEALS_EACH_GROUP);
    let table = source.define("notes", DataType::Register);
    for value in 1..=2 {
        source.put(&item(table, "k"), value);
        source.commit_and_install();
        source.advance_horizon();
        source.commit_and_install();
        let view = source.view();
        let part = PartSelector::Items(Span::of(table));
        let limits = ListingLimits { items_max: 9, bytes_max: 9_999, row_bytes_max: 9_999 };
        let pulled = view.answer_pull(Pull { request: 1, part }, limits).unwrap();
        let PartContent::Items { horizon, items, .. } = pulled.content else {
            panic!("{pulled:?}")
        };
        assert_eq!((&horizon, items.len()), (view.catalog().horizon(), 1));
    }
}

#[test]
fn a_count_in_steps_meets_each_item_once() {
    let mut source = TestStore::new(SEALS_EACH_GROUP);
    let table = source.define("notes", DataType::Register);
    let other = source.define("other", DataType::Register);
    for key in ["a", "b", "c"] {
        source.put(&item(table, key), 1);
    }
    source.put(&item(other, "z"), 1);
    source.commit_and_install();
    // These are in a layer, and one also in the state.
    for key in ["c", "d", "e"] {
        source.put(&item(table, key), 2);
    }
    source.commit();
    let limits = ListingLimits { items_max: 2, bytes_max: 9_999, row_bytes_max: 9_999 };
    let mut counts = Vec::new();
    let mut next = Some(PartSelector::Items(Span::of(table)));
    while let Some(part) = next {
        let (count, rest) = source.view().count_part(part, limits).unwrap();
        counts.push(count);
        next = rest;
    }
    assert_eq!(counts, [2, 2, 1]);
}

#[test]
fn only_later_writes_lie_beyond_the_end_of_a_part() {
    let mut source = TestStore::new(NEVER_SEALS);
    let table = source.define("t", DataType::Register);
    let limits = ListingLimits { items_max: 1, bytes_max: 9_999, row_bytes_max: 9_999 };
    let mut write = |nth: u8| {
        source.put_idempotent(&item(table, &nth.to_string()), 1, idempotent_request(nth));
        source.commit();
        source.view()
    };
    let views = [1, 2, 3, 4].map(&mut write);
    for first in [PartSelector::Items(Span::of(table)), PartSelector::Requests { after: None }] {
        let end = views[1].beyond(&first).unwrap();
        let mut closing = end.clone();
        let pulled = views[1].answer_pull(Pull { request: 1, part: end.clone() }, limits).unwrap();
        assert_eq!(closing.split_after(&pulled.content, pulled.is_last), Ok(None));

        let mut part = first;
        let mut pages = 0;
        while !part.has_reached(&end) {
            let pulled =
                views[3].answer_pull(Pull { request: 1, part: part.clone() }, limits).unwrap();
            part = part.split_after(&pulled.content, pulled.is_last).unwrap().unwrap();
            pages += 1;
        }
        assert!((2..=3).contains(&pages), "{pages}");
    }

    // A transfer that has lost its connection resumes within the table.
    let after =
        |key| PartSelector::Items(Span { after: Some(item(table, key).key), ..Span::of(table) });
    for (resumed, end) in [("1", "4"), ("3", "4"), ("4", "4"), ("5", "5")] {
        assert_eq!(views[3].beyond(&after(resumed)).unwrap(), after(end), "{resumed}");
    }
}
