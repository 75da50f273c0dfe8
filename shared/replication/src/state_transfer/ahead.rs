//! A region with an empty or restored directory checks whether a peer is ahead of it.
//!
//! Such a region would answer 404 for data that the cluster has, so it transfers a peer's state before
//! serving. A region that was only offline does not wait: it serves an older state while the log delivers the
//! rest.

use tombolo_causality::{RegionId, VersionVector};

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
}
