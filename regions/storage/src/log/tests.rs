//! These tests read runs of changes from the journal.

use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::leader::{ItemCommand, Leader};
use tombolo_replication::state_transfer::Adopted;
use tombolo_replication::{ItemKey, SealedChange};

use super::*;
use crate::test_store::{NEVER_SEALS, TestStore, item};

/// Returns a region, a counter in it, and the changes of its own stream.
fn region() -> (TestStore, ItemKey, Vec<SealedChange>) {
    let mut region = TestStore::new(NEVER_SEALS);
    let k = item(region.define("hits", DataType::Counter), "k");
    region.commit();
    let definition = region.reader.frames(region.reader.first()).next().unwrap().unwrap();
    let frame = JournalFrame::decode(&definition.payload).unwrap();
    let Some(Ok(JournalRecord::Change(bytes))) = frame.records().next() else { unreachable!() };
    let change = tombolo_protocol::decode_change(bytes).unwrap();
    (region, k, vec![SealedChange { change, bytes: bytes.into() }])
}

fn group(region: &mut TestStore, k: &ItemKey, count: usize, own: &mut Vec<SealedChange>) {
    own.extend((0..count).map(|_| region.operate(k, Operation::Increment(1))));
    region.commit();
}

fn bytes(changes: &[SealedChange]) -> Vec<Vec<u8>> {
    changes.iter().map(|sealed| sealed.bytes.to_vec()).collect()
}

fn hash_after(changes: &[SealedChange]) -> RunningHash {
    changes.iter().fold(RunningHash::default(), |hash, sealed| hash.after(&sealed.bytes))
}

/// Returns the expected run of `count` changes after sequence `after`.
fn run(changes: &[SealedChange], after: usize, count: usize) -> LogRead {
    let taken = bytes(&changes[after..after + count]);
    LogRead::Changes(ConsecutiveChanges {
        hash_before: hash_after(&changes[..after]),
        bytes: taken.iter().map(Vec::len).sum(),
        changes: taken,
        last: (after + count) as u64,
    })
}

#[test]
fn a_run_spans_frames_and_segments() {
    let (mut region, k, mut own) = region();
    for count in [3, 1, 40, 7, 60, 30, 30, 60, 60, 60] {
        group(&mut region, &k, count, &mut own);
    }
    assert!(region.reader.segments().len() > 2);
    let mut log = region.reader.log();
    let origin = region.leader.replica();
    assert_eq!(log.read(origin, 0, u64::MAX, usize::MAX).unwrap(), run(&own, 0, own.len()));
    // Seek backwards, then continue from the cursor.
    assert_eq!(log.read(origin, 2, 50, usize::MAX).unwrap(), run(&own, 2, 48));
    assert_eq!(log.read(origin, 50, 50, usize::MAX).unwrap(), LogRead::Nothing);
    assert_eq!(log.read(origin, 50, 51, usize::MAX).unwrap(), run(&own, 50, 1));
    assert_eq!(log.read(origin, own.len() as u64, u64::MAX, 1).unwrap(), LogRead::Nothing);
}

#[test]
fn a_batch_ends_where_it_is_full_and_the_next_begins_within_the_frame() {
    let (mut region, k, mut own) = region();
    group(&mut region, &k, 20, &mut own);
    let mut log = region.reader.log();
    let origin = region.leader.replica();
    let bytes_max = own[1..=3].iter().map(|sealed| sealed.bytes.len()).sum::<usize>();
    assert_eq!(log.read(origin, 1, u64::MAX, bytes_max).unwrap(), run(&own, 1, 3));
    assert_eq!(log.read(origin, 1, u64::MAX, bytes_max - 1).unwrap(), run(&own, 1, 2));
    assert_eq!(log.read(origin, 3, u64::MAX, usize::MAX).unwrap(), run(&own, 3, 18));
}

#[test]
fn a_change_larger_than_a_batch_goes_alone() {
    let (mut region, k, mut own) = region();
    group(&mut region, &k, 3, &mut own);
    let mut log = region.reader.log();
    for after in 0..4 {
        let found = log.read(region.leader.replica(), after, u64::MAX, 0).unwrap();
        assert_eq!(found, run(&own, usize::try_from(after).unwrap(), 1));
    }
}

