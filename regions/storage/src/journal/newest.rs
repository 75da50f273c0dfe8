//! The frame cache keeps the newest frames in memory for readers near the end.
//!
//! Shippers read frames right after they are appended. Appends bypass the page cache
//! ([`Disk::open_log`](crate::disk::Disk::open_log)), so these reads would otherwise go to the disk.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Frame, Position};

/// A bounded cache of the newest frames. It includes unsynced frames, which readers never request.
#[derive(Debug)]
pub(super) struct Newest {
    bytes_max: usize,
    kept: Mutex<Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    /// The frames in journal order.
    frames: VecDeque<Arc<Frame>>,
    bytes: usize,
}

impl Newest {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, kept: Mutex::default() }
    }

    /// Caches the newest frame and evicts the oldest ones to fit it.
    pub(super) fn push(&self, position: Position, next: Position, pieces: &[&[u8]]) {
        let bytes = pieces.iter().map(|piece| piece.len()).sum::<usize>() + size_of::<Frame>();
        if bytes > self.bytes_max {
            return;
        }
        let frame = Arc::new(Frame { position, next, payload: pieces.concat() });
        let mut kept = self.lock();
        kept.frames.push_back(frame);
        kept.bytes += bytes;
        while kept.bytes > self.bytes_max
            && let Some(oldest) = kept.frames.pop_front()
        {
            kept.bytes -= oldest.payload.len() + size_of::<Frame>();
        }
    }

    /// Returns the frame at `position` if it is cached.
    pub(super) fn at(&self, position: Position) -> Option<Frame> {
        let kept = self.lock();
        let index = kept.frames.partition_point(|frame| frame.position < position);
        let frame = kept.frames.get(index).filter(|frame| frame.position == position).cloned();
        drop(kept);
        // Copy the payload outside the lock.
        frame.map(Arc::unwrap_or_clone)
    }

    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: u64) -> Position {
        Position { segment: 1, offset }
    }

    #[test]
    fn the_newest_are_kept_as_far_as_there_is_room() {
        let newest = Newest::new(2 * (size_of::<Frame>() + 10));
        for offset in 0..5 {
            newest.push(at(offset), at(offset + 1), &[&[1; 4], &[2; 6]]);
        }
        let kept: Vec<_> = (0..6).map(|offset| newest.at(at(offset))).collect();
        let frame = |offset| {
            let payload = [[1; 4].as_slice(), &[2; 6]].concat();
            Some(Frame { position: at(offset), next: at(offset + 1), payload })
        };
        assert_eq!(kept, [None, None, None, frame(3), frame(4), None]);
        newest.push(at(5), at(6), &[&[0; 100]]);
        assert_eq!((newest.at(at(4)), newest.at(at(5))), (frame(4), None));
    }
}
