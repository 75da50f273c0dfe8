//! A lane buffers one direction of a connection: its bytes, their due times and the end of the stream.
//!
//! It uses no clock or socket. Bytes leave in order, whatever their due times. [`Lane::free_bytes`] bounds the
//! content and counts bookkeeping too, so single-byte writes cannot inflate it. The allocation is at most
//! twice that bound, and shrinks when the lane empties.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::time::Instant;

/// The buffer capacity that an empty lane retains.
const IDLE_CAPACITY_BYTES: usize = 64 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StreamEnd {
    /// The sender has closed its direction; the other may continue.
    Fin,
    /// The sender has dropped the connection.
    Reset,
}

#[derive(Debug)]
struct InFlightChunk {
    due: Instant,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Lane {
    bytes: VecDeque<u8>,
    /// The number of leading bytes that have arrived and wait for the receiver.
    ready_bytes: usize,
    /// The due times and sizes of the bytes still in flight.
    chunks: VecDeque<InFlightChunk>,
    end: Option<(Instant, StreamEnd)>,
}

impl Lane {
    pub(crate) fn push(&mut self, due: Instant, bytes: &[u8]) {
        self.bytes.extend(bytes);
        match self.chunks.back_mut() {
            Some(last) if last.due == due => last.bytes += bytes.len(),
            _ => self.chunks.push_back(InFlightChunk { due, bytes: bytes.len() }),
        }
    }

    /// Ends the stream. Only the first call counts.
    pub(crate) fn finish(&mut self, due: Instant, end: StreamEnd) {
        self.end.get_or_insert((due, end));
    }

    /// Returns the free space in the window, or zero after the end of the stream.
    pub(crate) fn free_bytes(&self, window_bytes: usize) -> usize {
        let held = self.bytes.len() + self.chunks.len() * size_of::<InFlightChunk>();
        if self.end.is_some() { 0 } else { window_bytes.saturating_sub(held) }
    }

    pub(crate) fn end(&self) -> Option<StreamEnd> {
        self.end.map(|(_, end)| end)
    }

    /// Marks the bytes due by `now` as arrived, and returns the number ready for the receiver.
    pub(crate) fn advance(&mut self, now: Instant) -> usize {
        while let Some(chunk) = self.chunks.pop_front_if(|chunk| chunk.due <= now) {
            self.ready_bytes += chunk.bytes;
        }
        self.ready_bytes
    }

    /// Returns the end of the stream once it is due and all bytes are consumed.
    pub(crate) fn end_due(&self, now: Instant) -> Option<StreamEnd> {
        self.end.filter(|(due, _)| self.bytes.is_empty() && *due <= now).map(|(_, end)| end)
    }

    /// Returns the next arrival time, if anything is in flight.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        match self.chunks.front() {
            Some(chunk) => Some(chunk.due),
            None => self.end.map(|(due, _)| due),
        }
    }

    pub(crate) fn ready(&self) -> [IoSlice<'_>; 2] {
        let (head, tail) = self.bytes.as_slices();
        let from_head = self.ready_bytes.min(head.len());
        [IoSlice::new(&head[..from_head]), IoSlice::new(&tail[..self.ready_bytes - from_head])]
    }

    /// Removes bytes that the receiver has accepted.
    pub(crate) fn consume(&mut self, bytes: usize) {
        let bytes = bytes.min(self.ready_bytes);
        self.bytes.drain(..bytes);
        self.ready_bytes -= bytes;
        if self.bytes.is_empty() {
            self.bytes.shrink_to(IDLE_CAPACITY_BYTES);
            self.chunks.shrink_to(IDLE_CAPACITY_BYTES / size_of::<InFlightChunk>());
        }
    }

    /// Reschedules everything in flight, in order. `admit` maps a byte count to its new due time.
    pub(crate) fn reschedule(&mut self, mut admit: impl FnMut(usize) -> Instant) {
        for chunk in &mut self.chunks {
            chunk.due = admit(chunk.bytes);
        }
        if let Some((due, _)) = &mut self.end {
            *due = admit(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn ready(lane: &Lane) -> Vec<u8> {
        lane.ready().iter().flat_map(|slice| slice.to_vec()).collect()
    }

    #[test]
    fn bytes_arrive_when_due_and_leave_in_order() {
        let start = Instant::now();
        let mut lane = Lane::default();
        lane.push(start + MS, b"ab");
        lane.push(start + 2 * MS, b"cd");
        assert_eq!(lane.advance(start), 0);
        assert_eq!(lane.next_due(), Some(start + MS));
        assert_eq!(lane.advance(start + MS), 2);
        assert_eq!(ready(&lane), b"ab");
        lane.consume(1);
        assert_eq!(lane.advance(start + 2 * MS), 3);
        assert_eq!(ready(&lane), b"bcd");
        lane.consume(3);
        assert_eq!((lane.next_due(), lane.advance(start + 9 * MS)), (None, 0));
    }

    #[test]
    fn an_end_waits_for_the_bytes_before_it_and_closes_the_lane() {
        let start = Instant::now();
        let mut lane = Lane::default();
        lane.push(start, b"x");
        lane.finish(start + MS, StreamEnd::Fin);
        lane.finish(start, StreamEnd::Reset);
        assert_eq!(lane.free_bytes(1000), 0);
        lane.advance(start + MS);
        assert_eq!(lane.end_due(start + MS), None);
        lane.consume(1);
        assert_eq!(lane.end_due(start), None);
        assert_eq!(lane.next_due(), Some(start + MS));
        assert_eq!(lane.end_due(start + MS), Some(StreamEnd::Fin));
    }

    #[test]
    fn the_window_counts_chunk_overhead() {
        let start = Instant::now();
        let mut lane = Lane::default();
        for i in 0..10 {
            lane.push(start + MS * i, b"x");
        }
        assert_eq!(lane.free_bytes(1000), 1000 - 10 - 10 * size_of::<InFlightChunk>());
        assert_eq!(lane.free_bytes(10), 0);
        lane.push(start + MS * 9, &[0; 90]);
        assert_eq!(lane.free_bytes(1000), 1000 - 100 - 10 * size_of::<InFlightChunk>());
    }

    #[test]
    fn rescheduling_moves_bytes_in_flight_and_keeps_their_order() {
        let start = Instant::now();
        let mut lane = Lane::default();
        lane.push(start, b"old");
        lane.push(start + MS, b"on");
        lane.push(start + 2 * MS, b"the way");
        lane.finish(start + 3 * MS, StreamEnd::Reset);
        lane.advance(start);
        let mut asked = Vec::new();
        lane.reschedule(|bytes| {
            asked.push(bytes);
            start + 50 * MS
        });
        assert_eq!(asked, [2, 7, 0]);
        assert_eq!(lane.advance(start + 49 * MS), 3);
        assert_eq!(lane.advance(start + 50 * MS), 12);
        assert_eq!(ready(&lane), b"oldonthe way");
        lane.consume(12);
        assert_eq!(lane.end_due(start + 50 * MS), Some(StreamEnd::Reset));
    }

    #[test]
    fn an_emptied_lane_gives_its_memory_back() {
        let start = Instant::now();
        let mut lane = Lane::default();
        lane.push(start, &vec![0; 1 << 20]);
        lane.advance(start);
        lane.consume(1 << 20);
        assert!(lane.bytes.capacity() < 2 * IDLE_CAPACITY_BYTES);
    }
}
