//! These checks compare a restarted region's data with the changes that it had made durable.

use tombolo_protocol::{JournalFrame, JournalRecord, change_dot, decode_position};
use tombolo_storage::View;
use tombolo_storage::journal::{JournalPosition, JournalReader, ReadError};

use crate::env::WorldEnv;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

impl WorldEnv {
    /// Checks a recovery. An `excused` disk may have lost data. Read errors are also ignored if it
    /// `may_fail`, because the region will detect them itself.
    pub(crate) fn check_recovered(
        &mut self,
        region: RegionIndex,
        (journal, view): (&JournalReader, &View),
        (excused, may_fail): (bool, bool),
    ) {
        let result = self.oracle.recovered(region, view.vector(), excused);
        self.check(result);
        if excused && let Some(first) = journal.segments().first() {
            // The state holds everything before the log, even changes that were counted as lost.
            let result = decode_position(&first.head)
                .map_err(|error| {
                    Invariant::I6.violated(format!("cannot decode the log's first header: {error}"))
                })
                .and_then(|at| self.oracle.adopted(region, &at.streams, view));
            self.check(result);
        }
        let mut result = self.learn_log(region, journal, view, journal.first());
        if result.is_err() && (may_fail || excused) {
            // A lying disk may have damaged older segments. Read the rest.
            let segments = journal.segments();
            result = segments.iter().skip(1).fold(result, |read, segment| {
                read.or_else(|_| self.learn_log(region, journal, view, segment.start))
            });
        }
        match result {
            Ok(()) => {}
            Err(_) if may_fail || excused => return,
            Err(error) => {
                let detail = format!("cannot read the log: {error}");
                return self.check(Err(Invariant::I6.violated(detail)));
            }
        }
        let learned = self.oracle.promised(region);
        if **view.vector() != *learned {
            let detail =
                format!("the region shows {:?}, but its log has {learned:?}", view.vector());
            self.check(Err(Invariant::I6.violated(detail)));
        }
    }

    /// Feeds the log to the oracle, starting at `from`.
    fn learn_log(
        &mut self,
        region: RegionIndex,
        journal: &JournalReader,
        view: &View,
        from: JournalPosition,
    ) -> Result<(), ReadError> {
        for frame in journal.frames(from) {
            let result = self.learn(region, &frame?.payload, view);
            self.check(result);
        }
        Ok(())
    }

    /// Records the changes that became durable before the region could report them.
    fn learn(&mut self, region: RegionIndex, payload: &[u8], view: &View) -> Result<(), Violation> {
        let unreadable =
            |error| Invariant::I5.violated(format!("cannot decode a journal frame: {error}"));
        let frame = JournalFrame::decode(payload).map_err(unreadable)?;
        for record in frame.records() {
            match record.map_err(unreadable)? {
                JournalRecord::Change(bytes) => {
                    let dot = change_dot(bytes).map_err(unreadable)?;
                    if !self.oracle.promised(region).contains(&dot) {
                        self.oracle.recovered_change(region, bytes)?;
                    }
                }
                JournalRecord::Position(bytes) => {
                    let adopted = decode_position(bytes).map_err(unreadable)?;
                    self.oracle.adopted(region, &adopted.streams, view)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
