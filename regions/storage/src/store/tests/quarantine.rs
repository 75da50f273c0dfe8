//! These tests store and recover quarantined changes.

use tombolo_causality::{Incarnation, ReplicaId};
use tombolo_datatypes::{CounterDelta, DataType, DeltaBody, JsonText, Operation, Tally};
use tombolo_replication::Exceptions;
use tombolo_replication::leader::ApplyError;
use tombolo_replication::leader::{ItemCommand, Leader};
use tombolo_replication::{Body, Change, QuarantineReason, TableId};

use super::*;
use crate::LogRead;

/// Forges a register write by `other` that carries a counter delta.
pub(super) fn forged(other: &mut Leader, key: &str, table: TableId) -> Change {
    let put = Operation::Put(JsonText::from(1));
    let mut change =
        other.decide(1, ItemCommand::new(item(table, key), put), &[None]).unwrap().change;
    let Body::Items(items) = &mut change.body else { unreachable!("a write is of items") };
    items[0].delta.body =
        DeltaBody::Counter(CounterDelta::Adjusted(Tally { up: 1, ..Tally::default() }));
    change
}

/// Recovers the quarantine first from the journal, then from the state.
#[test]
fn a_quarantine_survives_restarts_and_its_stream_continues() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    let mut other = region.other_region("there");
    let quarantined = region.apply_remote(forged(&mut other, "k", table)).change.dot;
    assert!(region.view().exceptions().is_empty(), "nothing is shown before it is durable");
    region.commit();
    let expected: Exceptions = [(quarantined, QuarantineReason::WrongType)].into_iter().collect();
    assert_eq!(**region.view().exceptions(), expected);
    assert!(region.view().vector().contains(&quarantined));
    assert_eq!(visible(&region.view(), &item(table, "k")), None);

    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!(**region.view().exceptions(), expected);
    region.install_active();
    region.relay_blind(&mut other, &item(table, "l"), Operation::Put(JsonText::from(2)));
    region.commit();

    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!(**region.view().exceptions(), expected);
    assert_eq!(visible(&region.view(), &item(table, "l")), Some(2));
    // The recovered entry counts against the leader's quarantine limit.
    for _ in 1..Exceptions::CHANGES_MAX {
        region.apply_remote(forged(&mut other, "k", table));
    }
    region.commit();
    assert!(region.view().exceptions().is_full());
    let one_more = forged(&mut other, "k", table);
    let refused = region.leader.apply::<StorageError>(&one_more, |_| Ok(None));
    assert!(matches!(refused, Err(ApplyError::TooManyExceptions { .. })), "{refused:?}");
}

/// Shippers relay a quarantined change from the journal, so its bytes must not change.
#[test]
fn a_quarantined_change_is_journaled_verbatim() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    region.commit();
    let mut other = region.other_region("there");
    let sealed = region.apply_remote(forged(&mut other, "k", table));
    region.commit();
    let dot = sealed.change.dot;
    let found = region.reader.log().read(dot.replica, dot.seq - 1, dot.seq, 1 << 20).unwrap();
    let LogRead::Changes(run) = found else { unreachable!("{found:?}") };
    assert_eq!(run.changes, [sealed.bytes.to_vec()]);
}

/// Tallies of unknown replicas could produce a row that cannot be encoded, which would stop the region
/// permanently.
#[test]
fn a_change_that_refers_to_unseen_writes_is_quarantined() {
    let mut region = TestStore::new(SEALS_EACH_GROUP);
    let k = item(region.define("hits", DataType::Counter), "k");
    let mut other = region.other_region("there");
    region.relay_blind(&mut other, &k, Operation::Increment(5));
    let mut quarantined = Exceptions::default();
    for first in [1, 1_000] {
        let increment = ItemCommand::new(k.clone(), Operation::Increment(1));
        let mut change = other.decide(1, increment, &[None]).unwrap().change;
        let Body::Items(items) = &mut change.body else { unreachable!("a write is of items") };
        let replica = |n| ReplicaId::new(change.dot.replica.region, Incarnation(n));
        let tallies =
            (first..first + 900).map(|n| (replica(n), Tally { up: 1, ..Tally::default() }));
        items[0].delta.body = DeltaBody::Counter(CounterDelta::Reset(tallies.collect()));
        quarantined.add(change.dot, QuarantineReason::Unseen);
        region.apply_remote(change);
    }
    let sealed = region.commit().unwrap();
    region.install(&sealed);
    let region = region.reopen(NEVER_SEALS);
    assert_eq!(visible(&region.view(), &k), Some(5));
    assert_eq!(**region.view().exceptions(), quarantined);
}
