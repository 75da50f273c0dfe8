//! A journal search finds the writes that a failover has stranded, or would strand.

use tombolo_causality::Dot;
use tombolo_datatypes::{DeltaBody, JsonText, RegisterDelta};
use tombolo_protocol::decode_change;
use tombolo_replication::{Body, Key, ReignEnd, TableId};
use tombolo_storage::{LogRead, LogReader, StorageError};

/// The most writes that one report lists.
const STRANDED_WRITES_MAX: usize = 10_000;
/// The most journal bytes that one report reads.
const STRANDED_SEARCH_BYTES_MAX: usize = 64 << 20;
const RUN_BYTES: usize = 1 << 20;

/// A write that its home made and the next home did not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StrandedWrite {
    /// The item's key.
    pub key: Key,
    /// The change.
    pub change: Dot,
    /// Its time, in ms since 1970.
    pub written_at_ms: u64,
    /// The value, if the write put one into a register.
    pub value: Option<JsonText>,
}

/// Lists the writes to `table` after each of `ends`, latest reign first. The flag is true if the list has
/// every such write applied here.
pub(super) fn search(
    mut log: LogReader,
    table: TableId,
    ends: &[ReignEnd],
) -> Result<(Vec<StrandedWrite>, bool), StorageError> {
    let (mut writes, mut read_bytes) = (Vec::new(), 0);
    'reigns: for end in ends.iter().rev() {
        let mut after = end.accepted;
        loop {
            let run = match log.read(end.replica, after, u64::MAX, RUN_BYTES)? {
                LogRead::ChangeRun(run) if read_bytes < STRANDED_SEARCH_BYTES_MAX => run,
                LogRead::Nothing => continue 'reigns,
                LogRead::ChangeRun(_) | LogRead::Released => return Ok((writes, false)),
            };
            (after, read_bytes) = (run.last, read_bytes + run.bytes);
            for bytes in run.changes {
                let change = decode_change(&bytes)
                    .map_err(|source| StorageError::Decode { what: "change", source })?;
                if end.fenced_by.is_some_and(|fence| change.deps.contains(&fence)) {
                    continue 'reigns;
                }
                let Body::Items(items) = change.body else { continue };
                for item in items.into_iter().filter(|item| item.table == table) {
                    if writes.len() == STRANDED_WRITES_MAX {
                        return Ok((writes, false));
                    }
                    let value = match item.delta.body {
                        DeltaBody::Register(RegisterDelta(Some(write))) => write.value,
                        _ => None,
                    };
                    writes.push(StrandedWrite {
                        key: item.key,
                        change: change.dot,
                        written_at_ms: change.stamp.millis(),
                        value,
                    });
                }
            }
        }
    }
    Ok((writes, true))
}
