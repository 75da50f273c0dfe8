//! A pass visits all keys, when events cannot tell which have changed: at the start, after a lost connection, or
//! after a flush. It goes a page at a time, so that dirty keys are copied in between.

use std::collections::VecDeque;

use tombolo_resp::Bytes;

use crate::commands::import::DATABASES;
use crate::commands::import::route::{DatabasePair, ServerPair};
use crate::commands::import::scan::{KeyScan, missing_from};
use crate::commands::import::watcher::Repair;
use crate::failure::CliError;

enum ScannedSide {
    Source,
    Target,
}

pub(super) struct KeyPass {
    scans: VecDeque<(DatabasePair, ScannedSide, KeyScan)>,
    /// False if it only deletes.
    pub(super) copies_all: bool,
}

impl KeyPass {
    pub(super) fn copying(pairs: &[DatabasePair]) -> Self {
        let scans = pairs.iter().map(|pair| (*pair, ScannedSide::Source, KeyScan::new(pair.from)));
        Self { scans: scans.collect(), copies_all: true }
    }

    /// The deletions come first, because they make room.
    pub(super) fn repairing(pairs: &[DatabasePair], repair: Repair) -> Self {
        let mut pass = match repair {
            Repair::Delete => Self { scans: VecDeque::new(), copies_all: false },
            Repair::DeleteAndCopy => Self::copying(pairs),
        };
        for pair in pairs.iter().filter(|pair| pair.to < DATABASES) {
            pass.scans.push_front((*pair, ScannedSide::Target, KeyScan::new(pair.to)));
        }
        pass
    }

    /// Returns the next keys that may differ, or `None` at the end.
    pub(super) fn next_page(
        &mut self,
        servers: &mut ServerPair,
    ) -> Result<Option<(DatabasePair, Vec<Bytes>)>, CliError> {
        while let Some((pair, side, scan)) = self.scans.front_mut() {
            let page = match side {
                ScannedSide::Source => scan.next_page(&mut servers.source.connection)?,
                ScannedSide::Target => (scan.next_page(&mut servers.target.connection)?)
                    .map(|names| missing_from(&mut servers.source.connection, pair.from, names))
                    .transpose()?,
            };
            if let Some(names) = page {
                return Ok(Some((*pair, names)));
            }
            self.scans.pop_front();
        }
        Ok(None)
    }
}
