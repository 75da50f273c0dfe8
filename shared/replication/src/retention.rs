//! Retention decides which journal segments may be deleted.
//!
//! A segment is kept until its changes are in redb and every peer has acknowledged them. Beyond the journal's
//! size limit, acknowledgements are no longer awaited, so an absent peer never blocks local writes. That peer
//! then needs a state transfer.

use tombolo_causality::VersionVector;

/// A closed segment of the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// Its number.
    pub number: u64,
    /// Its size on disk.
    pub bytes: u64,
    /// The changes applied at its end.
    pub end: VersionVector,
}

/// Returns the number of the first segment to keep.
///
/// `segments` are the closed ones, oldest first. `open` and `open_bytes` describe the segment being written.
/// Segments before `materialized` are in redb. `acknowledged` holds each peer's durable vector.
pub fn release_before(
    segments: &[Segment],
    open: u64,
    open_bytes: u64,
    materialized: u64,
    acknowledged: &[VersionVector],
    journal_bytes_max: u64,
) -> u64 {
    let mut kept_bytes: u64 = open_bytes + segments.iter().map(|s| s.bytes).sum::<u64>();
    for segment in segments {
        if segment.number >= materialized {
            return segment.number;
        }
        let everyone_has_it = acknowledged.iter().all(|vector| vector.descends(&segment.end));
        if !everyone_has_it && kept_bytes <= journal_bytes_max {
            return segment.number;
        }
        kept_bytes -= segment.bytes;
    }
    open.min(materialized)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::fixtures::upto;

    fn segments() -> Vec<Segment> {
        (1..=3).map(|n| Segment { number: n, bytes: 10, end: upto(n * 100) }).collect()
    }

    #[test]
    fn fully_acknowledged_segments_are_released() {
        let peers = [upto(250), upto(300)];
        assert_eq!(release_before(&segments(), 4, 10, 4, &peers, 1_000), 3);
        assert_eq!(release_before(&segments(), 4, 10, 4, &[], 1_000), 4);
    }

    #[test]
    fn past_the_limit_the_log_moves_on_without_the_slowest() {
        let peers = [upto(0), upto(300)];
        assert_eq!(release_before(&segments(), 4, 10, 4, &peers, 40), 1);
        assert_eq!(release_before(&segments(), 4, 10, 4, &peers, 39), 2);
        assert_eq!(release_before(&segments(), 4, 10, 4, &peers, 0), 4);
    }

    #[test]
    fn unmaterialized_segments_are_never_released() {
        let peers = [upto(300)];
        assert_eq!(release_before(&segments(), 4, 10, 2, &peers, 0), 2);
        assert_eq!(release_before(&segments(), 4, 10, 1, &peers, 0), 1);
    }
}