/// The estimate is high because it includes frame headers and padding.
#[test]
fn segment_heads_estimate_the_remaining_size_of_a_stream() {
    let (mut region, k, mut own) = region();
    let mut other = region.other_region("b");
    for _ in 0..90 {
        region.relay(&mut other, &k, 1);
        group(&mut region, &k, 3, &mut own);
    }
    assert!(region.reader.segments().len() > 2);
    let view = region.view();
    let origin = region.leader.replica();
    for after in [0, 1, 100, 200, own.len() - 1, own.len()] {
        let exact: usize = own[after..].iter().map(|sealed| sealed.bytes.len()).sum();
        let about =
            region.reader.bytes_after(&origin, after as u64, &view.position().streams).unwrap();
        let about = usize::try_from(about).unwrap();
        assert!((exact..=2 * exact).contains(&about), "{after}: {exact}, about {about}");
    }
}

#[test]
fn streams_that_share_frames_are_read_apart() {
    let (mut region, k, mut own) = region();
    let mut others = ["b", "c"].map(|name| (region.other_region(name), Vec::new()));
    for _ in 0..30 {
        for (other, changes) in &mut others {
            changes.push(region.relay(other, &k, 1));
        }
        group(&mut region, &k, 1, &mut own);
    }
    let mut log = region.reader.log();
    let own_replica = region.leader.replica();
    let [(b, of_b), (c, of_c)] = &others;
    for after in [0, 7, 29] {
        for (origin, changes) in [(own_replica, &own), (b.replica(), of_b), (c.replica(), of_c)] {
            let found = log.read(origin, after as u64, u64::MAX, usize::MAX).unwrap();
            assert_eq!(found, run(changes, after, changes.len() - after), "{origin}");
        }
    }
    let unknown: Leader = region.other_region("d");
    assert_eq!(log.read(unknown.replica(), 0, u64::MAX, 1).unwrap(), LogRead::Nothing);
}

#[test]
fn the_running_hash_is_available_at_every_sequence() {
    let (mut region, k, mut own) = region();
    for count in [5, 40, 30] {
        group(&mut region, &k, count, &mut own);
    }
    let mut log = region.reader.log();
    for seq in [own.len(), 0, 3, 50, own.len(), own.len() - 1] {
        let hash = log.hash_at(region.leader.replica(), seq as u64).unwrap();
        assert_eq!(hash, Some(hash_after(&own[..seq])), "at {seq}");
    }
    assert_eq!(log.hash_at(region.leader.replica(), own.len() as u64 + 1).unwrap(), None);
}

#[test]
fn released_changes_are_reported_and_retained_ones_are_read() {
    let (mut region, k, mut own) = region();
    for _ in 0..40 {
        group(&mut region, &k, 3, &mut own);
    }
    let origin = region.leader.replica();
    let mut early = region.reader.log();
    assert_eq!(early.read(origin, 0, 1, usize::MAX).unwrap(), run(&own, 0, 1));
    region.journal.release_before(u64::MAX);
    let first = region.reader.segments()[0].clone();
    let kept = usize::try_from(decode_position(&first.head).unwrap().streams.get(&origin).seq);
    let kept = kept.unwrap();
    assert!(kept > 3 && kept < own.len());
    for log in [&mut early, &mut region.reader.log()] {
        for after in [0, 1, kept - 1] {
            let found = log.read(origin, after as u64, u64::MAX, usize::MAX).unwrap();
            assert_eq!(found, LogRead::Released, "after {after}");
        }
        assert_eq!(log.hash_at(origin, kept as u64 - 1).unwrap(), None);
        let found = log.read(origin, kept as u64, u64::MAX, usize::MAX).unwrap();
        assert_eq!(found, run(&own, kept, own.len() - kept));
    }
}

