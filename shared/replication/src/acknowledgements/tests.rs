//! Reports count within one incarnation, and a write concern waits for enough of them.

use tombolo_causality::Partition;

use super::*;
use crate::fixtures::{replica, replica_id, upto};

fn dot(seq: u64) -> Dot {
    Dot::new(replica("a"), seq)
}

#[test]
fn each_incarnation_is_vetted_by_a_catalog_that_was_confirmed_after_it_began() {
    let stream = ReplicaId { partition: Partition::AGREED, ..replica("a") };
    let agreed = |seq| VersionVector::from_iter([(stream, seq)]);
    let mut known = PeerProgress::default();
    known.record_connection(replica_id("c", 1), &agreed(1));
    assert!(!known.is_vetted(&agreed(1)));
    known.record_vetted(known.incarnations().collect(), agreed(2));
    assert_eq!([1, 2].map(|seq| known.is_vetted(&agreed(seq))), [false, true]);
    known.record_relayed(PeerContact::Cut, replica_id("c", 1), &agreed(2));
    assert!(known.is_vetted(&agreed(2)));
    known.record_relayed(PeerContact::Cut, replica_id("c", 2), &agreed(1));
    assert!(!known.is_vetted(&agreed(2)));
    known.record_connection(replica_id("c", 2), &agreed(1));
    assert!(!known.is_vetted(&agreed(2)));
}

#[test]
fn direct_and_relayed_reports_both_count() {
    let mut known = PeerProgress::default();
    known.record_connection(replica("c"), &upto(3));
    assert!(known.record_ack(&upto(4)) && !known.record_ack(&upto(4)));
    assert!(known.contains(&dot(4)) && !known.contains(&dot(5)));
    assert!(known.record_relayed(PeerContact::Cut, replica("c"), &upto(7)));
    assert!(!known.record_relayed(PeerContact::Direct, replica("c"), &upto(6)));
    assert!(known.contains(&dot(7)) && !known.contains(&dot(8)));
    assert_eq!((known.direct(), known.vector()), (&upto(4), upto(7)));
    assert_eq!(known.report_to_relay(), Some((replica("c"), upto(7))));
}

#[test]
fn a_hello_counts_once_it_is_acknowledged() {
    let mut known = PeerProgress::default();
    known.record_connection(replica("c"), &upto(3));
    known.record_hello(replica("c"), &upto(5));
    assert!(!known.contains(&dot(1)));
    assert_eq!(known.report_to_relay(), Some((replica("c"), VersionVector::new())));
    assert_eq!(known.direct(), &upto(5));
    assert!(known.record_ack(&upto(5)) && known.contains(&dot(5)));
    // Acknowledgements survive a reconnection of the same incarnation.
    known.record_connection(replica("c"), &upto(6));
    assert!(known.contains(&dot(5)) && !known.contains(&dot(6)));
    // A smaller vector from the same incarnation is accepted.
    known.record_connection(replica("c"), &upto(2));
    assert!(known.contains(&dot(2)) && !known.contains(&dot(3)));
}

/// Otherwise a region would wait for changes that only the lost incarnation had.
#[test]
fn a_late_hello_from_a_lost_incarnation_is_ignored() {
    let mut known = PeerProgress::default();
    known.record_connection(replica_id("c", 2), &VersionVector::new());
    known.record_hello(replica("c"), &upto(5));
    assert_eq!(known.direct(), &VersionVector::new());
}

#[test]
fn a_peer_is_no_holder_of_its_quarantined_changes() {
    let mut known = PeerProgress::default();
    known.record_connection(replica("c"), &upto(3));
    known.record_quarantined(replica("c"), &[dot(4)]);
    known.record_quarantined(replica("c"), &[]);
    known.record_ack(&upto(6));
    assert!([3, 5, 6].iter().all(|seq| known.contains(&dot(*seq))));
    assert!(!known.contains(&dot(4)));
    // The peer has stored the change, so it needs no resend.
    assert_eq!((known.direct(), known.vector()), (&upto(6), upto(6)));
    assert_eq!(known.report_to_relay(), Some((replica("c"), upto(3))));
    // A relayed report does not override the quarantine.
    known.record_relayed(PeerContact::Cut, replica("c"), &upto(9));
    assert!(!known.contains(&dot(4)) && known.contains(&dot(9)));
    // A new incarnation has its own list, even before this region dials it.
    known.record_quarantined(replica_id("c", 2), &[dot(2)]);
    known.record_connection(replica_id("c", 2), &upto(4));
    known.record_ack(&upto(4));
    assert!(known.contains(&dot(4)) && !known.contains(&dot(2)));
}

