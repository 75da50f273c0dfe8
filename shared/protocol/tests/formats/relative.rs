//! Relative changes give back the author's bytes, and their size does not depend on ended incarnations.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;
use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{
    BaseVector, BatchFrame, ChangeDecoder, DecodeError, FrameBase, JournalFrame,
    JournalFrameBuilder, RelativeFrame, decode_change, seal,
};
use tombolo_replication::{Body, Change, RunningHash, SealedChange, StreamPosition, TableId};

use crate::arbitrary::values;

fn replica(nth: u64) -> ReplicaId {
    let incarnation = Incarnation(nth.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    ReplicaId::new(RegionId::new("us-east").unwrap(), incarnation)
}

/// Returns a base in which `count` incarnations have written 50 changes each.
fn base(count: u64) -> BaseVector {
    BaseVector::new((0..count).map(|nth| (replica(nth), 50)).collect()).unwrap()
}

/// Seals a change of incarnation 0, which has applied `applied`.
fn change_after(applied: &VersionVector) -> SealedChange {
    let author = replica(0);
    let change = Change {
        dot: Dot::new(author, 51),
        stamp: HybridTimestamp::new(1_764_000_000_000, 0),
        deps: Arc::new(applied.iter().filter(|(replica, _)| *replica != author).collect()),
        horizon: Arc::default(),
        body: Body::Drop(TableId(Dot::new(author, 1))),
        idempotency: None,
        span: None,
        tentative: None,
    };
    seal(change).unwrap()
}

/// Shrinks `bytes`, and checks that they come back.
fn shrunk(base: &BaseVector, bytes: &[u8]) -> Vec<u8> {
    let mut shrunk = Vec::new();
    base.shrink(bytes, &mut shrunk);
    assert_eq!(expanded(base, &shrunk).as_deref(), Ok(bytes));
    shrunk
}

fn expanded(base: &BaseVector, bytes: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut whole = Vec::new();
    base.expand(bytes, &mut whole).map(|()| whole)
}

fn payload(changes: &[SealedChange], other: &[u8]) -> Vec<u8> {
    let mut builder = JournalFrameBuilder::default();
    builder.add_joined(other).unwrap();
    for sealed in changes {
        builder.add(sealed.change.dot.replica, StreamPosition::default(), &sealed.bytes).unwrap();
    }
    builder.finish().unwrap()
}

fn pack(base: &BaseVector, changes: &[SealedChange]) -> BatchFrame {
    let bytes = changes.iter().map(|sealed| &*sealed.bytes);
    BatchFrame::pack_relative(base, replica(0), RunningHash::default(), bytes, 1).unwrap()
}

/// Generates a change that its author might have written, and a base that knows its replicas.
fn change_within_base() -> impl Strategy<Value = (SealedChange, BaseVector)> {
    (values::vector(), values::vector()).prop_map(|(applied, mut known)| {
        let sealed = change_after(&applied);
        // Entries that `known` has stay as they are, so the base is ahead in some and behind in others.
        for (replica, seq) in applied.iter().chain([(replica(0), 1)]) {
            if known.get(&replica) == 0 {
                known.raise(replica, seq);
            }
        }
        (sealed, BaseVector::new(known).unwrap())
    })
}

proptest! {
    #[test]
    fn any_change_comes_back_from_any_base(change in values::change(), mut vector in values::vector()) {
        let sealed = seal(change).unwrap();
        shrunk(&BaseVector::new(vector.clone()).unwrap(), &sealed.bytes);
        vector.join(&sealed.change.deps);
        vector.learn(sealed.change.dot);
        let relative = shrunk(&BaseVector::new(vector).unwrap(), &sealed.bytes);
        prop_assert!(relative.len() <= sealed.bytes.len());
    }

    #[test]
    fn damaged_changes_come_back_unchanged(
        (sealed, base) in change_within_base(),
        at: prop::sample::Index,
        byte: u8,
    ) {
        let mut bytes = sealed.bytes.to_vec();
        let at = 1 + at.index(bytes.len() - 1);
        bytes[at] = byte;
        shrunk(&base, &bytes);
        bytes.insert(at, byte | 0x80);
        shrunk(&base, &bytes);
    }

    #[test]
    fn frames_and_batches_come_back(
        (first, base) in change_within_base(),
        others in vec(values::change(), 0..3),
        other_record in vec(0..3_u8, 0..9),
        stated_at in proptest::option::of(values::number()),
    ) {
        let mut changes = vec![first];
        changes.extend(others.into_iter().map(|change| seal(change).unwrap()));
        let whole = payload(&changes, &other_record);
        let stored = RelativeFrame::encode(&whole, &base, stated_at).unwrap();
        let frame = RelativeFrame::decode(&stored).unwrap().unwrap();
        let source = stated_at.map_or_else(|| FrameBase::Stated(base.vector().clone()), FrameBase::At);
        prop_assert_eq!(&frame.base, &source);
        prop_assert_eq!(frame.expand(&base, whole.len()), Ok(whole));
        let batch = pack(&base, &changes).unpack_relative(&base, 1 << 20).unwrap();
        prop_assert_eq!(batch.changes, changes);
    }
}

#[test]
fn a_relative_change_has_one_size_with_any_number_of_incarnations() {
    let size = |count| {
        let base = base(count);
        shrunk(&base, &change_after(base.vector()).bytes).len()
    };
    assert_eq!(size(1_024), size(1));
}

#[test]
fn an_entry_that_differs_or_is_absent_costs_two_bytes() {
    let base = base(50);
    let size = |applied: &VersionVector| shrunk(&base, &change_after(applied).bytes).len();
    let equal = size(base.vector());
    for seq in [0, 1, 49, 51, 113] {
        let entry = |nth| (replica(nth), if nth == 7 { seq } else { 50 });
        assert_eq!(size(&(0..50).map(entry).collect()), equal + 2, "{seq}");
    }
}

#[test]
fn a_change_that_names_a_replica_outside_the_base_stays_whole() {
    let sealed = change_after(base(51).vector());
    assert_eq!(shrunk(&base(50), &sealed.bytes), *sealed.bytes);
}

#[test]
fn a_padded_integer_stays_as_its_author_wrote_it() {
    let base = base(3);
    let sealed = change_after(base.vector());
    let padded = [&[1, 0x80 | 0x33, 0], &sealed.bytes[2..]].concat();
    assert_eq!(decode_change(&padded), Ok(sealed.change));
    assert_eq!(shrunk(&base, &padded), padded);
}

#[test]
fn compression_alone_leaves_most_of_an_incarnation_in_a_lone_change() {
    let base = base(101);
    let lone = [change_after(base.vector())];
    assert!(pack(&BaseVector::default(), &lone).packed.len() > 100 * 8);
    assert!(pack(&base, &lone).packed.len() < 50);
}

#[test]
fn malformed_differences_are_refused() {
    let base = base(3);
    // The marker, the author's place, the sequence and the stamp come first.
    assert!(expanded(&base, &[0, 0, 1, 9, 2, 1, 3, 0, 0]).is_ok());
    for (fault, bytes) in [
        ("an author outside the base", &[0, 3, 1, 9, 0][..]),
        ("a place outside the base", &[0, 0, 1, 9, 4, 1, 0]),
        ("the author's place", &[0, 0, 1, 9, 1, 1, 0]),
        ("a repeated place", &[0, 0, 1, 9, 2, 0, 2, 0, 0]),
        ("descending places", &[0, 0, 1, 9, 3, 1, 2, 1, 0]),
        ("no end", &[0, 0, 1, 9, 2, 1]),
    ] {
        let malformed = DecodeError::Malformed { what: "relative change" };
        assert_eq!(expanded(&base, bytes), Err(malformed), "{fault}");
    }
}

#[test]
fn expansion_ends_at_the_readers_limit() {
    let base = base(1_000);
    let changes = vec![change_after(base.vector()); 10];
    let limit = 5 * changes[0].bytes.len();
    let refused = pack(&base, &changes).unpack_relative(&base, limit);
    assert!(matches!(refused, Err(DecodeError::TooLarge { .. })));
    let stored = RelativeFrame::encode(&payload(&changes, b""), &base, Some(0)).unwrap();
    let refused = RelativeFrame::decode(&stored).unwrap().unwrap().expand(&base, limit);
    assert!(matches!(refused, Err(DecodeError::TooLarge { .. })));
}

/// Earlier releases have only this decoder, and skip records of unknown kinds.
#[test]
fn a_reader_of_version_1_refuses_a_relative_frame() {
    let base = base(3);
    let whole = payload(&[change_after(base.vector())], b"");
    let stored = RelativeFrame::encode(&whole, &base, None).unwrap();
    let unknown = DecodeError::UnknownVersion { what: "journal frame", version: 2 };
    assert_eq!(JournalFrame::decode(&stored).unwrap_err(), unknown);
}

/// A flipped bit in a replica gives the same bytes of `deps` another meaning.
#[test]
fn a_decoded_change_does_not_depend_on_the_one_before_it() {
    let sealed = change_after(base(3).vector());
    let mut decoder = ChangeDecoder::default();
    for bit in 0..8 * sealed.bytes.len() {
        assert_eq!(decoder.decode(&sealed.bytes).as_ref(), Ok(&sealed.change));
        let mut other = sealed.bytes.to_vec();
        other[bit / 8] ^= 1 << (bit % 8);
        for _ in 0..2 {
            assert_eq!(decoder.decode(&other), decode_change(&other), "bit {bit}");
        }
    }
}
