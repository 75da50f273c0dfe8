//! `XREADGROUP`, `XACK` and `XCLAIM` change a stream without an event. So the streams that have groups are polled.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tombolo_resp::Bytes;

use super::SourceKey;
use crate::commands::import::connection::{RespConnection, error_kind};
use crate::commands::import::miss::Miss;
use crate::commands::import::stream_reads::{PendingEntries, digest_of_groups};
use crate::failure::CliError;

/// The pause between two polls of all streams.
const GROUP_POLL_PAUSE: Duration = Duration::from_millis(500);
/// After this time, the other streams wait for the next round.
const TURN: Duration = Duration::from_millis(20);

pub(super) struct GroupPoll {
    /// The digest of each stream's groups before its latest copy.
    digests: BTreeMap<SourceKey, u64>,
    /// The streams that the present poll has yet to read.
    waiting: Vec<SourceKey>,
    ended_at: Instant,
}

impl GroupPoll {
    pub(super) fn new() -> Self {
        Self { digests: BTreeMap::new(), waiting: Vec::new(), ended_at: Instant::now() }
    }

    pub(super) fn watch(
        &mut self,
        source: &mut RespConnection,
        name: &Bytes,
    ) -> Result<(), CliError> {
        let key = (source.database, name.clone());
        match digest(source, &key)? {
            Some(digest) => self.digests.insert(key, digest),
            None => self.digests.remove(&key),
        };
        Ok(())
    }

    /// Returns streams whose groups have changed. Each is watched again when it is copied.
    pub(super) fn poll(&mut self, source: &mut RespConnection) -> Result<Vec<SourceKey>, CliError> {
        if self.waiting.is_empty() && self.ended_at.elapsed() >= GROUP_POLL_PAUSE {
            self.waiting = self.digests.keys().cloned().collect();
        }
        let began = Instant::now();
        let mut changed = Vec::new();
        while began.elapsed() < TURN
            && let Some(key) = self.waiting.pop()
        {
            if digest(source, &key)? != self.digests.get(&key).copied() {
                self.digests.remove(&key);
                changed.push(key);
            }
            self.ended_at = Instant::now();
        }
        Ok(changed)
    }
}

/// Returns `None` unless the key is a stream with groups.
fn digest(
    source: &mut RespConnection,
    (database, name): &SourceKey,
) -> Result<Option<u64>, CliError> {
    source.enter(*database)?;
    match digest_of_groups(source, name, PendingEntries::All) {
        Ok(digest) => Ok(digest),
        Err(Miss::Stopped(failure)) => Err(failure),
        Err(Miss::Unreadable(error))
            if !matches!(error_kind(&error), "ERR" | "WRONGTYPE" | "NOGROUP") =>
        {
            Err(source.refused("a read", &error))
        }
        Err(Miss::Gone | Miss::Unreadable(_) | Miss::Refused(_)) => Ok(None),
    }
}
