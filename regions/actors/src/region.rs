//! The API and the binary control a running region through this handle.

mod access;
mod agreement;
mod definitions;
mod escrow;
mod expiry;
mod feed;
mod follower;
mod functions;
mod links;
mod members;
mod memory;
mod nodes;
mod peer_relay;
mod procedures;
mod pruner;
mod redis_cache;
mod space_list;
mod space_members;
mod staleness;
mod start;
mod sweep;
mod texts;
mod token_copy;
mod transfers;
mod waits;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix::{Handler, Message};
use tokio::sync::oneshot;
use tombolo_causality::{RegionId, ReplicaId};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::leader::{BatchEntries, SlicedBatch, TableCommand, WriteCommand};
use tombolo_replication::{ItemKey, Key, TableId};
use tombolo_settings::Settings;
use tombolo_storage::backup::LastBackups;
use tombolo_storage::journal::JournalReader;
use tombolo_storage::{Exhausted, Lease, Prefetched, View};

use crate::boot::process::Process;
use crate::boot::region_parts::RegionParts;
use crate::cluster::catalog_order::ConfirmationScope;
use crate::cluster::homes::Homes;
use crate::cluster::tables::TableAnswer;
use crate::error::{SubmitError, TableError};
use crate::host::{clock, node};
use crate::leader::{
    AnsweredSlice, LeaderActor, Recall, ReservedMemory, StopLeader, Submit, SubmitSlice,
    WriteAnswer,
};
use crate::peers::pubsub::PubSub;
use crate::recovery::backups::{CompletedBackup, RecordedBy, RegionBackupError};
use crate::status::health::Impairment;
use crate::status::metrics::RegionMetrics;
use crate::status::observer::Observer;

pub use self::escrow::{Deficit, Deficits};
pub use self::feed::ConsumerPermit;
pub use self::links::{PauseError, ResyncError};
pub use self::members::MembershipReport;
pub use self::nodes::{NodeMetrics, Nodes};
pub use self::redis_cache::{CacheRoom, RedisTableSize};
pub use self::waits::{Routed, WaitPermit};

/// A space's lease is released after this time, and the next holder replays the rest. The node's other spaces
/// can starve a flush.
const LEASED_FLUSH_TIME: Duration = Duration::from_secs(1);

/// A running region. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Region(pub(crate) Arc<RegionParts>);

impl Region {
    /// The lease, if the region's storage is a database.
    pub fn lease(&self) -> Option<&Arc<Lease>> {
        self.0.replicas.health.lease.as_ref()
    }

    /// The region's name.
    pub fn name(&self) -> RegionId {
        self.0.settings.region.name
    }

    /// The replica that authors this region's writes.
    pub fn replica(&self) -> ReplicaId {
        self.0.identity.replica
    }

    /// The parts that it shares with the other spaces of its process.
    pub fn process(&self) -> &Process {
        &self.0.process
    }

    /// The region's settings.
    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// The start time, in ms since 1970.
    pub fn started_at_ms(&self) -> u64 {
        self.0.started_at_ms
    }

    /// The wall clock, in ms since 1970.
    pub fn now_ms(&self) -> u64 {
        clock::wall_ms()
    }

    /// The clock that stamps changes, in ms since 1970. It follows other regions up to
    /// `leader.clock_skew_ms_max` ahead of the wall clock.
    pub fn hybrid_clock_ms(&self) -> u64 {
        let now_ms = self.now_ms();
        let latest_ms = self.view().stamp_floor().millis();
        let ahead_ms_max = clock::ms(self.settings().leader.clock_skew_max);
        latest_ms.clamp(now_ms, now_ms.saturating_add(ahead_ms_max))
    }

    /// The address on which other regions connect.
    pub fn replication_address(&self) -> SocketAddr {
        self.0.replication_address
    }

    /// Returns the current immutable view.
    pub fn view(&self) -> Arc<View> {
        self.0.views.load_full()
    }

    /// Returns true if the region accepts commands.
    pub fn is_ready(&self) -> bool {
        let lacks_tokens = self.settings().security.tokens && !self.has_current_tokens();
        self.0.leader.connected()
            && !self.0.supervisor.has_failed()
            && !self.is_catching_up()
            && !self.0.replicas.is_about_to_count()
            && self.is_member()
            && !lacks_tokens
            && self.impairment().is_none()
    }

