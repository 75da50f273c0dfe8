//! Each region watches the homes of all leader-follower tables and plays its part in their reigns.
//!
//! ```text
//! catalog ─▶ leadership event ─▶ log and metrics
//!                     └─▶ this region's duty: take over │ serve │ follow
//! ```
//!
//! One task performs each duty for all its tables, so their steps share probes and agreed changes. Every
//! step is conditional, so a step that comes too late changes nothing.

mod calls;
mod failover;
mod handover;
mod keeping_up;
mod moves;
mod obstacles;
mod outage;
mod path_check;
mod pauses;
mod redundancy;
mod retries;
mod steps;
mod stranded;
mod strategy_change;
mod takeover;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::sleep;
use tombolo_causality::{Dot, RegionId};
use tombolo_replication::leader::ReignStep;
use tombolo_replication::{LeaderFollower, Reconfiguration, TableDefinition, TableId, Takeover};
use tombolo_storage::journal::JournalReader;

pub use self::calls::HomeReport;
pub use self::moves::MovePreview;
use self::pauses::Pauses;
pub use self::stranded::{StrandedRule, StrandedWrite};
use crate::cluster::replicas::Replicas;
use crate::cluster::tables::TableCalls;
use crate::host::clock::monotonic_ms;
use crate::host::supervisor::spawn;
use crate::host::watch;

/// The pause between two rounds of a duty.
const TICK: Duration = Duration::from_millis(100);
/// The timeout for one round of answers from other regions.
const ROUND: Duration = Duration::from_secs(2);
/// A process that was suspended for longer may have missed a failover.
const PAUSE_MS_MAX: u64 = 1_000;

/// This region's part in the reigns of all leader-follower tables.
#[derive(Debug)]
pub struct Homes {
    replicas: Arc<Replicas>,
    tables: TableCalls,
    journal: JournalReader,
    stranded_rule: StrandedRule,
    /// This region trusts its catalog until then, in monotonic ms.
    trusted_until_ms: AtomicU64,
    /// The last time that a serving home could not agree with a majority, in monotonic ms.
    isolated_ms: AtomicU64,
    pauses: Pauses,
}

/// This region's part in the reign of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Duty {
    /// It watches that home.
    Follow(RegionId),
    /// It gathers the writes from before that fence.
    TakeOver(Dot),
    /// It has restarted, and may lack writes that its former incarnation acknowledged.
    Reclaim,
    Serve,
}

/// One version of a leader-follower table.
#[derive(Clone, Debug)]
struct WatchedTable {
    table: Arc<TableDefinition>,
    settings: LeaderFollower,
    /// The time at which this region learned of the version, in monotonic ms.
    since_ms: u64,
}

impl WatchedTable {
    fn step(&self, change: Reconfiguration) -> ReignStep {
        ReignStep::after(&self.table, change)
    }
}

