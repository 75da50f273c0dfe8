//! Wires the parts that quorum and leader-follower tables need.

use std::sync::Arc;

use tombolo_storage::journal::JournalReader;

use super::Wiring;
use crate::clock::{monotonic_ms, ms};
use crate::forwarding::Answers;
use crate::homes::Homes;
use crate::host::Thread;
use crate::listener::Open;
use crate::replicas::Replicas;

impl Wiring<'_> {
    /// Starts answering probes, and starts the task that watches the homes.
    pub(crate) fn homes(
        &self,
        open: &Open,
        answers: &Answers,
        journal: &JournalReader,
        thread: &Thread,
        has_amnesia: bool,
    ) -> (Arc<Replicas>, Arc<Homes>) {
        let replicas = Arc::new(Replicas {
            own: self.replica,
            links: Arc::clone(self.links),
            roster: Arc::clone(self.roster),
            views: Arc::clone(self.views),
            state: Arc::clone(self.state),
            published: open.published.clone(),
            amnesia: has_amnesia.into(),
            started_ms: monotonic_ms(),
            silence_ms_max: ms(self.settings.replication.silence_max),
        });
        answers.probes_by(Arc::<Replicas>::downgrade(&replicas));
        let homes =
            Arc::new(Homes::new(Arc::clone(&replicas), open.tables.clone(), journal.clone()));
        let watched = Arc::clone(&homes);
        thread.run(move || watched.watch());
        (replicas, homes)
    }
}
