//! Adds the regions' final state to a history after writes have stopped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;

use tombolo_simulation::history::{Asked, History, Outcome};

use super::{Caller, Cluster, How, Level, NAMES, Recorder, Tokens};

impl Cluster {
    /// Waits for convergence, then reads every item of the history and its open conflicts in each region.
    #[track_caller]
    pub(crate) fn rest(&self, recorder: &Arc<Recorder>) -> (Level, History) {
        let level = self.level();
        recorder.level();
        let history = recorder.history();
        let items: BTreeSet<_> =
            history.operations().map(|o| (o.table.as_str(), o.key.as_str())).collect();
        thread::scope(|scope| {
            for region in NAMES {
                let mut caller = Caller::new(self, usize::MAX, Tokens::None, recorder);
                let items = &items;
                scope.spawn(move || {
                    for item in items {
                        for asked in [Asked::Read, Asked::ReadLost] {
                            let told = caller.ask(region, *item, asked, How::default());
                            assert!(
                                matches!(told, Outcome::Done(_)),
                                "{region} {item:?}: {told:?}"
                            );
                        }
                    }
                });
            }
        });
        (level, recorder.history())
    }
}
