//! A read gets the view that its level promises.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::VersionVector;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::read_level::ReadSource;
use tombolo_replication::{Consistency, ItemKey, Key, Quorum, Strategy};
use tombolo_storage::View;

use super::call::{Call, Served};
use super::session::Demand;
use crate::error::{RequestError, SubmitError};

impl Call<'_> {
    /// Finds the view that answers a read of `key` in the table `name`.
    ///
    /// A read without a key covers the table, and one without a table covers everything. `version` holds the
    /// changes that a condition names. The caller finds out from the view whether the table exists.
    pub(super) async fn read(
        &mut self,
        name: Option<&str>,
        key: Option<&Key>,
        version: Option<&VersionVector>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let find = |view: &View| view.catalog().by_name(name?).cloned();
        let view = self.region.view();
        if self.is_plain(&view, name) && version.is_none() {
            return Ok(Served::Here(view));
        }
        let mut table = find(&view);
        drop(view);
        // A session adds its guarantees to the table's default.
        let level = self.guarantees.consistency.unwrap_or(Consistency::Session);
        let staleness_ms_max = self.staleness_ms_max(level);
        let demand = Demand { staleness_ms_max, ..Demand::new(None, level, version) };
        if name.is_some() && table.is_none() {
            // The definition may be among the changes that are still on their way.
            if let Some(reply) = self.satisfy(demand).await? {
                return Ok(Served::Elsewhere(reply));
            }
            let view = self.region.view();
            table = find(&view);
            if table.is_none() {
                return Ok(Served::Here(view));
            }
        }
        let demand = Demand::new(table.as_deref(), level, version);
        Box::pin(self.read_at_level(key, demand)).await
    }

    /// Returns true if neither the request, its session nor its table requires a guarantee.
    fn is_plain(&self, view: &View, name: Option<&str>) -> bool {
        let default = || Some(view.catalog().by_name(name?)?.shape.consistency);
        self.client.session.is_empty()
            && self.guarantees.r.is_none()
            && self.guarantees.staleness_ms_max.is_none()
            && self.guarantees.consistency.or_else(default).unwrap_or_default()
                == Consistency::Eventual
    }

    fn staleness_ms_max(&self, level: Consistency) -> Option<u64> {
        self.guarantees.staleness_ms_max.or(level.level().staleness_ms_max())
    }

    async fn read_at_level(
        &mut self,
        key: Option<&Key>,
        demand: Demand<'_>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let shape = demand.table.map(|table| (table.shape.strategy, table.shape.consistency));
        let (strategy, default) = shape.unwrap_or_default();
        let level = self.guarantees.consistency.unwrap_or(default);
        let demand = Demand { staleness_ms_max: self.staleness_ms_max(level), ..demand };
        let item = || Some(ItemKey { table: demand.table?.id, key: key?.clone() });
        let r = match level.level().source(strategy, self.members()) {
            ReadSource::Any => self.guarantees.r,
            ReadSource::Quorum(r) => self.guarantees.r.or(Some(r)),
            ReadSource::Home => {
                let table = demand.table.ok_or(SubmitError::Refused(WriteRefusal::NoHome))?;
                return Box::pin(self.read_at_home(table.id, item(), demand)).await;
            }
        };
        if let Some(reply) = self.satisfy(demand).await? {
            return Ok(Served::Elsewhere(reply));
        }
        if let Some(r) = r {
            let mut is_quorum = r > 1;
            if let Strategy::Quorum(quorum) = strategy {
                let quorum = Quorum { r, ..quorum.among(self.members()) };
                is_quorum |= quorum.overlaps();
                self.note_quorum(quorum);
            }
            if is_quorum {
                Box::pin(self.read_quorum(item(), r, Instant::now() + self.guarantees.timeout))
                    .await?;
            }
        }
        Ok(Served::Here(self.region.view()))
    }

    /// Waits until this region has applied every change to `item` that `r` regions hold.
    pub(super) async fn read_quorum(
        &self,
        item: Option<ItemKey>,
        r: usize,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        if r <= 1 && !self.region.0.replicas.has_amnesia() {
            return Ok(());
        }
        let _permit = self.wait_permit()?;
        let retry_until = Instant::now() + self.guarantees.wait;
        let read = self.region.0.replicas.read_quorum(item, r, retry_until, deadline).await;
        read.map_err(|shortfall| {
            self.region.metrics().quorums_unmet.inc();
            RequestError::QuorumUnavailable(shortfall)
        })
    }

    pub(super) fn note_quorum(&mut self, quorum: Quorum) {
        self.client.weak_quorum = Some(quorum).filter(|quorum| !quorum.overlaps());
    }
}
