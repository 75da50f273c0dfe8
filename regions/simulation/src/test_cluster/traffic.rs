//! The traffic counts the network's frames by their kind.

use crate::versions::KIND;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) frames: u64,
    pub(crate) bytes: u64,
    /// The size of the shortest frame.
    pub(crate) least_bytes: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) all: Count,
    pub(crate) batches: Count,
    pub(crate) heartbeats: Count,
    pub(crate) acknowledgements: Count,
}

impl Count {
    pub(crate) fn bytes_each(self) -> u64 {
        self.bytes / self.frames
    }
}

impl Traffic {
    pub(crate) fn record(&mut self, frame: &[u8]) {
        // FORMAT.md lists the kinds.
        let of_kind = match frame.get(KIND) {
            Some(4 | 61) => Some(&mut self.batches),
            Some(6) => Some(&mut self.heartbeats),
            Some(7) => Some(&mut self.acknowledgements),
            _ => None,
        };
        for count in of_kind.into_iter().chain([&mut self.all]) {
            count.frames += 1;
            let bytes = frame.len() as u64;
            count.bytes += bytes;
            count.least_bytes = Some(count.least_bytes.map_or(bytes, |least| least.min(bytes)));
        }
    }
}
