//! Tests the bases, the compression and the sharing of batches.

use tombolo_causality::{Incarnation, RegionId};
use tombolo_protocol::encode_frame;
use tombolo_replication::RunningHash;
use tombolo_settings::Settings;

use super::*;

fn replica(incarnation: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(incarnation))
}

fn packer(compression_level: i32) -> BatchPacker {
    let settings = Settings::for_region(replica(0).region, "/unused").replication;
    BatchPacker::new(replica(0), &Replication { compression_level, batch_bytes: 1_000, ..settings })
}

fn own(after: u64, up_to: u64) -> BatchRequest {
    BatchRequest { origin: replica(0), after, up_to }
}

fn run(last: u64, bytes: usize) -> ConsecutiveChanges {
    ConsecutiveChanges { hash_before: RunningHash::default(), changes: vec![], bytes, last }
}

/// Packs and shares all that is `wanted`, while the region has this many `streams`.
fn pack(packer: &BatchPacker, wanted: BatchRequest, streams: u64) -> Arc<PackedBatch> {
    let applied = (0..streams).map(|nth| (replica(nth), wanted.up_to)).collect();
    let batch = Arc::new(packer.pack(wanted.origin, &run(wanted.up_to, 1), &applied).unwrap());
    packer.share(wanted, &batch, None);
    batch
}

fn shared_end(packer: &BatchPacker, wanted: BatchRequest) -> Option<u64> {
    packer.shared(wanted).map(|shared| shared.batch.extent.last)
}

#[test]
fn the_base_is_renewed_only_when_a_stream_has_begun() {
    let packer = packer(1);
    let first = Arc::clone(&pack(&packer, own(0, 1), 2).base);
    assert_eq!(pack(&packer, own(1, 9), 2).base, first);
    let later = Arc::clone(&pack(&packer, own(9, 10), 3).base);
    assert_eq!((first.vector().len(), later.vector().len()), (2, 3));
}

#[test]
fn a_peer_shares_the_batch_that_begins_where_it_stands_and_ends_within_its_range() {
    let packer = packer(1);
    pack(&packer, own(5, 9), 1);
    let ends = [own(5, 9), own(5, 12), own(5, 8), own(4, 9), own(6, 9)];
    assert_eq!(ends.map(|it| shared_end(&packer, it)), [Some(9), Some(9), None, None, None]);
    assert_eq!(shared_end(&packer, BatchRequest { origin: replica(1), ..own(5, 9) }), None);
}

#[test]
fn only_a_batch_of_own_changes_that_reaches_further_replaces_the_shared_one() {
    let packer = packer(1);
    pack(&packer, own(5, 9), 2);
    pack(&packer, own(0, 9), 2);
    pack(&packer, BatchRequest { origin: replica(1), ..own(9, 20) }, 2);
    let applied = (0..2).map(|nth| (replica(nth), 10)).collect();
    let oversized = packer.pack(replica(0), &run(10, 1_001), &applied).unwrap();
    packer.share(own(9, 10), &Arc::new(oversized), None);
    assert_eq!(shared_end(&packer, own(5, 20)), Some(9));

    pack(&packer, own(9, 20), 2);
    assert_eq!([own(5, 20), own(9, 20)].map(|it| shared_end(&packer, it)), [None, Some(20)]);
}

#[test]
fn a_batch_of_an_earlier_base_is_not_shared() {
    let packer = packer(1);
    pack(&packer, own(5, 9), 1);
    pack(&packer, BatchRequest { origin: replica(1), ..own(0, 1) }, 2);
    assert_eq!(shared_end(&packer, own(5, 9)), None);
}

#[test]
fn only_a_short_run_at_the_fastest_level_goes_without_a_huffman_table() {
    // Few letters, in an order that hardly repeats.
    let letter = |nth: usize| b"abcdefghijklmnop"[nth * nth * nth % 1_009 % 16];
    let shrinks = |bytes: usize, level| {
        let changes = vec![(0..bytes).map(letter).collect()];
        let run = ConsecutiveChanges { changes, ..run(1, bytes) };
        let batch = packer(level).pack(replica(0), &run, &VersionVector::new()).unwrap();
        encode_frame(&batch.frame).unwrap().len() < bytes
    };
    assert!(!shrinks(SHORT_RUN_BYTES - 1, 1));
    assert!(shrinks(SHORT_RUN_BYTES, 1));
    assert!(shrinks(SHORT_RUN_BYTES - 1, 2));
}
