//! The frame cache keeps the newest frames in memory for readers near the end.
//!
//! Shippers read frames right after they are appended. Appends bypass the page cache
//! ([`Disk::open_log`](crate::disk::Disk::open_log)), so these reads would otherwise go to the disk.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use super::{JournalPosition, StoredFrame};

/// A bounded cache of the newest frames. It includes unsynced frames, which readers never request.
#[derive(Debug)]
pub(super) struct FrameCache {
    bytes_max: usize,
    cached: Mutex<CachedFrames>,
}

#[derive(Debug, Default)]
struct CachedFrames {
    /// The frames in journal order.
    frames: VecDeque<Arc<StoredFrame>>,
    bytes: usize,
}

impl FrameCache {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, cached: Mutex::default() }
    }

    /// Caches the newest frame and evicts the oldest ones to fit it.
    pub(super) fn push(&self, position: JournalPosition, next: JournalPosition, pieces: &[&[u8]]) {
        let bytes =
            pieces.iter().map(|piece| piece.len()).sum::<usize>() + size_of::<StoredFrame>();
        if bytes > self.bytes_max {
            return;
        }
        let frame = Arc::new(StoredFrame { position, next, payload: pieces.concat() });
        let mut cached = self.cached.lock();
        cached.frames.push_back(frame);
        cached.bytes += bytes;
        while cached.bytes > self.bytes_max
            && let Some(oldest) = cached.frames.pop_front()
        {
            cached.bytes -= oldest.payload.len() + size_of::<StoredFrame>();
        }
    }

    pub(super) fn at(&self, position: JournalPosition) -> Option<StoredFrame> {
        let cached = self.cached.lock();
        let index = cached.frames.partition_point(|frame| frame.position < position);
        let frame = cached.frames.get(index).filter(|frame| frame.position == position).cloned();
        drop(cached);
        // Copy the payload outside the lock.
        frame.map(Arc::unwrap_or_clone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: u64) -> JournalPosition {
        JournalPosition { segment: 1, offset }
    }

    #[test]
    fn the_cache_keeps_the_newest_frames_that_fit() {
        let cache = FrameCache::new(2 * (size_of::<StoredFrame>() + 10));
        for offset in 0..5 {
            cache.push(at(offset), at(offset + 1), &[&[1; 4], &[2; 6]]);
        }
        let cached: Vec<_> = (0..6).map(|offset| cache.at(at(offset))).collect();
        let frame = |offset| {
            let payload = [[1; 4].as_slice(), &[2; 6]].concat();
            Some(StoredFrame { position: at(offset), next: at(offset + 1), payload })
        };
        assert_eq!(cached, [None, None, None, frame(3), frame(4), None]);
        cache.push(at(5), at(6), &[&[0; 100]]);
        assert_eq!((cache.at(at(4)), cache.at(at(5))), (frame(4), None));
    }
}
