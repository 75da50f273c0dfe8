//! Writes and `strong` reads of a leader-follower table go to its home.
//!
//! The home answers only with what the next home is sure to inherit. A request that meets a takeover waits
//! for it, so a planned switchover fails none.

use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::leader::{PerItem, WriteCommand, WriteRefusal};
use tombolo_replication::read_router::Hop;
use tombolo_replication::tentative::Fate;
use tombolo_replication::{ItemKey, TableDefinition, TableId};
use tombolo_storage::View;

use super::call::{Call, ConfirmedWrite, Served};
use super::forwarding::{ForwardOutcome, misdirected};
use super::session::Demand;
use super::write::named_by;
use crate::cluster::replicas::{RETRY, Replicas};
use crate::error::{RequestError, Shortfall, SubmitError};
use crate::host::reads::fetch_items;
use crate::leader::WriteAnswer;

pub(super) const MOVING: &str = "the table is moving to another home region";

/// Tables that this region serves as their home. There is at least one.
pub(super) type Tables = PerItem<Arc<TableDefinition>>;

impl Call<'_> {
    pub(super) async fn write_at_home(
        &mut self,
        command: WriteCommand,
    ) -> Result<Served<ConfirmedWrite>, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        let version = named_by(command.items.iter().map(|it| it.condition.as_ref()));
        let demand = self.demand_of_write(None, version.as_ref());
        let mut ids: PerItem<_> = command.tables().collect();
        ids.sort_unstable();
        ids.dedup();
        let tables = match self.reach_home(&ids, demand, deadline).await? {
            Served::Here(Some(tables)) => tables,
            Served::Here(None) => return Err(SubmitError::NotHome(Box::new(command)).into()),
            Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
        };
        let _permit = self.wait_permit()?;
        // The tables share their reign.
        match self.submit_at_home(&tables[0], &command, deadline).await {
            Ok(answer) => {
                let is_idempotent = command.request.is_some();
                let holders = self.confirm_write(&tables, &answer, is_idempotent, deadline).await?;
                Ok(Served::Here(ConfirmedWrite { answer, holders: Some(holders) }))
            }
            Err(error) if rests_on_state(&error) => {
                let item = command.only_item().map(|it| &it.item);
                let is_current = self.confirm_reading(&tables, item, deadline).await?;
                Err(if is_current { error } else { SubmitError::NotHome(Box::new(command)).into() })
            }
            Err(error) => Err(error),
        }
    }

    /// Waits until the next home of `tables`, which share a reign, will inherit a write. Returns its holders.
    pub(super) async fn confirm_write(
        &self,
        tables: &[Arc<TableDefinition>],
        answer: &WriteAnswer,
        is_idempotent: bool,
        deadline: Instant,
    ) -> Result<Vec<RegionId>, RequestError> {
        let table = &tables[0];
        if self.region.homes().may_have_lost(table, answer).await? {
            let cause = "a failover left this write unreplicated, and the item has changed since; read it, \
                 then retry with a new idempotency key";
            let causes = [(answer.dot.replica.region, cause.to_owned())].into();
            let shortfall = Shortfall { needed: self.copies(table), received: Vec::new(), causes };
            let is_leaderless = true;
            let is_idempotent = false;
            return Err(RequestError::ConcernUnmet { shortfall, is_leaderless, is_idempotent });
        }
        self.commit(tables, answer, deadline).await.map_err(|shortfall| {
            self.region.metrics().concerns_unmet.inc();
            RequestError::ConcernUnmet { shortfall, is_leaderless: false, is_idempotent }
        })
    }

    /// Makes a refusal or a check as strong as a write of `tables` would have been. Returns false if a reign has
    /// ended.
    pub(super) async fn confirm_reading(
        &self,
        tables: &[Arc<TableDefinition>],
        item: Option<&ItemKey>,
        deadline: Instant,
    ) -> Result<bool, RequestError> {
        let strict: Tables = tables.iter().filter(|it| survives_failover(it)).cloned().collect();
        Ok(strict.is_empty() || self.confirmed_view(&strict, item, deadline).await?.is_some())
    }

    /// Submits `command` with the present commit point. Waits while too many writes are unconfirmed.
    async fn submit_at_home(
        &mut self,
        table: &TableDefinition,
        command: &WriteCommand,
        deadline: Instant,
    ) -> Result<WriteAnswer, RequestError> {
        loop {
            let commit_point = Some(self.region.commit_point(table));
            let command = WriteCommand { commit_point, ..command.clone() };
            #[cfg(feature = "planted-bugs")]
            let command = crate::planted::alter_conditions(command, &self.region.view());
            match self.submit(command).await {
                Err(RequestError::Submit(SubmitError::TooManyUnconfirmed)) => {
                    self.wait_for_room(deadline).await?;
                }
                submitted => return submitted,
            }
        }
    }

    /// Gives followers a moment to confirm writes.
    pub(super) async fn wait_for_room(&self, deadline: Instant) -> Result<(), RequestError> {
        if Instant::now() >= deadline {
            let cause = SubmitError::TooManyUnconfirmed.to_string();
            return Err(self.unavailable(self.region.name(), cause));
        }
        sleep(RETRY).await;
        Ok(())
    }

    pub(super) async fn read_at_home(
        &mut self,
        id: TableId,
        item: Option<ItemKey>,
        demand: Demand<'_>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        loop {
            let tables = match self.reach_home(&[id], demand, deadline).await? {
                Served::Here(tables) => tables.ok_or(SubmitError::Refused(WriteRefusal::NoHome))?,
                Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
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
        demand: Demand<'_>,
        deadline: Instant,
    ) -> Result<Served<Option<Tables>>, RequestError> {
        let found = self.find_home(ids, deadline).await?;
        self.client.is_decided_globally = matches!(found, Served::Here(Some(_)));
        if let Served::Here(Some(tables)) = &found {
            let needs_version = tables.iter().any(|table| Demand::needs_version(Some(table)));
            let demand = Demand::new(Some(&tables[0]), demand.level, demand.version);
            self.satisfy(Demand { is_pinned: true, needs_version, ..demand }).await?;
        }
        Ok(found)
    }

    /// Forwards to the home of the tables `ids`, or waits until this region serves them all. Finds `None` unless
    /// they have one home.
    pub(super) async fn find_home(
        &self,
        ids: &[TableId],
        deadline: Instant,
    ) -> Result<Served<Option<Tables>>, RequestError> {
        let retry_until = deadline.min(Instant::now() + self.guarantees.wait);
        let _permit = self.wait_permit()?;
        loop {
            let tables = ids.iter().map(|id| self.table(*id)).collect::<Result<Tables, _>>()?;
            let homes = tables.iter().map(|table| table.shape.strategy.home());
            let shared = homes.reduce(|home, other| home.filter(|_| home == other));
            let Some(home) = shared.flatten() else { return Ok(Served::Here(None)) };
            let (until, cause) = if home == self.region.name() {
                let Some(table) = tables.iter().find(|it| !self.region.homes().serves(it)) else {
                    return Ok(Served::Here(Some(tables)));
                };
                let outage = self.region.homes().outage(table);
                (deadline, outage.unwrap_or_else(|| "a takeover is in progress".to_owned()))
            } else if self.client.hop == Hop::Forwarded {
                return Ok(Served::Elsewhere(misdirected(self.region.name())));
            } else {
                match self.forward(home, self.guarantees.timeout + self.guarantees.wait).await? {
                    ForwardOutcome::Answered(reply) => return Ok(Served::Elsewhere(reply)),
                    ForwardOutcome::Misdirected => (deadline, MOVING.to_owned()),
                    ForwardOutcome::Unreachable => {
                        (retry_until, self.region.0.replicas.cause(home))
                    }
                }
            };
            if Instant::now() >= until {
                return Err(self.unavailable(home, cause));
            }
            sleep(RETRY).await;
        }
    }

    /// Returns the [confirmed view](Self::confirmed_view) for a `strong` read. The read judges deadlines as of that view:
    /// the wait for its confirmation may outlast a deadline that a later write has extended in time.
    pub(super) async fn strong_view(
        &mut self,
        tables: &[Arc<TableDefinition>],
        item: Option<&ItemKey>,
        deadline: Instant,
    ) -> Result<Option<Arc<View>>, RequestError> {
        let (view, expiry_ms) = self.confirmed_view(tables, item, deadline).await?.unzip();
        #[cfg(feature = "planted-bugs")]
        let expiry_ms = crate::planted::time_of_view(expiry_ms);
        self.client.view_expiry_ms = expiry_ms;
        Ok(view)
    }

    /// Returns a current view of `item` that the next home will inherit, and its time. Returns `None` if the reign of
    /// one of `tables` has ended.
    async fn confirmed_view(
        &self,
        tables: &[Arc<TableDefinition>],
        item: Option<&ItemKey>,
        deadline: Instant,
    ) -> Result<Option<(Arc<View>, u64)>, RequestError> {
        let own = self.region.name();
        let replicas = &self.region.0.replicas;
        let confirmed =
            self.region.0.tables.catalog_order.read_index(deadline - Instant::now()).await;
        confirmed.map_err(|_| {
            self.unavailable(own, "no majority confirms that it is still the home".to_owned())
        })?;
        let (read, expiry_ms) = self.region.timed_view()?;
        fetch_items(&read, item).await?;
        let changes = Replicas::changes(&read, item)?;
        for table in tables {
            let is_committed = |view: &View| match view.catalog().by_id(&table.id) {
                Some(now) if now.reign.epoch == table.reign.epoch => {
                    let followers = replicas.followers(view, &table.reign, &changes);
                    (followers.len() >= self.copies(now)).then_some(true)
                }
                _ => Some(false),
            };
            let Some(is_current) = replicas.until(deadline, is_committed).await else {
                let lack = replicas.lack_of_followers(self.copies(table), &table.reign, &changes);
                let cause = format!("its latest write is not replicated: {lack}");
                return Err(self.unavailable(own, cause));
            };
            if !is_current {
                return Ok(None);
            }
        }
        Ok(Some((read, expiry_ms)))
    }

    /// Waits until enough followers hold a write. If the reign ends first, the record of its end decides.
    async fn commit(
        &self,
        tables: &[Arc<TableDefinition>],
        answer: &WriteAnswer,
        deadline: Instant,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let replicas = &self.region.0.replicas;
        let dot = answer.dot;
        let table = &tables[0];
        let changes = VersionVector::from_iter([(dot.replica, dot.seq)]);
        let is_committed = |view: &View| {
            // A dropped table no longer shows the fate of the reign.
            let now = tables.iter().find_map(|it| view.catalog().by_id(&it.id)).unwrap_or(table);
            // Within one epoch only an agreed deposal lowers the copies.
            let promised = if now.reign.epoch == table.reign.epoch { now } else { table };
            let copies = self.copies(now).max(self.copies(promised));
            let holders = replicas.followers(view, &table.reign, &changes);
            // No takeover cuts a reign that is `async`, or that has recorded a single copy.
            let is_alone = now.reign.holder.is_some_and(|holder| {
                holder.epoch == table.reign.epoch && holder.redundancy.copies == 1
            });
            let counts = copies == 1 && (table.reign.is_async() || is_alone)
                || now.reign.epoch == table.reign.epoch
                || now.shape.strategy.home().is_none()
                    && !now.reign.has_stranded(table.reign.epoch, dot)
                || now.reign.has_inherited(table.reign.epoch, dot);
            (counts && holders.len() >= copies).then_some(holders)
        };
        replicas.until(deadline, is_committed).await.ok_or_else(|| {
            let mut shortfall =
                replicas.lack_of_followers(self.copies(table), &table.reign, &changes);
            if self.table(table.id).is_ok_and(|now| now.reign.epoch != table.reign.epoch) {
                let cause = "the home region changed during the write, which may be lost";
                shortfall.causes.insert(self.region.name(), cause.to_owned());
            }
            shortfall
        })
    }

    /// Waits until a tentative write of `epoch` is committed or void. Returns true if it is void.
    pub(super) async fn is_void(
        &self,
        (table, epoch): (TableId, u32),
        dot: Dot,
    ) -> Result<bool, RequestError> {
        let replicas = &self.region.0.replicas;
        let _permit = self.wait_permit()?;
        let changes = VersionVector::from_iter([(dot.replica, dot.seq)]);
        let asked = self.table(table)?;
        let is_void = |view: &View| {
            let now = view.catalog().by_id(&table)?;
            match view.catalog().fate(now, epoch, dot) {
                Fate::Void => Some(true),
                Fate::Committed | Fate::Forgotten => Some(false),
                Fate::Tentative => {
                    let followers = replicas.followers(view, &now.reign, &changes);
                    (now.reign.epoch == epoch && followers.len() >= self.copies(now))
                        .then_some(false)
                }
            }
        };
        replicas.until(Instant::now() + self.guarantees.timeout, is_void).await.ok_or_else(|| {
            let shortfall = replicas.lack_of_followers(self.copies(&asked), &asked.reign, &changes);
            RequestError::ConcernUnmet { shortfall, is_leaderless: false, is_idempotent: true }
        })
    }

    pub(super) fn unavailable(&self, home: RegionId, cause: String) -> RequestError {
        self.region.metrics().homes_unavailable.inc();
        RequestError::HomeUnavailable { home, cause }
    }
}

/// Returns true if the table's home answers only with what outlives it.
pub(super) fn survives_failover(table: &TableDefinition) -> bool {
    let settings = table.shape.strategy.leader_follower();
    settings.is_some_and(|settings| settings.acks.policy().survives_failover())
}

/// Returns true if `error` is a refusal that reveals an item's state, and so is a read.
fn rests_on_state(error: &RequestError) -> bool {
    match error {
        RequestError::AtEntry { error, .. } => rests_on_state(error),
        RequestError::Submit(SubmitError::Refused(refusal)) => {
            matches!(refusal, WriteRefusal::VersionMismatch | WriteRefusal::Operation(_))
        }
        _ => false,
    }
}
