//! A region starts its actors, then the tasks of its services, and then its own tasks. A stop ends them all.

use core::time::Duration;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tokio::sync::oneshot;
use tombolo_settings::Settings;

use crate::boot;
use crate::boot::actors::Actors;
use crate::boot::process::Process;
use crate::boot::storage::Storage;
use crate::cluster::homes::StrandedRule;
use crate::error::StartError;
use crate::host::node;
use crate::leader::{CommitListener, StopLeader};
use crate::pruner;
use crate::space_members;

/// A space's lease is released after this time, and the next holder replays the rest. The node's other spaces
/// can starve a flush.
const LEASED_FLUSH_TIME: Duration = Duration::from_secs(1);

impl Actors {
    /// Opens `storage`, checks the region's identity, and starts the actors. `listeners` miss no commit.
    ///
    /// Runs in an actix system, which must outlive the region. The caller goes on with [`Self::finish_start`].
    pub fn start(
        storage: Storage,
        process: Process,
        settings: Settings,
        listeners: Vec<Arc<dyn CommitListener>>,
        stranded_rule: StrandedRule,
    ) -> LocalBoxFuture<'static, Result<Self, StartError>> {
        // Without the box, the caller's crate would compile all of this again.
        Box::pin(boot::start(storage, process, settings, listeners, stranded_rule))
    }

    /// Spawns a service's task at low priority. The task may end, but the region fails if it panics.
    pub fn spawn_background<F: Future + 'static>(&self, make: impl FnOnce() -> F + Send + 'static) {
        self.threads.background.run(make);
    }

    /// Works like [`Self::spawn_background`] at normal priority, for a task that writers wait for.
    pub fn spawn_foreground<F: Future + 'static>(&self, make: impl FnOnce() -> F + Send + 'static) {
        self.threads.forwarding.run(make);
    }

    /// Starts the pruner and the tasks of spaces, and finds how far back the feed reaches.
    pub async fn finish_start(self: &Arc<Self>) {
        pruner::start(self);
        let deciders = Arc::clone(&self.deciders);
        self.threads.forwarding.run(move || deciders.run());
        self.start_space_list();
        space_members::start(self);
        self.feed().date().await;
    }

    /// Commits and materializes everything, then stops the region's threads.
    pub async fn stop(&self) {
        self.maintenance().stop_waiting_for_space();
        self.backups.stop().await;
        let (done, stopped) = oneshot::channel();
        // If the leader or the lease has already ended, all acknowledged writes are in the journal.
        if !self.health().lease().is_some_and(|lease| lease.has_ended())
            && self.leader.send(StopLeader { done }).await.is_ok()
        {
            if self.health().lease().is_some() && self.settings.space.is_some() {
                tokio::time::timeout(LEASED_FLUSH_TIME, stopped).await.ok();
            } else {
                stopped.await.ok();
            }
        }
        self.threads.stop();
        if let Some(lease) = self.health().lease() {
            node::release(Arc::clone(lease)).await;
        }
    }
}