/// Dropping the guard ends its task.
struct TaskGuard(JoinHandle<()>);

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Homes {
    pub(crate) fn new(
        replicas: Arc<Replicas>,
        tables: TableCalls,
        journal: JournalReader,
        stranded_rule: StrandedRule,
    ) -> Self {
        Self {
            replicas,
            tables,
            journal,
            stranded_rule,
            trusted_until_ms: AtomicU64::new(0),
            isolated_ms: AtomicU64::new(0),
            pauses: Pauses::default(),
        }
    }

    /// Returns true if this region accepts writes to `table` now.
    pub fn serves(&self, table: &TableDefinition) -> bool {
        table.reign.is_held_by(self.replicas.own)
            && self.trusts_catalog()
            && !self.replicas.health.is_stalled()
    }

    fn trusts_catalog(&self) -> bool {
        monotonic_ms() < self.trusted_until_ms.load(Ordering::Relaxed)
    }

    /// Follows the catalog for as long as the region runs.
    pub(crate) async fn watch(self: Arc<Self>) {
        let mut catalogs = self.replicas.membership.watch_catalog();
        let mut known = BTreeMap::<TableId, WatchedTable>::new();
        let mut tasks = BTreeMap::<Duty, (watch::Sender<Arc<[WatchedTable]>>, TaskGuard)>::new();
        let mut awake = None;
        loop {
            let catalog = Arc::clone(&catalogs.borrow_and_update());
            self.pauses.follow(&catalog);
            let mut before = core::mem::take(&mut known);
            let mut duties = BTreeMap::<Duty, Vec<WatchedTable>>::new();
            for table in catalog.iter() {
                let Some(settings) = table.shape.strategy.leader_follower() else { continue };
                let watched = match before.remove(&table.id) {
                    Some(same) if same.table == *table => same,
                    other => {
                        self.announce(other.as_ref().map(|it| &*it.table), table, settings);
                        WatchedTable {
                            table: Arc::clone(table),
                            settings,
                            since_ms: monotonic_ms(),
                        }
                    }
                };
                duties.entry(self.duty(&watched)).or_default().push(watched.clone());
                known.insert(table.id, watched);
                awake.get_or_insert_with(|| {
                    let order = self.tables.catalog_order.clone();
                    let vetting = spawn(Arc::clone(&self.replicas).vet_followers(order));
                    [spawn(Arc::clone(&self).keep_catalog_trusted()), vetting].map(TaskGuard)
                });
            }
            let failovers = known.values().filter_map(|it| it.settings.failover_after_ms);
            self.replicas.links.cadence.set_failover_after_ms(failovers.min());
            tasks.retain(|duty, _| duties.contains_key(duty));
            for (duty, tables) in duties {
                let (sender, _) = tasks.entry(duty).or_insert_with(|| {
                    let (sender, tables) = watch::channel(Arc::default());
                    (sender, TaskGuard(spawn(Arc::clone(&self).perform(duty, tables))))
                });
                sender.send_replace(tables.into());
            }
            if catalogs.changed().await.is_err() {
                return;
            }
        }
    }

    /// Confirms the catalog with a majority after a start or a suspension, before this region serves again.
    ///
    /// Safety does not depend on this. It keeps a former `async` home from stranding more writes. Without a
    /// majority the region serves anyway, as a partitioned `async` home does.
    async fn keep_catalog_trusted(self: Arc<Self>) {
        loop {
            if !self.trusts_catalog() && self.tables.catalog_order.read_index(ROUND).await.is_err()
            {
                tracing::warn!("no majority confirms the tables' home regions; retrying");
            }
            self.trusted_until_ms.store(monotonic_ms() + PAUSE_MS_MAX, Ordering::Relaxed);
            sleep(TICK).await;
        }
    }

    fn duty(&self, WatchedTable { table, settings, .. }: &WatchedTable) -> Duty {
        match table.reign.takeover {
            _ if settings.home != self.replicas.own.region => Duty::Follow(settings.home),
            Some(_) => Duty::TakeOver(table.last_changed_by()),
            None if table.reign.is_held_by(self.replicas.own) => Duty::Serve,
            None => Duty::Reclaim,
        }
    }

    /// Proposes the next steps for the tables of `duty`, for as long as it has any.
    async fn perform(self: Arc<Self>, duty: Duty, tables: watch::Receiver<Arc<[WatchedTable]>>) {
        let reclaim = Reconfiguration::Home(self.replicas.own.region, Takeover::Unplanned);
        loop {
            let tables = Arc::clone(&tables.borrow());
            let steps = match duty {
                _ if self.replicas.transfer.is_running() => Vec::new(),
                Duty::Follow(home) => self.follow(home, &tables).await,
                Duty::TakeOver(fence) => self.take_over(fence, &tables).await,
                Duty::Reclaim => tables.iter().map(|it| it.step(reclaim.clone())).collect(),
                Duty::Serve => self.serve(&tables).await,
            };
            if let Err(error) = self.propose(steps).await {
                tracing::debug!(?duty, %error, "cannot update a table's home region; retrying");
            }
            sleep(TICK).await;
        }
    }

    /// A region logs and counts each change of leadership when it applies it.
    fn announce(
        &self,
        before: Option<&TableDefinition>,
        table: &TableDefinition,
        LeaderFollower { home, acks, .. }: LeaderFollower,
    ) {
        let members = self.replicas.membership.members();
        let is_degraded = |table: &TableDefinition| table.reign.is_degraded(acks, &members);
        if is_degraded(table) && !before.is_some_and(is_degraded) {
            let deposed = &table.reign.deposed;
            tracing::warn!(
                table = %table.name,
                ?deposed,
                "followers are unavailable; writes have fewer copies than configured"
            );
        }
        let epoch = table.reign.epoch;
        let takeover = table.reign.takeover;
        let former = before.and_then(|before| before.shape.strategy.home());
        if let Some(former) = former.filter(|former| *former != home) {
            tracing::warn!(table = %table.name, %former, %home, epoch, "failover to a new home region");
        }
        let before = before.map(|before| (before.reign.epoch, before.reign.takeover));
        if before == Some((epoch, takeover)) {
            return;
        }
        if let Some(kind) = takeover {
            tracing::info!(table = %table.name, %home, epoch, ?kind, "home region is taking over");
        } else {
            tracing::info!(table = %table.name, %home, epoch, "home region is serving");
        }
        if before.is_some_and(|(former_epoch, _)| former_epoch != epoch) {
            self.tables.metrics.takeovers.inc();
        }
    }
}
