//! Writes and `strong` reads of a leader-follower table go to its home.
//!
//! The home answers only with what the next home is sure to inherit. A request that meets a takeover waits
//! for it, so a planned switchover fails none.

use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::leader::{WriteCommand, WriteRefusal};
use tombolo_replication::read_router::Hop;
use tombolo_replication::tentative::{CommitPoint, Fate};
use tombolo_replication::{ItemKey, TableDefinition, TableId};
use tombolo_storage::View;

use super::call::{Call, ConfirmedWrite, Served};
use super::forwarding::{ForwardOutcome, misdirected};
use super::session::Demand;
use super::write::named_by;
use crate::cluster::replicas::{RETRY, Replicas};
use crate::error::{RequestError, Shortfall, SubmitError};
use crate::leader::WriteAnswer;

impl Call<'_> {
    pub(super) async fn write_at_home(
        &mut self,
        id: TableId,
        command: WriteCommand,
    ) -> Result<Served<ConfirmedWrite>, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        let version = named_by(command.items.iter().map(|it| it.condition.as_ref()));
        let demand = self.demand_of_write(None, version.as_ref());
        let table = match self.reach_home(id, demand, deadline).await? {
            Served::Here(table) => table,
            Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
        };
        let Some(settings) = table.shape.strategy.leader_follower() else {
            return Err(SubmitError::NotHome(Box::new(command)).into());
        };
        let _permit = self.wait_permit()?;
        let is_idempotent = command.request.is_some();
        match self.submit_at_home(&table, &command, deadline).await {
            Ok(answer) if self.region.homes().may_have_lost(&table, &answer).await? => {
                let cause = "a failover left this write unreplicated, and the item has changed since; read it, \
                     then retry with a new idempotency key";
                let causes = [(answer.dot.replica.region, cause.to_owned())].into();
                let shortfall =
                    Shortfall { needed: self.copies(&table), received: Vec::new(), causes };
                Err(RequestError::ConcernUnmet {
                    shortfall,
                    is_leaderless: true,
                    is_idempotent: false,
                })
            }
            Ok(answer) => match self.commit(&table, &answer, deadline).await {
                Ok(holders) => Ok(Served::Here(ConfirmedWrite { answer, holders: Some(holders) })),
                Err(shortfall) => {
                    self.region.metrics().concerns_unmet.inc();
                    Err(RequestError::ConcernUnmet {
                        shortfall,
                        is_leaderless: false,
                        is_idempotent,
                    })
                }
            },
            // A refusal based on the item's state is a read, and must be as strong as the write would have
            // been.
            Err(RequestError::Submit(SubmitError::Refused(
                refusal @ (WriteRefusal::VersionMismatch | WriteRefusal::Operation(_)),
            ))) if settings.acks.policy().survives_failover() => {
                let item = command.only_item().map(|it| &it.item);
                match self.confirmed_view(&table, item, deadline).await? {
                    Some(_) => Err(SubmitError::Refused(refusal).into()),
                    None => Err(SubmitError::NotHome(Box::new(command)).into()),
                }
            }
            Err(error) => Err(error),
        }
    }

    /// Submits `command` with the present commit point. Waits while too many writes are unconfirmed.
    async fn submit_at_home(
        &mut self,
        table: &TableDefinition,
        command: &WriteCommand,
        deadline: Instant,
    ) -> Result<WriteAnswer, RequestError> {
        loop {
            let commit_point = Some(self.commit_point(table));
            match self.submit(WriteCommand { commit_point, ..command.clone() }).await {
                Err(RequestError::Submit(full @ SubmitError::TooManyUnconfirmed)) => {
                    if Instant::now() >= deadline {
                        return Err(self.unavailable(self.region.name(), full.to_string()));
                    }
                    sleep(RETRY).await;
                }
                submitted => return submitted,
            }
        }
    }

    /// Returns the point up to which this home could acknowledge its writes in the epoch of `table`.
    fn commit_point(&self, table: &TableDefinition) -> CommitPoint {
        let (view, epoch) = (self.region.view(), table.reign.epoch);
        let now = view.catalog().by_id(&table.id).filter(|now| now.reign.epoch == epoch);
        let seq = now.and_then(|now| {
            let acks = now.shape.strategy.leader_follower()?.acks;
            let copies = now.reign.redundancy(acks, &self.region.members()).copies;
            Some(self.region.0.replicas.committed_seq(&view, copies))
        });
        CommitPoint { epoch, seq: seq.unwrap_or(0) }
    }

    pub(super) async fn read_at_home(
        &mut self,
        id: TableId,
        item: Option<ItemKey>,
        demand: Demand<'_>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let deadline = Instant::now() + self.guarantees.timeout;
        loop {
            let table = match self.reach_home(id, demand, deadline).await? {
                Served::Here(table) => table,
                Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
            };
            table.shape.strategy.home().ok_or(SubmitError::Refused(WriteRefusal::NoHome))?;
            let _permit = self.wait_permit()?;
            if let Some(view) = self.confirmed_view(&table, item.as_ref(), deadline).await? {
                return Ok(Served::Here(view));
            }
        }
    }

    /// Forwards to the home, or waits until this region serves as the home and has the session's changes.
    async fn reach_home(
        &mut self,
        id: TableId,
        demand: Demand<'_>,
        deadline: Instant,
    ) -> Result<Served<Arc<TableDefinition>>, RequestError> {
        let found = self.find_home(id, deadline).await?;
        if let Served::Here(table) = &found {
            self.client.is_decided_globally = table.shape.strategy.home().is_some();
            let demand = Demand::new(Some(table), demand.level, demand.version);
            self.satisfy(Demand { is_pinned: true, ..demand }).await?;
        }
        Ok(found)
    }

    async fn find_home(
        &self,
        id: TableId,
        deadline: Instant,
    ) -> Result<Served<Arc<TableDefinition>>, RequestError> {
        let retry_until = deadline.min(Instant::now() + self.guarantees.wait);
        let _permit = self.wait_permit()?;
        loop {
            let table = self.table(id)?;
            let Some(home) = table.shape.strategy.home() else { return Ok(Served::Here(table)) };
            let (until, cause) = if home == self.region.name() {
                if self.region.homes().serves(&table) {
                    return Ok(Served::Here(table));
                }
                let outage = self.region.homes().outage(&table);
                (deadline, outage.unwrap_or_else(|| "a takeover is in progress".to_owned()))
            } else if self.client.hop == Hop::Forwarded {
                return Ok(Served::Elsewhere(misdirected(self.region.name())));
            } else {
                match self.forward(home, self.guarantees.timeout + self.guarantees.wait).await? {
                    ForwardOutcome::Answered(reply) => return Ok(Served::Elsewhere(reply)),
                    ForwardOutcome::Misdirected => {
                        (deadline, "the table is moving to another home region".to_owned())
                    }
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

    /// Returns a current view of `item` that the next home will inherit, or `None` if the reign has ended.
    async fn confirmed_view(
        &self,
        table: &TableDefinition,
        item: Option<&ItemKey>,
        deadline: Instant,
    ) -> Result<Option<Arc<View>>, RequestError> {
        let (own, replicas) = (self.region.name(), &self.region.0.replicas);
        let confirmed =
            self.region.0.tables.catalog_order.read_index(deadline - Instant::now()).await;
        confirmed.map_err(|_| {
            self.unavailable(own, "no majority confirms that it is still the home".to_owned())
        })?;
        let read = self.region.view();
        let changes = Replicas::changes(&read, item)?;
        let is_committed = |view: &View| match view.catalog().by_id(&table.id) {
            Some(now) if now.reign.epoch == table.reign.epoch => {
                let followers = replicas.followers(view, &table.reign, &changes);
                (followers.len() >= self.copies(now)).then_some(true)
            }
            _ => Some(false),
        };
        let Some(is_current) = replicas.until(deadline, is_committed).await else {
            let shortfall = replicas.lack_of_followers(self.copies(table), &table.reign, &changes);
            return Err(
                self.unavailable(own, format!("its latest write is not replicated: {shortfall}"))
            );
        };
        Ok(is_current.then_some(read))
    }

    /// Waits until enough followers hold a write. If the reign ends first, the record of its end decides.
    async fn commit(
        &self,
        table: &TableDefinition,
        answer: &WriteAnswer,
        deadline: Instant,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let (replicas, dot) = (&self.region.0.replicas, answer.dot);
        let changes = VersionVector::from_iter([(dot.replica, dot.seq)]);
        let is_committed = |view: &View| {
            let now = view.catalog().by_id(&table.id).map_or(table, |now| now);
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
        let (replicas, _permit) = (&self.region.0.replicas, self.wait_permit()?);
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

    fn unavailable(&self, home: RegionId, cause: String) -> RequestError {
        self.region.metrics().homes_unavailable.inc();
        RequestError::HomeUnavailable { home, cause }
    }
}
