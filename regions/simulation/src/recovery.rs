//! These checks compare a restarted region's data with the changes that it had made durable.

use tombolo_protocol::{JournalFrame, Record, change_dot, decode_position};
use tombolo_storage::View;
use tombolo_storage::journal::{JournalReader, Position, ReadError};

use crate::around::Around;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

impl Around {
    /// Checks a recovery. An `excused` disk may have lost data. Read errors are also ignored if it
    /// `may_fail`, because the region will detect them itself.
    pub(crate) fn check_recovered(
        &mut self,
        region: RegionIndex,
        (journal, view): (&JournalReader, &View),
        (excused, may_fail): (bool, bool),
    ) {
        let result = self.truth.recovered(region, view.vector(), excused);
        self.check(result);
        if excused && let Some(first) = journal.segments().first() {
            // The state holds everything before the log, even changes that were counted as lost.
            let result = decode_position(&first.head)
                .map_err(|error| Invariant::I6.broken(format!("the log's beginning: {error}")))
                .and_then(|at| self.truth.adopted(region, &at.streams, view));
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
                let detail = format!("what is in the log cannot be read: {error}");
                return self.check(Err(Invariant::I6.broken(detail)));
            }
        }
        let learned = self.truth.promised(region);
        if **view.vector() != *learned {
            let detail = format!("{:?} are shown, {learned:?} are in the log", view.vector());
            self.check(Err(Invariant::I6.broken(detail)));
        }
    }

    /// Feeds the log to the oracle, starting at `from`.
    fn learn_log(
        &mut self,
        region: RegionIndex,
        journal: &JournalReader,
        view: &View,
        from: Position,
    ) -> Result<(), ReadError> {
        for frame in journal.frames(from) {
            let result = self.learn(region, &frame?.payload, view);
            self.check(result);
        }
        Ok(())
    }

    /// Records the changes that became durable before the region could report them.
    fn learn(&mut self, region: RegionIndex, payload: &[u8], view: &View) -> Result<(), Violation> {
        let unreadable = |error| Invariant::I5.broken(format!("a journal frame: {error}"));
        let frame = JournalFrame::decode(payload).map_err(unreadable)?;
        for record in frame.records() {
            match record.map_err(unreadable)? {
                Record::Change(bytes) => {
                    let dot = change_dot(bytes).map_err(unreadable)?;
                    if !self.truth.promised(region).contains(&dot) {
                        self.truth.recovered_change(region, bytes)?;
                    }
                }
                Record::Position(bytes) => {
                    let adopted = decode_position(bytes).map_err(unreadable)?;
                    self.truth.adopted(region, &adopted.streams, view)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
