//! This file records an unfinished state transfer, so that a restarted region does not serve items whose
//! causes it lacks.
//!
//! It holds one line, `taking eu-west` or `adopted eu-west`, followed by the target position, encoded as in a
//! journal segment head.

use tombolo_causality::RegionId;
use tombolo_protocol::{RegionPosition, decode_position, encode_position};
use tombolo_replication::state_transfer::{CausalBound, TransferGoal};

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "catching_up";

/// The stored word for each phase: before and after all parts have arrived.
const PHASES: [(bool, &str); 2] = [(false, "taking"), (true, "adopted")];

/// An unfinished state transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingTransfer {
    /// The donor.
    pub from: RegionId,
    /// The position that the region must reach before it serves again.
    pub goal: TransferGoal,
}

impl PendingTransfer {
    /// Returns a transfer that has yet to receive its first part from `from`.
    pub fn new(from: RegionId) -> Self {
        Self { from, goal: TransferGoal::default() }
    }

    /// Returns the transfer for a region that needs a full state, even if the `current` one was only waiting
    /// for the log. Returns `None` if it is already receiving a full state.
    pub fn require_full_state(current: Option<&Self>, from: RegionId) -> Option<Self> {
        let Some(current) = current else { return Some(Self::new(from)) };
        let goal = TransferGoal { is_adopted: false, ..current.goal.clone() };
        current.goal.is_adopted.then_some(Self { from, goal })
    }

    /// Returns true until all states have arrived. Before that, the log could resurrect collected removals.
    pub fn awaits_states(&self) -> bool {
        !self.goal.is_adopted
    }

    /// Reads the record, or returns `None` if no transfer is in progress.
    pub fn read(disk: &dyn Disk) -> Result<Option<Self>, StorageError> {
        let Some(bytes) = small_file::read(disk, FILE).map_err(StorageError::Disk)? else {
            return Ok(None);
        };
        let malformed = |detail: &str| StorageError::Mismatched {
            detail: format!("invalid state transfer progress file: {detail}"),
        };
        let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
        let line = parts.next().and_then(|line| core::str::from_utf8(line).ok());
        let (word, from) = line.and_then(|line| line.split_once(' ')).unwrap_or_default();
        let is_adopted = PHASES.iter().find(|(_, adopted)| *adopted == word);
        let (is_adopted, _) =
            is_adopted.ok_or_else(|| malformed("missing or unknown first line"))?;
        let from = RegionId::new(from).map_err(|error| malformed(&error.to_string()))?;
        let position = decode_position(parts.next().unwrap_or_default());
        let RegionPosition { streams, stamp_floor } =
            position.map_err(|error| malformed(&error.to_string()))?;
        let goal =
            TransferGoal { seen: CausalBound { streams, stamp_floor }, is_adopted: *is_adopted };
        Ok(Some(Self { from, goal }))
    }

    /// Writes the record; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        let Self {
            from,
            goal: TransferGoal { seen: CausalBound { streams, stamp_floor }, is_adopted },
        } = self;
        let position = RegionPosition { streams: streams.clone(), stamp_floor: *stamp_floor };
        let (_, word) = PHASES[usize::from(*is_adopted)];
        let bytes = [format!("{word} {from}\n").into_bytes(), encode_position(&position)?].concat();
        small_file::replace(disk, FILE, &bytes).map_err(StorageError::Disk)
    }

    /// Removes the record, so that the region may serve again; durable at return.
    pub fn remove(disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::remove(disk, FILE).map_err(StorageError::Disk)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{HybridTimestamp, Incarnation, ReplicaId};
    use tombolo_protocol::limits::STREAMS_MAX;
    use tombolo_replication::{RunningHash, StreamPosition, Streams};

    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn the_record_round_trips_until_removed() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        assert_eq!(PendingTransfer::read(&disk).unwrap(), None);
        PendingTransfer::remove(&disk).unwrap();
        let from = RegionId::new(&"x".repeat(RegionId::BYTES_MAX)).unwrap();
        let stream = |nth: usize| {
            let at = StreamPosition { seq: u64::MAX, hash: RunningHash([b'\n'; 16]) };
            (ReplicaId::new(from, Incarnation(u64::MAX - nth as u64)), at)
        };
        for (is_adopted, streams) in [(false, 0), (true, 2), (true, STREAMS_MAX)] {
            let streams: Streams = (0..streams).map(stream).collect();
            let seen = CausalBound { streams, stamp_floor: HybridTimestamp::new(5, 6) };
            let current = PendingTransfer { from, goal: TransferGoal { seen, is_adopted } };
            current.write(&disk).unwrap();
            assert_eq!(PendingTransfer::read(&disk).unwrap(), Some(current));
        }
        PendingTransfer::remove(&disk).unwrap();
        assert_eq!(PendingTransfer::read(&disk).unwrap(), None);
    }

    /// An old copy may date from the log phase of a transfer. If peers have collected tombstones since, the
    /// log alone would resurrect deleted items, and no peer would accept the region's writes.
    #[test]
    fn an_adopted_transfer_restarts_for_a_full_state() {
        let [a, b] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let transfer = |from, is_adopted, millis| {
            let stamp_floor = HybridTimestamp::new(millis, 0);
            let seen = CausalBound { stamp_floor, ..CausalBound::default() };
            PendingTransfer { from, goal: TransferGoal { seen, is_adopted } }
        };
        assert_eq!(PendingTransfer::require_full_state(None, b), Some(transfer(b, false, 0)));
        let adopted = transfer(a, true, 5);
        assert_eq!(
            PendingTransfer::require_full_state(Some(&adopted), b),
            Some(transfer(b, false, 5))
        );
        assert_eq!(PendingTransfer::require_full_state(Some(&transfer(a, false, 5)), b), None);
    }

    #[test]
    fn a_malformed_file_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        for text in ["", "\u{0}", "taking a", "taking \n\u{1}", "resting a\n\u{1}\u{0}\u{0}"] {
            small_file::replace(&disk, FILE, text.as_bytes()).unwrap();
            assert!(PendingTransfer::read(&disk).is_err(), "{text}");
        }
    }
}
