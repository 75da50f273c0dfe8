//! h2 gathers a head from many frames, and shows nothing of it before the last.
//!
//! So this module follows the frames' lengths, and lets a long head wait for its memory. It refuses no frame.

use core::task::{Context, Poll};
use std::io;
use std::rc::Rc;

use crate::server::connection_memory::ConnectionMemory;

// See RFC 9113, sections 3.4, 4.1, 6.2 and 6.10.
const PREFACE_BYTES: usize = 24;
const FRAME_HEADER_BYTES: usize = 9;
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;

/// The position in a client's frames.
pub(in crate::server) struct ArrivingHeads {
    memory: Rc<ConnectionMemory>,
    /// The number of bytes before the next frame.
    payload_left: usize,
    /// The part of that frame's header that has arrived.
    header: Vec<u8>,
    /// The declared length of the latest head's frames.
    head_bytes: usize,
}

impl ArrivingHeads {
    pub(super) fn new(memory: Rc<ConnectionMemory>) -> Self {
        Self { memory, payload_left: PREFACE_BYTES, header: Vec::new(), head_bytes: 0 }
    }

    /// Waits until more may be read.
    pub(in crate::server) fn poll_room(&self, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.memory.poll_head(task, self.head_bytes).map_err(io::Error::other)
    }

    /// Moves past `bytes`.
    pub(in crate::server) fn advance(&mut self, mut bytes: &[u8]) {
        while bytes.len() > self.payload_left {
            bytes = &bytes[self.payload_left..];
            self.payload_left = 0;
            let count = bytes.len().min(FRAME_HEADER_BYTES - self.header.len());
            self.header.extend_from_slice(&bytes[..count]);
            bytes = &bytes[count..];
            if let [high, middle, low, kind, _, _, _, _, _] = self.header[..] {
                self.header.clear();
                self.payload_left = u32::from_be_bytes([0, high, middle, low]) as usize;
                match kind {
                    HEADERS => self.head_bytes = self.payload_left,
                    CONTINUATION => self.head_bytes += self.payload_left,
                    _ => {}
                }
            }
        }
        self.payload_left -= bytes.len();
    }
}

#[cfg(test)]
mod tests {
    use tombolo_region::memory::MemoryBudget;

    use super::*;

    #[test]
    fn the_latest_head_has_the_same_length_however_its_frames_arrive() {
        let mut sent = vec![HEADERS; PREFACE_BYTES];
        for (kind, length) in [(HEADERS, 7), (0, 0), (HEADERS, 20), (CONTINUATION, 3), (0, 11)] {
            sent.extend([0, 0, length, kind, 0, 0, 0, 0, 1]);
            sent.extend(vec![HEADERS; length.into()]);
        }
        for size in 1..=sent.len() {
            let mut heads = ArrivingHeads::new(ConnectionMemory::new(MemoryBudget::unlimited));
            sent.chunks(size).for_each(|part| heads.advance(part));
            assert_eq!(heads.head_bytes, 23, "in parts of {size}");
        }
    }
}
