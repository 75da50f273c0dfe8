//! A region with an empty or restored directory checks whether a peer is ahead of it.
//!
//! Such a region would answer 404 for data that the cluster has, so it transfers a peer's state before
//! serving. A region that was only offline does not wait: it serves an older state while the log delivers the
//! rest.
//!
//! Silent peers leave the check open. An empty region cannot tell a new cluster from a lost disk behind a cut, so it
//! refuses calls for data until [`has_cluster_data`] holds. The log fills it meanwhile, because a state transfer would
//! make a ready founder unready.
//!
//! Handshakes in both directions count. Of two founders, the later one dials the earlier during its start, so all serve
//! by the time that the last is ready.

use tombolo_causality::{RegionId, VersionVector};

use crate::acknowledgements::PeerContact;

/// The changes that a peer had when this region met it. Later writes do not raise them, so a wait for them ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PeerData {
    /// The peer has not been heard.
    #[default]
    Unheard,
    /// The peer may have lost its directory too, and hold only a part of the cluster's data.
    Heard(VersionVector),
    /// The peer has data, and serves it.
    Served(VersionVector),
}

impl PeerData {
    /// Records the peer's vector in a handshake. It is lower than before if the peer has lost changes.
    pub fn record_handshake(&mut self, vector: &VersionVector) {
        match self {
            Self::Unheard => *self = Self::Heard(vector.clone()),
            Self::Heard(changes) | Self::Served(changes) if vector.descends(changes) => {}
            Self::Heard(changes) | Self::Served(changes) => {
                changes.meet(vector);
                *self = Self::Heard(core::mem::take(changes));
            }
        }
    }

    /// Records that the peer serves `vector`. An empty one proves nothing.
    pub fn record_served(&mut self, vector: VersionVector) {
        if !vector.is_empty() && !self.is_served() {
            *self = Self::Served(vector);
        }
    }

    /// Returns true if the peer is known to serve data.
    pub fn is_served(&self) -> bool {
        matches!(self, Self::Served(_))
    }

    fn is_within(&self, applied: &VersionVector) -> bool {
        matches!(self, Self::Heard(changes) | Self::Served(changes) if applied.descends(changes))
    }
}

/// Returns true if a region that began empty may serve the changes `applied`.
///
/// It needs the data of every peer. If some are away, it needs that of the others, and one of these must serve data.
pub fn has_cluster_data(peers: &[(PeerData, PeerContact)], applied: &VersionVector) -> bool {
    let mut has_all = true;
    let mut has_served = false;
    for (data, contact) in peers {
        if data.is_within(applied) {
            has_served |= data.is_served();
        } else if *contact == PeerContact::Direct && *data != PeerData::Unheard {
            return false;
        } else {
            has_all = false;
        }
    }
    has_all || has_served
}

/// Picks the donor for a region that has applied `visible`. Returns `None` if no peer is ahead, so the
/// regions of a new cluster start at once.
pub fn furthest_ahead<'a>(
    peers: impl IntoIterator<Item = (RegionId, &'a VersionVector)>,
    visible: &VersionVector,
) -> Option<RegionId> {
    let mut furthest: Option<(RegionId, &VersionVector)> = None;
    for (peer, peer_visible) in peers {
        let is_further = furthest.is_none_or(|(_, furthest)| !furthest.descends(peer_visible));
        if is_further && !visible.descends(peer_visible) {
            furthest = Some((peer, peer_visible));
        }
    }
    furthest.map(|(peer, _)| peer)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::fixtures::{region, vector};

    #[test]
    fn the_peer_furthest_ahead_is_the_donor() {
        let [a, b, c] = ["a", "b", "c"].map(region);
        let nothing = vector(&[]);
        let some = vector(&[("a", 3)]);
        let most = vector(&[("a", 3), ("b", 1)]);
        let peers = [(a, &some), (b, &most), (c, &nothing)];
        assert_eq!(furthest_ahead(peers, &nothing), Some(b));
        assert_eq!(furthest_ahead(peers, &some), Some(b));
        assert_eq!(furthest_ahead(peers, &most), None);
        assert_eq!(furthest_ahead([(a, &nothing), (c, &nothing)], &nothing), None);
    }

    #[test]
    fn a_peer_with_nothing_new_does_not_hide_a_donor() {
        let (old, new, local) = (vector(&[("a", 1)]), vector(&[("b", 1)]), vector(&[("a", 1)]));
        let [a, b] = ["a", "b"].map(region);
        assert_eq!(furthest_ahead([(b, &new), (a, &old)], &local), Some(b));
        assert_eq!(furthest_ahead([(a, &old), (b, &new)], &local), Some(b));
    }

    fn heard(seq: u64) -> PeerData {
        PeerData::Heard(vector(&[("a", seq)]))
    }

    #[test]
    fn founders_serve_once_they_have_heard_every_member() {
        let nothing = vector(&[]);
        let mut empty = PeerData::Unheard;
        empty.record_handshake(&nothing);
        empty.record_served(nothing.clone());
        let beside = |other| [(empty.clone(), PeerContact::Direct), (other, PeerContact::Cut)];
        assert!(!has_cluster_data(&beside(PeerData::Unheard), &nothing));
        assert!(has_cluster_data(&beside(empty.clone()), &nothing));
        assert!(!has_cluster_data(&beside(heard(1)), &nothing));
        assert!(has_cluster_data(&[], &nothing));
    }

    #[test]
    fn one_peer_suffices_if_it_serves_data_and_all_of_that_has_arrived() {
        let served = PeerData::Served(vector(&[("a", 5)]));
        let suffices = |first: &PeerData, second, seq| {
            has_cluster_data(
                &[(first.clone(), PeerContact::Direct), second],
                &vector(&[("a", seq)]),
            )
        };
        let away = || (PeerData::Unheard, PeerContact::Cut);
        assert!(!suffices(&served, away(), 4));
        assert!(suffices(&served, away(), 5));
        assert!(!suffices(&heard(5), away(), 5));
        assert!(!suffices(&served, (heard(6), PeerContact::Direct), 5));
        assert!(suffices(&served, (heard(6), PeerContact::Cut), 5));
    }

    #[test]
    fn the_awaited_changes_shrink_with_a_loss_and_do_not_grow_with_writes() {
        let mut data = heard(3);
        data.record_handshake(&vector(&[("a", 4)]));
        assert_eq!(data, heard(3));
        data.record_served(vector(&[("a", 5)]));
        data.record_served(vector(&[("a", 6)]));
        assert_eq!(data, PeerData::Served(vector(&[("a", 5)])));
        data.record_handshake(&vector(&[("a", 2)]));
        assert_eq!(data, heard(2));
    }
}
