//! The balancer looks at each changed bounded counter: it activates, inherits, gives, and finds deficits.
//!
//! It sweeps over all counters whenever something else that these steps depend on has changed. A step that
//! fails is repeated. One that is impossible now waits for such a sweep.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tombolo_actors::host::reads::fetch_items;
use tombolo_actors::{Impairment, RequestError};
use tombolo_agreement::Leadership;
use tombolo_causality::ReplicaId;
use tombolo_datatypes::{DataType, Stock, Transfer};
use tombolo_replication::ItemKey;
use tombolo_replication::escrow::{Holders, inheritable};
use tombolo_storage::View;

use super::Escrow;
use super::inheritance::MemberReports;
use crate::sweep::{PAGE_ITEMS, TableSweep};

/// The time between two looks at the changed counters.
const INTERVAL: Duration = Duration::from_millis(200);

/// The pause between the pages of a sweep.
const PAGE_PAUSE: Duration = Duration::from_millis(10);

/// The time for which an activation or an inheritance waits for other regions.
const PEER_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Balancer {
    conditions: Option<Conditions>,
    sweep: TableSweep,
    reports: Option<MemberReports>,
}

/// All that the steps depend on, beside the counter.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Conditions {
    holders: Holders,
    members_version: (u64, u64),
    /// The leadership, if this region is the Raft leader.
    leadership: Option<Leadership>,
}

impl Balancer {
    pub(super) async fn run(mut self, escrow: Weak<Escrow>) {
        loop {
            sleep(if self.sweep.is_running() { PAGE_PAUSE } else { INTERVAL }).await;
            let Some(escrow) = escrow.upgrade() else { return };
            if escrow.actors.health().is_catching_up() || !escrow.actors.cluster().is_member() {
                self.conditions = None;
            } else {
                self.step(&escrow).await;
            }
        }
    }

    async fn step(&mut self, escrow: &Escrow) {
        let leadership = escrow.actors.cluster().catalog_order().leadership();
        let conditions = Conditions {
            holders: escrow.holders_of_shares(),
            members_version: escrow.actors.cluster().members().version(),
            leadership: leadership.filter(|it| it.leader == escrow.actors.name()),
        };
        let (mut items, has_overflowed) = escrow.status.take_changed();
        self.sweep.is_due |= has_overflowed || self.conditions.as_ref() != Some(&conditions);
        match self.sweep.next_page(&escrow.actors.data().view(), DataType::has_floor) {
            Ok(page) => items.extend(page),
            // A stop closes the state before it ends this task.
            Err(_) if escrow.actors.health().impairment() == Some(Impairment::Stopping) => return,
            Err(error) => tracing::error!(%error, "cannot read a table of bounded counters"),
        }
        let mut by_table = BTreeMap::<_, Vec<_>>::new();
        for item in items {
            by_table.entry(item.table).or_default().push(item);
        }
        let pages = by_table.values().flat_map(|items| items.chunks(PAGE_ITEMS));
        // After a failure no page waits for peers, so that a silent one delays this step only once.
        let mut peer_wait = Some(PEER_WAIT);
        for page in pages {
            if let Err(error) = self.balance(escrow, page, &conditions, peer_wait).await {
                tracing::debug!(%error, "cannot move shares of bounded counters; retrying");
                escrow.status.mark_changed(page.iter().cloned());
                peer_wait = None;
            }
            tokio::task::yield_now().await;
        }
        self.conditions = Some(conditions);
    }

    /// Takes all steps for `items`, which are of one table.
    async fn balance(
        &mut self,
        escrow: &Escrow,
        items: &[ItemKey],
        conditions: &Conditions,
        peer_wait: Option<Duration>,
    ) -> Result<(), RequestError> {
        let Conditions { holders, leadership, .. } = conditions;
        let status = &escrow.status;
        let view = escrow.actors.data().view();
        let members = escrow.actors.cluster().members();
        if items.iter().any(|item| view.catalog().by_id(&item.table).is_none()) {
            return Ok(());
        }
        fetch_items(&view, items).await?;
        // Read this after the view, whose changes may show a loss.
        let own_writes = escrow.actors.peers().replicas().own_writes();
        let can_inherit = |ended: &ReplicaId| {
            holders.reporters.is_some_and(|it| it.suffice(*ended, holders.own.region, own_writes))
        };
        let mut transfers = Vec::new();
        let mut inactive = Vec::new();
        let mut unreported = Vec::new();
        for item in items {
            let state = view.get(item)?;
            let stock = state.as_deref().and_then(|state| state.stock());
            record_deficit(escrow, &view, item, stock);
            let Some(stock) = stock else { continue };
            let mut transfer = Transfer::new(stock.id);
            if status.wanted(item).is_some_and(|wanted| wanted > 0) {
                // A call needs the share, or is about to activate the counter.
                status.mark_changed([item.clone()]);
            } else if stock.is_active() {
                transfer.given = holders.gifts(stock);
            } else {
                inactive.extend(leadership.map(|leadership| (item, leadership)));
            }
            let ended = inheritable(stock, holders.own, &members);
            #[cfg(feature = "planted-bugs")]
            transfer.inherited.extend(tombolo_actors::planted::seized(stock, holders, &ended));
            if stock.is_active() && !ended.is_empty() {
                let reports = self.reports.as_ref();
                let covered = reports.map_or_else(Vec::new, |reports| {
                    reports.covered(&ended, own_writes, members.epoch(), view.vector())
                });
                if !covered.is_empty() {
                    transfer.inherited = covered;
                } else if ended.iter().any(can_inherit) {
                    unreported.push((item.clone(), stock.id));
                }
            }
            if transfer != Transfer::new(stock.id) {
                transfers.push((item.clone(), transfer));
            }
        }
        drop(view);
        if !transfers.is_empty() {
            escrow.transfer(transfers, Some(members.epoch())).await?;
        }
        status.mark_changed(unreported.iter().map(|(item, _)| item.clone()));
        let Some(peer_wait) = peer_wait else {
            status.mark_changed(inactive.into_iter().map(|(item, _)| item.clone()));
            return Ok(());
        };
        let deadline = Instant::now() + peer_wait;
        let claims =
            inactive.into_iter().map(|(item, it)| escrow.complete_claim(item, it, deadline));
        let claims = join_all(claims).await;
        if let Some((first, reporters)) = unreported.into_iter().next().zip(holders.reporters) {
            let deadline = Instant::now() + peer_wait;
            self.reports = Some(escrow.collect_reports(first, reporters, holders, deadline).await?);
        }
        claims.into_iter().collect()
    }
}

fn record_deficit(escrow: &Escrow, view: &View, item: &ItemKey, stock: Option<&Stock>) {
    let amount = stock.map_or(0, |stock| stock.available().min(0).unsigned_abs());
    let amount = u64::try_from(amount).unwrap_or(u64::MAX);
    if escrow.status.record_deficit(item, amount)
        && let Some(table) = view.catalog().by_id(&item.table)
    {
        let table = table.name.as_str();
        tracing::error!(
            table,
            amount,
            "a bounded counter is below its floor; a share was spent twice"
        );
    }
}
