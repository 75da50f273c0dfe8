//! The summary is the ledger's only row that stays in memory.

use tombolo_replication::idempotency::LedgerUse;

use crate::StorageError;
use crate::journal::JournalPosition;

pub(crate) const SUMMARY_KEY: &[u8] = b"s";

const VERSION: u8 = 1;

/// The state of the ledger as of one commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The ledger's clock: the time for which the region has run. No wall clock can move it.
    pub(crate) clock_ms: u64,
    /// The amount of the records that the deadlines list.
    pub(crate) used: LedgerUse,
    /// The earliest deadline of a record. It has no meaning if there are no records.
    pub(crate) first_deadline_s: u32,
    /// The number of rows of deadlines that were ever written.
    pub(super) deadline_rows: u64,
    /// The checkpoint's position when the ledger last had all records. Release 0.3.0 moves it, and indexes nothing.
    pub(super) complete_at: Option<JournalPosition>,
}

impl Summary {
    /// The position of a ledger that is being built. No journal reaches it.
    pub(super) const INCOMPLETE: JournalPosition = JournalPosition { segment: u64::MAX, offset: 0 };

    /// Returns the clock in the unit of deadlines.
    pub(super) fn clock_s(&self) -> u32 {
        u32::try_from(self.clock_ms / 1_000).unwrap_or(u32::MAX)
    }

    /// Returns true if records have expired and wait for their removal.
    pub(crate) fn has_expired(&self) -> bool {
        self.used.records > 0 && self.first_deadline_s <= self.clock_s()
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let JournalPosition { segment, offset } =
            self.complete_at.unwrap_or(JournalPosition { segment: 0, offset: 0 });
        let numbers =
            [self.clock_ms, self.first_deadline_s.into(), self.deadline_rows, segment, offset];
        let mut row = vec![VERSION];
        row.extend(encode_use(self.used));
        row.extend(numbers.into_iter().flat_map(u64::to_be_bytes));
        row
    }

    pub(super) fn decode(row: &[u8]) -> Result<Self, StorageError> {
        let (used, numbers) = split_use(row.strip_prefix(&[VERSION]).unwrap_or_default())?;
        let (&[clock_ms, first_deadline_s, deadline_rows, segment, offset], []) =
            numbers.as_chunks()
        else {
            return Err(StorageError::StateDamaged);
        };
        let [segment, offset] = [segment, offset].map(u64::from_be_bytes);
        Ok(Self {
            clock_ms: u64::from_be_bytes(clock_ms),
            used,
            first_deadline_s: u32::try_from(u64::from_be_bytes(first_deadline_s))
                .unwrap_or(u32::MAX),
            deadline_rows: u64::from_be_bytes(deadline_rows),
            complete_at: (segment > 0).then_some(JournalPosition { segment, offset }),
        })
    }
}

pub(super) fn encode_use(used: LedgerUse) -> impl Iterator<Item = u8> {
    let numbers = [used.records, used.bytes, used.large_bytes];
    numbers.into_iter().flat_map(|number| (number as u64).to_be_bytes())
}

/// The inverse of [`encode_use`]. Also returns the bytes that follow.
pub(super) fn split_use(bytes: &[u8]) -> Result<(LedgerUse, &[u8]), StorageError> {
    let [records, size, large_bytes, ..] = *bytes.as_chunks().0 else {
        return Err(StorageError::StateDamaged);
    };
    let number = |bytes| usize::try_from(u64::from_be_bytes(bytes)).unwrap_or(usize::MAX);
    let used = LedgerUse {
        records: number(records),
        bytes: number(size),
        large_bytes: number(large_bytes),
    };
    Ok((used, &bytes[3 * size_of::<u64>()..]))
}