    /// Returns the reason why the region's disk or its stop keeps it from being a home, if any.
    pub fn impairment(&self) -> Option<Impairment> {
        self.0.replicas.health.impairment()
    }

    /// Returns true during a state transfer. Views must not be served to clients then.
    pub fn is_catching_up(&self) -> bool {
        self.0.transfer.is_running()
    }

    /// Returns true if the region refuses writes because its disk is full.
    pub fn is_storage_full(&self) -> bool {
        self.0.disk_space.exhausted() == Some(Exhausted::Space)
    }

    /// Waits until the disk fails or an essential task ends, also by a stop, and returns the name of the part.
    /// The process must then exit, and recovers at its next start.
    pub async fn failed(&self) -> &'static str {
        self.0.supervisor.failed().await
    }

    /// The region's metrics.
    pub fn metrics(&self) -> &RegionMetrics {
        &self.0.metrics
    }

    /// A reader of the retained journal.
    pub fn journal(&self) -> &JournalReader {
        &self.0.journal
    }

    /// The disk space of the retained journal segments, in bytes.
    pub fn journal_kept_bytes(&self) -> u64 {
        self.0.journal.retained_bytes()
    }

    /// Submits a command to the leader at once. A smaller one may pass it. The future resolves once the write is durable here.
    pub fn submit(
        &self,
        command: WriteCommand,
    ) -> impl Future<Output = Result<WriteAnswer, SubmitError>> + use<> {
        self.submit_with(command, ReservedMemory::default())
    }

    pub(crate) fn submit_with(
        &self,
        command: WriteCommand,
        memory: ReservedMemory,
    ) -> impl Future<Output = Result<WriteAnswer, SubmitError>> + use<> {
        let command = WriteCommand { clock_ms: self.clock_ms(), ..command };
        let items = command.items.iter().map(|entry| &entry.item);
        let prefetched = self.prefetch(items, command.request.into_iter());
        let enqueued = self.enqueue(|enqueued, reply| Submit {
            command,
            prefetched,
            enqueued,
            reply,
            memory,
            prepared: None,
        });
        async move { enqueued?.await.unwrap_or(Err(SubmitError::Unknown)) }
    }

    /// Submits the next slice of a batch. Returns once that is durable here.
    pub(crate) async fn submit_slice(
        &self,
        mut batch: SlicedBatch,
        memory: ReservedMemory,
    ) -> Result<AnsweredSlice, SubmitError> {
        let clock_ms = self.clock_ms();
        for entries in &mut batch.tables {
            entries.set_clock(clock_ms);
        }
        let requests = batch.tables.iter().filter_map(BatchEntries::next_identity);
        let prefetched = self.prefetch(batch.next_items(), requests);
        let enqueued = self.enqueue(|enqueued, reply| SubmitSlice {
            batch,
            prefetched,
            enqueued,
            reply,
            memory,
            prepared: None,
        });
        enqueued?.await.unwrap_or(Err(SubmitError::Unknown))
    }

    /// Reads the rows of `items` and the records of `requests` ahead.
    fn prefetch<'a>(
        &self,
        items: impl Iterator<Item = &'a ItemKey>,
        requests: impl Iterator<Item = RequestIdentity>,
    ) -> Prefetched {
        if self.may_prefetch() {
            self.0.views.load().prefetch_requests(requests.flat_map(|request| request.keys()));
        }
        self.prefetch_items(&mut items.map(|item| (&item.table, &item.key)))
    }

    /// Reads the stored rows of `items` on this thread, if that spares the leader's.
    pub fn prefetch_items<'a>(
        &self,
        items: &mut dyn Iterator<Item = (&'a TableId, &'a Key)>,
    ) -> Prefetched {
        if self.may_prefetch() {
            self.0.views.load().prefetch(items)
        } else {
            Prefetched::default()
        }
    }

    /// Returns false if a read might wait for space, or for the database.
    fn may_prefetch(&self) -> bool {
        !self.0.disk_space.is_short() && self.lease().is_none()
    }

    fn enqueue<T, M: Message<Result = ()> + Send + 'static>(
        &self,
        message: impl FnOnce(Instant, oneshot::Sender<T>) -> M,
    ) -> Result<oneshot::Receiver<T>, SubmitError>
    where
        LeaderActor: Handler<M>,
    {
        self.0.replicas.health.check_lease()?;
        if let Some(exhausted) = self.0.disk_space.exhausted() {
            // Check here too, because a leader that waits for the disk may not read its mailbox.
            return Err(exhausted.into());
        }
        let (reply, answer) = oneshot::channel();
        let message = message(clock::instant(), reply);
        self.0.leader.try_send(message).map_err(|error| self.mailbox_error(&error))?;
        Ok(answer)
    }

    /// Returns the recorded answer to an idempotent request that settled a conflict, once it is durable here.
    pub(crate) async fn recall(
        &self,
        request: RequestIdentity,
    ) -> Result<Option<WriteAnswer>, SubmitError> {
        let (reply, answer) = oneshot::channel();
        let recall = Recall { request, reply };
        self.0.leader.try_send(recall).map_err(|error| self.mailbox_error(&error))?;
        let kept = answer.await.unwrap_or(Err(SubmitError::Unknown))?;
        let recalled = kept.and_then(WriteAnswer::recalled);
        if recalled.is_some() {
            self.0.metrics.repeated.inc();
        }
        Ok(recalled)
    }

    fn mailbox_error<T>(&self, error: &actix::dev::SendError<T>) -> SubmitError {
        match error {
            actix::dev::SendError::Full(_) => {
                self.0.metrics.refused_mailbox.inc();
                SubmitError::Overloaded
            }
            actix::dev::SendError::Closed(_) => SubmitError::Stopping,
        }
    }

    /// Reports traced changes to `observer` until it is dropped. Only the first call has an effect.
    pub fn set_observer(&self, observer: &Arc<dyn Observer>) {
        self.0.observer_slot.set(observer);
    }

    /// Defines, alters or drops a table, and waits for the required confirmations.
    ///
    /// Writes nothing if the table is already as requested. An idempotent request runs once, and repeats get
    /// the first answer.
    pub async fn call_table(
        &self,
        command: TableCommand,
        scope: ConfirmationScope,
    ) -> Result<TableAnswer, TableError> {
        self.0.homes.call_table(command, scope).await
    }

    /// The homes of leader-follower tables.
    pub fn homes(&self) -> &Homes {
        &self.0.homes
    }

    /// The best-effort messages to and from other regions.
    pub fn pubsub(&self) -> &PubSub {
        &self.0.links.pubsub
    }

    /// Backs up the current view to `path`, below the configured directory. Returns once the backup is
    /// durable. It continues if the caller leaves.
    pub async fn back_up(
        &self,
        path: PathBuf,
        recorded_by: RecordedBy,
    ) -> Result<CompletedBackup, RegionBackupError> {
        let view = self.view();
        // Check after loading the view: a transfer sets this flag before it joins any state.
        if self.is_catching_up() {
            return Err(RegionBackupError::CatchingUp);
        }
        self.0.backups.write(path, view, self.0.tokens.file(), recorded_by).await
    }

    /// Changes the times of the latest backups. Blocks until they are durable.
    pub fn record_backup(&self, change: impl FnOnce(&mut LastBackups)) {
        self.0.backups.record(change);
    }

    /// Returns the times of the latest successful and failed backups.
    pub fn last_backups(&self) -> LastBackups {
        self.0.backups.last()
    }

    /// Stops waiting for disk space. Call it before stopping a server that waits for this region's answers.
    /// Unwritten data is either in the journal or unacknowledged.
    pub fn stop_waiting_for_space(&self) {
        self.0.disk_space.disable_waiting();
    }

    /// Hands the tables that fail over by themselves, and the agreement's lead, to other regions. Call it
    /// before a planned stop. It takes `replication.definition_timeout_ms` at most.
    pub async fn hand_over(&self) {
        self.0.homes.hand_over(&self.0.handlers).await;
    }

    /// Commits and materializes everything, then stops the region's threads.
    pub async fn stop(&self) {
        self.stop_waiting_for_space();
        self.0.backups.stop().await;
        let (done, stopped) = oneshot::channel();
        // If the leader or the lease has already ended, all acknowledged writes are in the journal.
        if !self.lease().is_some_and(|lease| lease.has_ended())
            && self.0.leader.send(StopLeader { done }).await.is_ok()
        {
            if self.lease().is_some() && self.settings().space.is_some() {
                tokio::time::timeout(LEASED_FLUSH_TIME, stopped).await.ok();
            } else {
                stopped.await.ok();
            }
        }
        self.0.threads.stop();
        if let Some(lease) = self.lease() {
            node::release(Arc::clone(lease)).await;
        }
    }
}
