//! Each region watches the homes of all leader-follower tables and plays its part in their reigns.
//!
//! ```text
//! catalog ─▶ leadership event ─▶ observers: log, metrics, others
//!                     └─▶ this region's duty: take over │ serve │ follow
//! ```
//!
//! Every step is a conditional change of the catalog, so a step that comes too late changes nothing.

mod calls;
mod events;
mod failover;
mod redundancy;
mod retries;
mod stranded;
mod takeover;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::sleep;
use tombolo_replication::leader::{Condition, TableCommand, TableOperation};
use tombolo_replication::{LeaderFollower, Reconfiguration, TableDefinition, TableId, Takeover};
use tombolo_storage::journal::JournalReader;

pub use self::calls::HomeReport;
pub use self::events::{LeadershipEvent, LeadershipObserver};
pub use self::stranded::StrandedWrite;
use crate::catalog_order::ConfirmationScope;
use crate::clock::monotonic_ms;
use crate::error::TableError;
use crate::replicas::Replicas;
use crate::supervisor::spawn;
use crate::tables::TableCalls;

/// The pause between two rounds of a table's task.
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
    observers: Mutex<Vec<Weak<dyn LeadershipObserver>>>,
    /// This region trusts its catalog until then, in monotonic ms.
    trusted_until_ms: AtomicU64,
}

/// The task that works on one version of a table. Dropping it ends the task.
struct TaskGuard(JoinHandle<()>);

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Homes {
    pub(crate) fn new(replicas: Arc<Replicas>, tables: TableCalls, journal: JournalReader) -> Self {
        let metrics: Weak<dyn LeadershipObserver> =
            Arc::<crate::metrics::RegionMetrics>::downgrade(&tables.metrics);
        Self {
            replicas,
            tables,
            journal,
            observers: Mutex::new(vec![metrics]),
            trusted_until_ms: AtomicU64::new(0),
        }
    }

    /// Returns true if this region accepts writes to `table` now.
    pub(crate) fn serves(&self, table: &TableDefinition) -> bool {
        table.reign.is_held_by(self.replicas.own) && self.trusts_catalog()
    }

    fn trusts_catalog(&self) -> bool {
        monotonic_ms() < self.trusted_until_ms.load(Ordering::Relaxed)
    }

    /// Follows the catalog for as long as the region runs.
    pub(crate) async fn watch(self: Arc<Self>) {
        let mut catalogs = self.replicas.membership.watch_catalog();
        let mut tasks = BTreeMap::<TableId, (Arc<TableDefinition>, TaskGuard)>::new();
        let mut awake = None;
        loop {
            let catalog = Arc::clone(&catalogs.borrow_and_update());
            let mut before = core::mem::take(&mut tasks);
            for table in catalog.iter() {
                let Some(settings) = table.shape.strategy.leader_follower() else { continue };
                let task = match before.remove(&table.id) {
                    Some((known, task)) if known == *table => task,
                    known => {
                        self.announce(
                            known.as_ref().map(|(known, _)| &**known),
                            table,
                            settings.home,
                        );
                        TaskGuard(spawn(Arc::clone(&self).drive_reign(Arc::clone(table), settings)))
                    }
                };
                tasks.insert(table.id, (Arc::clone(table), task));
                awake.get_or_insert_with(|| {
                    TaskGuard(spawn(Arc::clone(&self).keep_catalog_trusted()))
                });
            }
            drop(before);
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
                tracing::warn!("no majority confirms the homes of the tables");
            }
            self.trusted_until_ms.store(monotonic_ms() + PAUSE_MS_MAX, Ordering::Relaxed);
            sleep(TICK).await;
        }
    }

    /// Proposes the next step for `table` until the table changes.
    async fn drive_reign(self: Arc<Self>, table: Arc<TableDefinition>, settings: LeaderFollower) {
        let (own, since_ms) = (self.replicas.own, monotonic_ms());
        loop {
            let step = match table.reign.takeover {
                _ if self.replicas.transfer.is_running() => None,
                _ if settings.home != own.region => self.follow(&table, settings, since_ms).await,
                Some(takeover) => self.take_over(&table, settings, takeover).await,
                None if table.reign.is_held_by(own) => self.serve(&table, settings).await,
                // This incarnation may lack writes that the one before acknowledged.
                None => Some(Reconfiguration::Home(own.region, Takeover::Unplanned)),
            };
            if let Some(step) = step
                && let Err(error) = self.propose(&table, step).await
            {
                tracing::debug!(table = %table.name, %error, "a step of a reign is tried again");
            }
            sleep(TICK).await;
        }
    }

    /// Proposes `step` on the condition that `table` is still the current version.
    async fn propose(
        &self,
        table: &TableDefinition,
        step: Reconfiguration,
    ) -> Result<(), TableError> {
        let command = TableCommand {
            name: table.name.clone(),
            operation: TableOperation::Reconfigure(Box::new(step)),
            condition: Some(Condition::Versions(vec![table.version()])),
            request: None,
        };
        self.tables.call(command, ConfirmationScope::Here).await.map(drop)
    }
}
