//! The journal view publishes the retained segments and the durable end to readers atomically.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::{JournalPosition, ReadError, SegmentInfo};

/// A snapshot of the journal's extent, replaced after every sync and release.
#[derive(Clone, Debug)]
pub(super) struct JournalView {
    /// Ascending, contiguous and never empty. Segments after `end` are not durable yet.
    pub(super) segments: Arc<Vec<SegmentInfo>>,
    /// The position after the last durable frame.
    pub(super) end: JournalPosition,
}

/// The latest view. It is replaced about as often as it is read, so a lock is cheaper than an `ArcSwap`.
#[derive(Debug)]
pub(super) struct SharedView {
    latest: Mutex<JournalView>,
    failed_reads: AtomicU64,
    /// The last segment in which a read has failed, or 0.
    damaged_segment: AtomicU64,
}

impl SharedView {
    pub(super) fn new(view: JournalView) -> Self {
        Self { latest: Mutex::new(view), failed_reads: 0.into(), damaged_segment: 0.into() }
    }

    pub(super) fn load(&self) -> JournalView {
        self.latest.lock().clone()
    }

    pub(super) fn store(&self, view: JournalView) {
        *self.latest.lock() = view;
    }

    pub(super) fn record_failed_read(&self, segment: Option<u64>) {
        self.failed_reads.fetch_add(1, Ordering::Relaxed);
        self.damaged_segment.fetch_max(segment.unwrap_or(0), Ordering::Relaxed);
    }

    pub(super) fn failed_reads(&self) -> u64 {
        self.failed_reads.load(Ordering::Relaxed)
    }

    pub(super) fn damaged_segment(&self) -> u64 {
        self.damaged_segment.load(Ordering::Relaxed)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameLocation {
    pub(super) position: JournalPosition,
    /// The end offset of the segment's durable frames.
    pub(super) limit: u64,
}

impl JournalView {
    pub(super) fn first(&self) -> JournalPosition {
        self.segments.first().map_or(self.end, |segment| segment.start)
    }

    /// Returns the durable segments, the last one clipped to the durable end.
    pub(super) fn durable(&self) -> impl Iterator<Item = SegmentInfo> {
        self.segments.iter().filter(|segment| segment.number <= self.end.segment).map(|segment| {
            SegmentInfo {
                end: if segment.number == self.end.segment { self.end } else { segment.end },
                ..segment.clone()
            }
        })
    }

    /// Locates the frame at `position`, which may lie in a later segment. Returns `None` at the durable end.
    pub(super) fn locate(
        &self,
        position: JournalPosition,
    ) -> Result<Option<FrameLocation>, ReadError> {
        let mut position = position;
        loop {
            let first = self.first();
            if position.segment < first.segment {
                return Err(ReadError::Released { position, first });
            }
            if position > self.end {
                return Err(ReadError::PastEnd { position, end: self.end });
            }
            if position == self.end {
                return Ok(None);
            }
            if position.segment == self.end.segment {
                return Ok(Some(FrameLocation { position, limit: self.end.offset }));
            }
            // `position` lies before the last durable segment, so its segment has a successor.
            let index = usize::try_from(position.segment - first.segment).unwrap_or(usize::MAX);
            let (Some(segment), Some(next)) =
                (self.segments.get(index), self.segments.get(index.saturating_add(1)))
            else {
                return Err(ReadError::FrameDamaged { position });
            };
            if position.offset < segment.end.offset {
                return Ok(Some(FrameLocation { position, limit: segment.end.offset }));
            }
            if position.offset > segment.end.offset {
                return Err(ReadError::FrameDamaged { position });
            }
            position = next.start;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(segment: u64, offset: u64) -> JournalPosition {
        JournalPosition { segment, offset }
    }

    fn segment(number: u64, end: u64) -> SegmentInfo {
        SegmentInfo {
            number,
            start: at(number, 48),
            end: at(number, end),
            file_bytes: 4096,
            head: Arc::from([]),
        }
    }

    /// Segment 3 holds only a head, segment 4 is partly durable, and segment 5 is not durable.
    fn view() -> JournalView {
        let segments = vec![segment(2, 96), segment(3, 48), segment(4, 144), segment(5, 96)];
        JournalView { segments: Arc::new(segments), end: at(4, 96) }
    }

    #[test]
    fn a_position_inside_a_segment_stays_there() {
        let location = view().locate(at(2, 48)).unwrap().unwrap();
        assert_eq!(location, FrameLocation { position: at(2, 48), limit: 96 });
    }

    #[test]
    fn locating_skips_empty_segments() {
        let location = view().locate(at(2, 96)).unwrap().unwrap();
        assert_eq!(location, FrameLocation { position: at(4, 48), limit: 96 });
    }

    #[test]
    fn the_durable_end_yields_none_and_later_positions_fail() {
        assert_eq!(view().locate(at(4, 96)).unwrap(), None);
        for past in [at(4, 97), at(5, 48), at(u64::MAX, u64::MAX)] {
            assert!(matches!(view().locate(past), Err(ReadError::PastEnd { .. })), "{past}");
        }
    }

    #[test]
    fn before_the_first_segment_is_released_and_between_frames_is_damaged() {
        assert!(matches!(
            view().locate(at(1, 4000)),
            Err(ReadError::Released { first: JournalPosition { segment: 2, offset: 48 }, .. })
        ));
        assert!(matches!(view().locate(at(2, 97)), Err(ReadError::FrameDamaged { .. })));
    }

    #[test]
    fn only_durable_segments_are_listed_and_only_as_far_as_they_are_durable() {
        let listed: Vec<_> = view().durable().map(|segment| segment.end).collect();
        assert_eq!(listed, [at(2, 96), at(3, 48), at(4, 96)]);
    }
}
