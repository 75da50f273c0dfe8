//! A region that began empty refuses calls for data until it has its cluster's.
//!
//! Handshakes tell how much each peer has. They do not tell whether that peer is itself being filled, so this region
//! also probes the peers that have data. [`has_cluster_data`](tombolo_replication::state_transfer::has_cluster_data) decides.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tombolo_protocol::Probe;
use tombolo_storage::disk::Disk;
use tombolo_storage::{MarkerFile, with_causes};

use super::{RETRY, Replicas};
use crate::host;
use crate::peers::links::Link;

/// The header of a probe reply from a region that awaits its cluster's data.
pub(super) const EMPTY: &str = "empty";

impl Replicas {
    /// Returns true while this region must not serve data, because it began empty.
    ///
    /// Each call applies the rule anew, so no request waits for a task to notice the end.
    #[inline]
    pub(crate) fn awaits_data(&self) -> bool {
        if self.transfer.is_empty() && self.links.has_cluster_data(self.views.load().vector()) {
            self.transfer.record_cluster_data();
        }
        self.transfer.is_empty()
    }

    /// Probes the peers until this region has its cluster's data, and then removes the marker.
    pub(crate) async fn await_data(self: Arc<Self>, disk: Arc<dyn Disk>) {
        while self.awaits_data() {
            if !self.transfer.is_running() {
                let links = self.links.all();
                join_all(links.iter().map(|link| self.ask_if_served(link))).await;
            }
            sleep(RETRY).await;
        }
        tracing::info!("the region has a peer's data or has heard every member");
        let cleared = host::blocking(move || MarkerFile::EMPTY_START.clear(&*disk)).await;
        if let Ok(Err(error)) = cleared {
            tracing::warn!(
                error = with_causes(&error),
                "cannot record that the region has its data; after a restart it waits for a peer again"
            );
        }
    }

    async fn ask_if_served(&self, link: &Link) {
        let has_unproven_data = {
            let progress = link.progress();
            !progress.known.direct().is_empty() && !progress.at_meeting.is_served()
        };
        if !has_unproven_data || !self.is_usable(link.peer) {
            return;
        }
        let probe = Probe { item: None, suspect: None };
        let deadline = Instant::now() + Duration::from_millis(self.silence_ms_max);
        // The next round repeats a failed probe.
        if let Ok(answer) = self.probe(link.peer, &probe, deadline).await
            && !answer.awaits_data
        {
            link.progress().at_meeting.record_served(answer.reply.vector);
        }
    }
}
