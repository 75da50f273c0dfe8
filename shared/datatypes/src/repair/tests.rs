//! Two states reconcile the writes, decisions and totals that both hold.

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, VersionVector};

use super::*;
use crate::redis::{ElementWrite, Kind, LeafRole};
use crate::{
    BoundedCounterDelta, CellDelta, ConflictDecision, CounterDelta, DataType, Delta, DeltaBody,
    DocumentDelta, Element, ElementDelta, FieldKind, FieldWrite, FlagDelta, JsonText, Outcome,
    Path, Presence, RegisterDelta, SetDelta, Tally,
};

fn replica(name: &str) -> ReplicaId {
    ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1))
}

/// Builds an item written by change 1 of `a` and change 2 of `b`.
fn state(data_type: DataType, of_a: i64, of_b: i64) -> ItemState {
    let mut state = ItemState::new(data_type);
    for (name, seq, value) in [("a", 1, of_a), ("b", 2, of_b)] {
        let value = JsonText::from(value);
        let body = match data_type {
            DataType::Register => DeltaBody::Register(RegisterDelta(Some(Some(value).into()))),
            DataType::Counter => {
                let up = value.as_str().parse().unwrap();
                DeltaBody::Counter(CounterDelta::Adjusted(Tally { up, down: 0, restarted_at: 0 }))
            }
            DataType::BoundedCounter => {
                BoundedCounterDelta::Created { floor: 0, value: value.as_str().parse().unwrap() }
                    .into()
            }
            DataType::Flag => DeltaBody::Flag(FlagDelta(Some(value.as_str() == "1"))),
            DataType::Text => crate::TextDelta::Edited(value.as_str().as_bytes().into()).into(),
            DataType::Document => {
                let write = FieldWrite { kind: FieldKind::Value(value), seen: [].into() };
                let touch = CellDelta { replaced: vec![], content: Some(write) };
                let touched = [(Path::from_checked(r#"["a"]"#), touch)].into();
                DeltaBody::Document(DocumentDelta { touched, exists: true })
            }
            DataType::Revisions => {
                let body =
                    crate::RevisionBody { is_deleted: false, json: value, attachments: [].into() };
                let write = crate::RevisionWrite::Body("1-a".parse().unwrap(), body.into());
                let touched =
                    [(write.path(), CellDelta { replaced: vec![], content: Some(write) })];
                crate::RevisionsDelta { touched: touched.into(), root: Some(None) }.into()
            }
            DataType::Redis => {
                let content = Some(ElementWrite::Value(value.as_str().as_bytes().into()));
                let path = Path::redis(Kind::Hash, b"f", LeafRole::Values);
                let touched = [(path, CellDelta { replaced: vec![], content })].into();
                crate::RedisDelta { key: None, clears: None, touched }.into()
            }
            DataType::Set => {
                let is_added = value.as_str() == "1";
                let presence = if is_added { Presence::Added } else { Presence::Removed };
                let touch = ElementDelta { replaced: vec![], content: Some(presence) };
                let element = Element::new(&JsonText::from(7)).unwrap();
                DeltaBody::Set(SetDelta { touched: [(element, touch)].into(), exists: true })
            }
        };
        let stamp = HybridTimestamp::new(seq, 0);
        state.apply(Dot::new(replica(name), seq), stamp, &Delta::new(vec![], body));
    }
    state
}

/// Gives each side authority over its own writes: `a` is ours and `b` is theirs.
fn by_author(replica: &ReplicaId) -> Option<Side> {
    Some(if replica.region.as_str() == "a" { Side::Ours } else { Side::Theirs })
}

#[test]
fn the_authors_version_of_a_write_wins() {
    for data_type in DataType::ALL {
        // Each side has a corrupt copy of the other's write.
        let (mut ours, mut theirs) = (state(data_type, 1, 3), state(data_type, 3, 1));
        ours.reconcile(&mut theirs, by_author).unwrap();
        assert_eq!(ours, state(data_type, 1, 1), "{data_type}");
        assert_eq!(theirs, ours, "{data_type}");
    }
}

#[test]
fn a_mismatch_without_authority_is_disputed() {
    for data_type in DataType::ALL {
        let (mut ours, mut theirs) = (state(data_type, 1, 3), state(data_type, 3, 3));
        assert_eq!(ours.reconcile(&mut theirs, |_| None), Err(Disputed), "{data_type}");
        let mut ours = state(data_type, 1, 3);
        let mut theirs = state(data_type, 1, 3);
        assert_eq!(ours.reconcile(&mut theirs, |_| None), Ok(()), "{data_type}");
    }
}

#[test]
fn totals_of_different_moments_are_no_dispute() {
    let mut ours = state(DataType::Counter, 5, 0);
    let mut theirs = ours.clone();
    let body =
        DeltaBody::Counter(CounterDelta::Adjusted(Tally { up: 9, down: 0, restarted_at: 0 }));
    let later = Dot::new(replica("a"), 3);
    theirs.apply(later, HybridTimestamp::new(3, 0), &Delta::new(vec![], body));
    assert_eq!(ours.reconcile(&mut theirs, |_| None), Ok(()));
    ours.join(&theirs);
    assert_eq!(ours, theirs);
}

/// Otherwise a join would duplicate the write.
#[test]
fn a_context_is_repaired_from_its_entries() {
    for data_type in DataType::ALL {
        let whole = state(data_type, 1, 1);
        let only_a: VersionVector = [(replica("a"), 1)].into_iter().collect();
        let mut damaged = ItemState::from_parts(only_a, whole.value().clone());
        damaged.reconcile(&mut whole.clone(), |_| None).unwrap();
        damaged.join(&whole);
        assert_eq!(damaged, whole, "{data_type}");
    }
}

/// Builds the same item with a decision by `by` about `b`'s write.
fn decided(data_type: DataType, by: WriteId, outcome: Outcome) -> ItemState {
    let mut state = state(data_type, 1, 3);
    let element = (data_type == DataType::Set).then(|| Element::new(&JsonText::from(7)).unwrap());
    let mut delta = Delta::empty(data_type).unwrap();
    delta.settle(element.as_ref(), Dot::new(replica("b"), 2), outcome);
    assert!(state.apply(by.dot, by.stamp, &delta));
    state
}

const SETTLED: [DataType; 3] = [DataType::Register, DataType::Set, DataType::Flag];

fn by(name: &str, seq: u64) -> WriteId {
    WriteId { stamp: HybridTimestamp::new(seq, 0), dot: Dot::new(replica(name), seq) }
}

#[test]
fn the_authors_version_of_a_decision_wins() {
    for data_type in SETTLED {
        let right = decided(data_type, by("a", 5), Outcome::Dismissed);
        let mut ours = right.clone();
        let mut theirs = decided(data_type, by("a", 5), Outcome::Open);
        assert_eq!(ours.clone().reconcile(&mut theirs, |_| None), Err(Disputed), "{data_type}");
        ours.reconcile(&mut theirs, by_author).unwrap();
        assert_eq!((&ours, &theirs), (&right, &right), "{data_type}");
    }
}

#[test]
fn a_missing_decision_is_no_dispute() {
    for data_type in SETTLED {
        let later = decided(data_type, by("a", 5), Outcome::Dismissed);
        let lost =
            ItemState::from_parts(later.context().clone(), state(data_type, 1, 3).value().clone());
        let mut earlier = decided(data_type, by("b", 4), Outcome::Restored);
        for known in [lost, earlier.clone(), state(data_type, 1, 3)] {
            let mut ours = known;
            let mut theirs = later.clone();
            assert_eq!(ours.reconcile(&mut theirs, |_| None), Ok(()), "{data_type}");
            ours.join(&theirs);
            assert_eq!(ours.value(), later.value(), "{data_type}");
        }
        earlier.join(&later);
        assert_eq!(earlier.value(), later.value(), "{data_type}");
    }
}

#[test]
fn writes_out_of_effect_are_reconciled_too() {
    for data_type in SETTLED {
        let right = decided(data_type, by("a", 5), Outcome::Covered);
        let mut ours = state(data_type, 1, 1);
        let by = by("a", 5);
        ours.join(&ItemState::from_parts(right.context().clone(), ours.value().clone()));
        let element =
            (data_type == DataType::Set).then(|| Element::new(&JsonText::from(7)).unwrap());
        let settled = ConflictDecision { by, outcome: Outcome::Covered };
        assert!(ours.settle(element.as_ref(), &Dot::new(replica("b"), 2), settled));
        let mut theirs = right.clone();
        ours.reconcile(&mut theirs, by_author).unwrap();
        assert_eq!((&ours, &theirs), (&right, &right), "{data_type}");
    }
}

#[test]
fn the_latest_stamp_may_be_that_of_a_decision() {
    for data_type in SETTLED {
        let decided = decided(data_type, by("a", 5), Outcome::Dismissed);
        assert_eq!(decided.latest_stamp(), Some(HybridTimestamp::new(5, 0)), "{data_type}");
        let forgotten = ItemState::from_parts(VersionVector::new(), decided.value().clone());
        let mut learned = forgotten.clone();
        learned.reconcile(&mut forgotten.clone(), |_| None).unwrap();
        assert_eq!(learned.context(), decided.context(), "{data_type}");
    }
}

#[test]
fn the_latest_stamp_is_that_of_the_latest_write() {
    for data_type in DataType::ALL {
        assert_eq!(ItemState::new(data_type).latest_stamp(), None);
        let latest = Some(HybridTimestamp::new(2, 0));
        assert_eq!(state(data_type, 1, 1).latest_stamp(), latest, "{data_type}");
    }
}
