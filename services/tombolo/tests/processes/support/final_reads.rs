//! Adds the regions' final state to a history after writes have stopped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;

use tombolo_simulation::history::{ClientHistory, RecordedOutcome, RecordedRequest};

use super::{
    CallOptions, DataSummary, LocalCluster, NAMES, Recorder, RecordingClient, SessionTokens,
};

impl LocalCluster {
    /// Waits for convergence, then reads every item of the history and its open conflicts in each region.
    #[track_caller]
    pub(crate) fn final_reads(&self, recorder: &Arc<Recorder>) -> (DataSummary, ClientHistory) {
        let summary = self.converge();
        recorder.record_convergence();
        let history = recorder.history();
        let items: BTreeSet<_> =
            history.operations().map(|o| (o.table.as_str(), o.key.as_str())).collect();
        thread::scope(|scope| {
            for region in NAMES {
                let mut caller =
                    RecordingClient::new(self, usize::MAX, SessionTokens::None, recorder);
                let items = &items;
                scope.spawn(move || {
                    for item in items {
                        for asked in [RecordedRequest::Read, RecordedRequest::ReadLost] {
                            let outcome = caller.send(region, *item, asked, CallOptions::default());
                            assert!(
                                matches!(outcome, RecordedOutcome::Done(_)),
                                "{region} {item:?}: {outcome:?}"
                            );
                        }
                    }
                });
            }
        });
        (summary, recorder.history())
    }
}