#[test]
fn the_quarantine_list_is_bounded() {
    let mut known = PeerProgress::default();
    let dots: Vec<_> = (1..=2_000).map(dot).collect();
    known.record_quarantined(replica("c"), &dots);
    known.record_quarantined(replica("c"), &dots[1_500..]);
    assert_eq!(known.quarantined.1.len(), Exceptions::CHANGES_MAX);
}

#[test]
fn relayed_reports_count_for_a_peer_that_never_connected() {
    let mut known = PeerProgress::default();
    assert_eq!(known.report_to_relay(), None);
    assert!(known.record_relayed(PeerContact::Cut, replica("c"), &upto(2)));
    assert!(known.contains(&dot(2)) && known.direct().is_empty());
    assert_eq!(known.report_to_relay(), Some((replica("c"), upto(2))));
}

#[test]
fn a_peer_without_a_report_may_be_ahead() {
    let mut known = PeerProgress::default();
    let nobody = BTreeSet::new();
    let a = RegionId::new("a").unwrap();
    let has_no_more = |known: &PeerProgress, seq| known.has_no_more(a, &nobody, &upto(seq));
    assert!(!has_no_more(&known, 9));
    known.record_connection(replica("c"), &upto(3));
    assert!(has_no_more(&known, 3) && !has_no_more(&known, 2));
    known.record_denial();
    assert!(!has_no_more(&known, 3));
    known.record_connection(replica("c"), &upto(3));
    assert!(has_no_more(&known, 3));
}

#[test]
fn a_sequencer_waits_for_the_changes_of_its_predecessor() {
    let mut known = PeerProgress::default();
    known.record_connection(replica("c"), &upto(3));
    let b = RegionId::new("b").unwrap();
    let has_no_more = |living: &[ReplicaId]| {
        let living = living.iter().copied().collect();
        known.has_no_more(b, &living, &VersionVector::new())
    };
    assert!(has_no_more(&[dot(1).replica]));
    // The author was removed or has a new incarnation.
    assert!(!has_no_more(&[]));
}

#[test]
fn a_new_incarnation_resets_progress() {
    let mut known = PeerProgress::default();
    known.record_connection(replica("c"), &upto(9));
    known.record_relayed(PeerContact::Cut, replica("c"), &upto(9));
    known.record_connection(replica_id("c", 2), &upto(1));
    assert!(known.record_ack(&upto(1)));
    assert!(known.contains(&dot(1)) && !known.contains(&dot(2)));
    // The relay does not know the new incarnation yet.
    assert!(!known.record_relayed(PeerContact::Direct, replica("c"), &upto(9)));
    assert!(!known.contains(&dot(2)));
    assert_eq!(known.report_to_relay(), Some((replica_id("c", 2), upto(1))));
}

#[test]
fn relays_report_the_new_incarnation_of_an_unreachable_peer() {
    let mut known = PeerProgress::default();
    known.record_connection(replica("c"), &upto(9));
    assert!(known.record_relayed(PeerContact::Cut, replica_id("c", 2), &upto(10)));
    assert_eq!(known.report_to_relay(), Some((replica_id("c", 2), upto(10))));
}

#[test]
fn a_concern_is_met_waited_for_or_given_up() {
    let concern = WriteConcern { regions_min: 2, until_ms: 100 };
    assert_eq!(concern.progress(0, 1), ConcernStatus::Wait { until_ms: 100 });
    assert_eq!(concern.progress(99, 2), ConcernStatus::Met);
    assert_eq!(concern.progress(100, 1), ConcernStatus::Unmet);
    assert_eq!(concern.progress(100, 3), ConcernStatus::Met);
}