/// A cursor in a released segment must not make later changes look released: that would force a state
/// transfer.
#[test]
fn an_idle_stream_continues_after_a_release() {
    let (mut region, k, mut own) = region();
    let mut other = region.other_region("b");
    let mut of_other = vec![region.relay(&mut other, &k, 1)];
    region.commit();
    let mut log = region.reader.log();
    let origin = other.replica();
    assert_eq!(log.read(origin, 0, u64::MAX, usize::MAX).unwrap(), run(&of_other, 0, 1));
    for _ in 0..40 {
        group(&mut region, &k, 3, &mut own);
    }
    region.journal.release_before(u64::MAX);
    assert!(region.reader.first().segment > 1);
    assert_eq!(log.read(origin, 1, u64::MAX, usize::MAX).unwrap(), LogRead::Nothing);
    of_other.push(region.relay(&mut other, &k, 1));
    region.commit();
    assert_eq!(log.read(origin, 1, u64::MAX, usize::MAX).unwrap(), run(&of_other, 1, 1));
}

#[test]
fn only_durable_changes_are_read() {
    let (mut region, k, mut own) = region();
    let mut log = region.reader.log();
    own.push(region.operate(&k, Operation::Increment(1)));
    let group = region.group();
    region.journal.append(&[&group.payload], &[]).unwrap();
    let origin = region.leader.replica();
    assert_eq!(log.read(origin, 0, u64::MAX, usize::MAX).unwrap(), run(&own, 0, 1));
    region.journal.sync().unwrap();
    assert_eq!(log.read(origin, 1, u64::MAX, usize::MAX).unwrap(), run(&own, 1, 1));
}

#[test]
fn joined_states_are_skipped() {
    let (mut region, k, mut own) = region();
    let origin = region.leader.replica();
    for _ in 0..3 {
        group(&mut region, &k, 2, &mut own);
        let state = region.overlay.latest(&k).unwrap().unwrap();
        region.overlay.stage_joined(&k, state).unwrap();
        region.commit();
    }
    let mut log = region.reader.log();
    assert_eq!(log.read(origin, 0, u64::MAX, usize::MAX).unwrap(), run(&own, 0, own.len()));
    assert_eq!(log.hash_at(origin, 7).unwrap(), Some(hash_after(&own)));
}

/// A state transfer leaves a gap in each adopted stream. The gap reads as released, and later changes read
/// normally.
#[test]
fn an_adopted_range_reads_as_released() {
    let (mut region, k, _) = region();
    let mut other = region.other_region("there");
    let origin = other.replica();
    let mut theirs: Vec<_> = (0..2).map(|_| region.relay(&mut other, &k, 1)).collect();
    region.commit();
    // Six more changes arrive only as states.
    for _ in 0..6 {
        let state = region.overlay.latest(&k).unwrap();
        let command = ItemCommand::new(k.clone(), Operation::Increment(1));
        let decided = other.decide(1, command, &[state.as_deref()]).unwrap();
        theirs.push(tombolo_protocol::seal(decided.change).unwrap());
    }
    let at = StreamPosition { seq: 8, hash: hash_after(&theirs) };
    let adopted = Adopted { streams: [(origin, at)].into_iter().collect(), ..Adopted::default() };
    region.overlay.stage_position(&adopted.streams, HybridTimestamp::ZERO).unwrap();
    region.leader.adopt(&adopted, HybridTimestamp::ZERO);
    region.commit();
    let check = |region: &TestStore, theirs: &[SealedChange]| {
        let mut log = region.reader.log();
        let mut read = |after, up_to| log.read(origin, after, up_to, usize::MAX).unwrap();
        assert_eq!(read(0, 8), run(theirs, 0, 2));
        for after in [2, 5, 7] {
            assert_eq!(read(after, 8), LogRead::Released, "{after}");
        }
        assert_eq!(read(0, 8), run(theirs, 0, 2));
        let behind = theirs.len() - 8;
        let found = if behind == 0 { LogRead::Nothing } else { run(theirs, 8, behind) };
        assert_eq!(read(8, u64::MAX), found);
        assert_eq!(log.hash_at(origin, 8).unwrap(), Some(hash_after(&theirs[..8])));
    };
    check(&region, &theirs);
    // The same holds after the stream continues into later segments.
    for _ in 0..80 {
        theirs.push(region.relay(&mut other, &k, 1));
        region.commit();
    }
    assert!(region.reader.segments().len() > 1);
    check(&region, &theirs);
    assert_eq!(region.view().position().streams.get(&origin).hash, hash_after(&theirs));
    let region = region.reopen(NEVER_SEALS);
    check(&region, &theirs);
}
