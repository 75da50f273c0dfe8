//! Only its home may write a leader-follower table or answer a `strong` read, and the home can move at any time.
//!
//! For example, a request may be forwarded to a region that has just handed the table over. The request then waits
//! for the takeover and tries again, so a planned switchover fails none. A home answers only with what the next
//! home is sure to inherit.

use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_actors::{RETRY, Replicas, RequestError, SubmitError, UNREPLICATED};
use tombolo_causality::RegionId;
use tombolo_replication::leader::{PerItem, WriteRefusal};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{ItemKey, TableDefinition, TableId};
use tombolo_storage::View;

use super::call::{ClientCall, Routing, Served};
use super::forwarding::{ForwardOutcome, misdirected};
use super::pipeline::Confirmation;
use super::session::Freshness;

pub(super) const MOVING: &str = "the table is moving to another home region";

/// A table, as it was when this region was found to serve it as its home.
pub(super) type HomeTable = Arc<TableDefinition>;

/// The tables of one call at their home.
pub(super) type HomeTables = PerItem<HomeTable>;

impl ClientCall<'_> {
    /// Finds the view for a `strong` read of `item`, or of the whole table.
    pub(super) async fn read_at_home(
        &mut self,
        id: TableId,
        item: Option<ItemKey>,
        freshness: Freshness<'_>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        loop {
            let tables = match self.reach_home(&[id], freshness, deadline).await? {
                Routing::Here(tables) => tables,
                Routing::Rerouted => return Err(SubmitError::Refused(WriteRefusal::NoHome).into()),
                Routing::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
            };
            let _permit = self.wait_permit()?;
            if let Some(view) = self.strong_view(&tables, item.as_ref(), deadline).await? {
                return Ok(Served::Here(view));
            }
        }
    }

    /// Does [`Self::find_home`], and then waits here for the session's changes.
    pub(super) async fn reach_home(
        &mut self,
        ids: &[TableId],
        freshness: Freshness<'_>,
        deadline: Instant,
    ) -> Result<Routing<HomeTables>, RequestError> {
        let found = self.find_home(ids, deadline).await?;
        self.context.is_decided_globally = matches!(found, Routing::Here(_));
        if let Routing::Here(tables) = &found {
            let needs_version = tables.iter().any(|table| Freshness::needs_version(Some(table)));
            let freshness = Freshness::new(Some(&tables[0]), freshness.level, freshness.version);
            self.satisfy(Freshness { is_local_only: true, needs_version, ..freshness }).await?;
        }
        Ok(found)
    }

    /// Forwards to the home of the tables `ids`, or waits until this region serves them all. The call is
    /// rerouted unless they have one home.
    pub(super) async fn find_home(
        &self,
        ids: &[TableId],
        deadline: Instant,
    ) -> Result<Routing<HomeTables>, RequestError> {
        let retry_until = deadline.min(Instant::now() + self.guarantees.wait);
        let _permit = self.wait_permit()?;
        loop {
            let tables = ids.iter().map(|id| self.table(*id)).collect::<Result<HomeTables, _>>()?;
            tables.iter().try_for_each(|table| self.check_epoch(table))?;
            let Some(home) = shared_home(&tables) else { return Ok(Routing::Rerouted) };
            let (until, cause) = if home == self.region.name() {
                let unserved =
                    tables.iter().find(|table| !self.region.cluster().homes().serves(table));
                let Some(table) = unserved else {
                    return Ok(Routing::Here(tables));
                };
                let outage = self.region.cluster().homes().outage(table);
                (deadline, outage.unwrap_or_else(|| "a takeover is in progress".to_owned()))
            } else if self.context.hop == Hop::Forwarded {
                return Ok(Routing::Elsewhere(misdirected(self.region.name())));
            } else {
                let peer_wait = self.guarantees.timeout + self.guarantees.wait;
                match self.forward_to_home(home, peer_wait).await? {
                    ForwardOutcome::Answered(reply) => return Ok(Routing::Elsewhere(reply)),
                    ForwardOutcome::Misdirected => (deadline, MOVING.to_owned()),
                    ForwardOutcome::Unreachable => {
                        (retry_until, self.region.peers().replicas().cause(home))
                    }
                }
            };
            if self.context.only_epoch.is_some() || Instant::now() >= until {
                return Err(self.unavailable(home, cause));
            }
            sleep(RETRY).await;
        }
    }

    /// Returns the [confirmed view](Self::confirmed_view) for a `strong` read. The read judges deadlines as of that view:
    /// the wait for its confirmation may outlast a deadline that a later write has extended in time.
    pub(super) async fn strong_view(
        &mut self,
        tables: &[HomeTable],
        item: Option<&ItemKey>,
        deadline: Instant,
    ) -> Result<Option<Arc<View>>, RequestError> {
        let (view, expiry_ms) = self.confirmed_view(tables, item, deadline).await?.unzip();
        #[cfg(feature = "planted-bugs")]
        let expiry_ms = tombolo_actors::planted::time_of_view(expiry_ms);
        self.context.view_expiry_ms = expiry_ms;
        Ok(view)
    }

    /// Returns a current view of `item` that the next home will inherit, and its time. Returns `None` if the reign of
    /// one of `tables` has ended.
    pub(super) async fn confirmed_view(
        &self,
        tables: &[HomeTable],
        item: Option<&ItemKey>,
        deadline: Instant,
    ) -> Result<Option<(Arc<View>, u64)>, RequestError> {
        let own = self.region.name();
        let replicas = self.region.peers().replicas();
        let confirmed =
            self.region.cluster().catalog_order().read_index(deadline - Instant::now()).await;
        confirmed.map_err(|_| {
            self.unavailable(own, "no majority confirms that it is still the home".to_owned())
        })?;
        let (read, expiry_ms) = self.region.data().timed_view()?;
        let changes = Replicas::changes(&read, item).await?;
        for table in tables {
            let fate = |view: &View| match view.catalog().by_id(&table.id) {
                Some(now) if now.reign.epoch == table.reign.epoch => {
                    let followers = replicas.followers(view, &table.reign, &changes);
                    (followers.len() >= self.copies(now)).then_some(Confirmation::Stands)
                }
                _ => Some(Confirmation::ReignEnded),
            };
            let Some(confirmation) = replicas.until(deadline, fate).await else {
                let lack = replicas.lack_of_followers(self.copies(table), &table.reign, &changes);
                let cause = format!("{UNREPLICATED}: {lack}");
                return Err(self.unavailable(own, cause));
            };
            if let Confirmation::ReignEnded = confirmation {
                return Ok(None);
            }
        }
        Ok(Some((read, expiry_ms)))
    }

    /// Returns the refusal of a call whose home cannot serve it, and counts it unless the call may be repeated.
    pub(super) fn unavailable(&self, home: RegionId, cause: String) -> RequestError {
        if self.context.only_epoch.is_none() {
            self.region.metrics().homes_unavailable.inc();
        }
        RequestError::HomeUnavailable { home, cause }
    }
}

/// Returns the home of `tables`, if they all have the same.
fn shared_home(tables: &[HomeTable]) -> Option<RegionId> {
    let home = tables.first()?.shape.strategy.home()?;
    tables.iter().all(|table| table.shape.strategy.home() == Some(home)).then_some(home)
}

/// Returns true if a failover of `table` loses no acknowledged write.
pub(super) fn survives_failover(table: &TableDefinition) -> bool {
    let settings = table.shape.strategy.leader_follower();
    settings.is_some_and(|settings| settings.acks.policy().survives_failover())
}
