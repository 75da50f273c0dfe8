//! This region's current view may be older than a read level allows.
//!
//! For example, a `quorum` read must show a write that only other regions hold yet. So a read first waits, asks
//! other regions or goes to the home, as its level requires, and only then takes its view.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::{RequestError, SubmitError};
use tombolo_causality::VersionVector;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::read_level::ReadSource;
use tombolo_replication::{Consistency, ItemKey, Key, Quorum, Strategy, TableDefinition};
use tombolo_storage::View;

use super::call::{ClientCall, Served};
use super::forwarding::PeerReply;
use super::session::Freshness;

impl ClientCall<'_> {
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
        match version.is_none().then(|| self.plan_read(name)).flatten() {
            Some(view) => Ok(Served::Here(view)),
            None => Box::pin(self.await_view(name, key, version)).await,
        }
    }

    async fn await_view(
        &mut self,
        name: Option<&str>,
        key: Option<&Key>,
        version: Option<&VersionVector>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let find = |view: &View| view.catalog().by_name(name?).cloned();
        let mut table = find(&self.region.data().borrow_view());
        if name.is_some() && table.is_none() {
            if let Some(reply) = self.await_definitions(version).await? {
                return Ok(Served::Elsewhere(reply));
            }
            let view = self.region.data().view();
            table = find(&view);
            if table.is_none() {
                return Ok(Served::Here(view));
            }
        }
        self.read_at_level(table.as_deref(), key, version).await
    }

    /// Waits for the session's changes, which may define a table that this region lacks.
    pub(super) async fn await_definitions(
        &mut self,
        version: Option<&VersionVector>,
    ) -> Result<Option<PeerReply>, RequestError> {
        self.satisfy(self.freshness_of_read(None, version)).await
    }

    /// Returns what a read of `table` demands of the answering region.
    pub(super) fn freshness_of_read<'d>(
        &self,
        table: Option<&'d TableDefinition>,
        version: Option<&'d VersionVector>,
    ) -> Freshness<'d> {
        let staleness_ms_max =
            self.guarantees.staleness_ms_max.or(self.read_level(table).level().staleness_ms_max());
        // A session adds its guarantees to the table's default.
        let level = self.guarantees.consistency.unwrap_or(Consistency::Session);
        Freshness { staleness_ms_max, ..Freshness::new(table, level, version) }
    }

    /// Returns the level at which the request reads `table`.
    fn read_level(&self, table: Option<&TableDefinition>) -> Consistency {
        let table_level = table.map(|table| table.shape.consistency);
        self.guarantees.consistency.or(table_level).unwrap_or_default()
    }

    /// Returns the regions that must vouch for a read of `table`.
    pub(super) fn source(&mut self, table: Option<&TableDefinition>) -> ReadSource {
        let strategy = table.map(|table| table.shape.strategy).unwrap_or_default();
        let of_level = self.read_level(table).level().source(strategy, self.members());
        let r = match (of_level, self.guarantees.r) {
            (ReadSource::Home, _) => return ReadSource::Home,
            (ReadSource::Any, None) => return ReadSource::Any,
            (_, Some(r)) | (ReadSource::Quorum(r), None) => r,
        };
        let mut is_quorum = r > 1;
        if let Strategy::Quorum(quorum) = strategy {
            let quorum = Quorum { r, ..quorum.among(self.members()) };
            is_quorum |= quorum.overlaps();
            self.note_quorum(quorum);
        }
        if is_quorum { ReadSource::Quorum(r) } else { ReadSource::Any }
    }

    async fn read_at_level(
        &mut self,
        table: Option<&TableDefinition>,
        key: Option<&Key>,
        version: Option<&VersionVector>,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let source = self.source(table);
        if source != ReadSource::Any {
            self.region.health().require_links()?;
        }
        let freshness = self.freshness_of_read(table, version);
        let item = || Some(ItemKey { table: table?.id, key: key?.clone() });
        if source == ReadSource::Home {
            let table = table.ok_or(SubmitError::Refused(WriteRefusal::NoHome))?;
            return Box::pin(self.read_at_home(table.id, item(), freshness)).await;
        }
        if let Some(reply) = self.satisfy(freshness).await? {
            return Ok(Served::Elsewhere(reply));
        }
        if let ReadSource::Quorum(r) = source {
            Box::pin(self.read_quorum(item(), r, Instant::now() + self.guarantees.timeout)).await?;
        }
        Ok(Served::Here(self.region.data().view()))
    }

    /// Waits until this region has applied every change to `item` that `r` regions hold.
    pub(super) async fn read_quorum(
        &self,
        item: Option<ItemKey>,
        r: usize,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let r = self.region.peers().replicas().regions_to_read(r);
        if r <= 1 && !self.region.peers().replicas().has_amnesia() {
            // Writes no longer reach a removed region, so it is not even a quorum of one.
            let is_member = self.region.cluster().is_member();
            return if is_member { Ok(()) } else { Err(SubmitError::NotAMember.into()) };
        }
        let _permit = self.wait_permit()?;
        let retry_until = Instant::now() + self.guarantees.wait;
        let read = self.region.peers().replicas().read_quorum(item, r, retry_until, deadline).await;
        read.map_err(|shortfall| {
            self.region.metrics().quorums_unmet.inc();
            RequestError::QuorumUnavailable(shortfall)
        })
    }

    /// Lets the response warn the client if `quorum` does not overlap.
    pub(super) fn note_quorum(&mut self, quorum: Quorum) {
        if !quorum.overlaps() {
            self.context.weak_quorum = Some(quorum);
        }
    }
}
