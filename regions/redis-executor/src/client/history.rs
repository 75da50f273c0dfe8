//! A `GET` after a `SET` must see it, even if another region made that write.
//! So a connection remembers what it has read and written, for its later reads, its messages and `WAIT`.
//!
//! Each database has its own session, so a home that lags or is lost delays no other database. The last write to a
//! database follows the earlier ones, so it stands for all of them. A read records only the versions of its keys: the
//! vector of a whole view would make a lagging region wait for changes that the client never saw.

use tombolo_causality::{Dot, Session, VersionVector};
use tombolo_region::{Backlog, CheckedView, RestrictedRegion};
use tombolo_replication::request::RequestOutcome;
use tombolo_replication::{Reign, TableDefinition, TableId};

/// The reads and writes of one connection.
#[derive(Clone, Debug, Default)]
pub struct ConnectionHistory {
    /// Most connections use one database.
    databases: Vec<(TableId, DatabaseHistory)>,
    /// True if a write is void, stranded or unanswered, and the connection has made none since.
    has_lost_write: bool,
}

#[derive(Clone, Debug, Default)]
struct DatabaseHistory {
    /// The session records earlier pipelines' writes as reads, so any write in it belongs to the running pipeline.
    session: Session,
    last_write: Option<LastWrite>,
}

#[derive(Clone, Copy, Debug)]
struct LastWrite {
    dot: Dot,
    /// The write was made in this epoch or a later one.
    epoch: u32,
    /// False if the client got `UNCONFIRMED`. Only such a write can become void.
    is_confirmed: bool,
}

impl LastWrite {
    /// Returns the last sequence of the write's home that a failover has kept, if the write is void, or stranded
    /// and not among the `visible` changes.
    fn lost_after(self, reign: &Reign, visible: &VersionVector) -> Option<u64> {
        if !self.is_confirmed && reign.forgotten >= self.epoch.max(1) {
            return Some(0);
        }
        let mut ends = reign.ends.iter();
        let end = ends.find(|end| {
            let is_stranded = end.epoch >= self.epoch
                && end.replica == self.dot.replica
                && reign.has_stranded(end.epoch, self.dot);
            let is_lost =
                if end.cut.is_some() { !self.is_confirmed } else { !visible.contains(&self.dot) };
            is_stranded && is_lost
        })?;
        Some(end.accepted)
    }
}

impl ConnectionHistory {
    /// Lends the session of `table` to a pipeline. [`Self::record`] takes it back.
    pub(super) fn take_session(
        &mut self,
        table: &TableDefinition,
        region: &RestrictedRegion,
    ) -> Session {
        if let Some((_, database)) = self.databases.iter_mut().find(|(id, _)| *id == table.id) {
            return core::mem::take(&mut database.session);
        }
        // The table may replace one that was dropped.
        self.drop_lost(&region.view());
        Session::new()
    }

    /// Records a pipeline that began when `table` was current. `failure` is the outcome of its error, if it had one.
    pub(super) fn record(
        &mut self,
        table: &TableDefinition,
        region: &RestrictedRegion,
        mut session: Session,
        failure: Option<RequestOutcome>,
    ) {
        let written = session.written().iter().next();
        if let Some((replica, seq)) = written {
            self.drop_lost(&region.view());
            self.has_lost_write = false;
            self.database(table.id).last_write = Some(LastWrite {
                dot: Dot::new(replica, seq),
                epoch: table.reign.holder.map_or(0, |holder| holder.epoch),
                is_confirmed: failure.is_none(),
            });
            session.merge();
        } else if failure == Some(RequestOutcome::Unknown) {
            self.has_lost_write = true;
        }
        self.database(table.id).session = session;
    }

    fn database(&mut self, table: TableId) -> &mut DatabaseHistory {
        let place = self.databases.iter().position(|(id, _)| *id == table).unwrap_or_else(|| {
            self.databases.push((table, DatabaseHistory::default()));
            self.databases.len() - 1
        });
        &mut self.databases[place].1
    }

    /// Returns the writes that a message must follow.
    pub(super) fn writes(&mut self, view: &CheckedView) -> VersionVector {
        self.drop_lost(view);
        self.last_writes()
    }

    /// Lists the connected regions that lack the writes.
    pub fn backlog(&self, region: &RestrictedRegion) -> Vec<Backlog> {
        region.backlog(&self.last_writes())
    }

    /// Lists the members that lack the writes, or any that this region has.
    pub fn backlog_of_members(&self, region: &RestrictedRegion) -> Vec<Backlog> {
        region.backlog_of_members(&self.clone().writes(&region.view()))
    }

    fn last_writes(&self) -> VersionVector {
        let writes = self.databases.iter().filter_map(|(_, database)| database.last_write);
        writes.map(|write| (write.dot.replica, write.dot.seq)).collect()
    }

    /// True if no wait can change the result of [`Self::replicas`].
    pub fn is_final(&self) -> bool {
        self.has_lost_write
            || self.databases.iter().all(|(_, database)| database.last_write.is_none())
    }

    /// Counts the regions that hold all writes, beside the one that made them.
    pub fn replicas(&mut self, region: &RestrictedRegion, view: &CheckedView) -> usize {
        self.drop_lost(view);
        if self.has_lost_write {
            return 0;
        }
        let holders = self.databases.iter().filter_map(|(id, database)| {
            let LastWrite { dot, is_confirmed, .. } = database.last_write?;
            if is_confirmed {
                return Some(region.holders(&dot).len());
            }
            Some(region.unconfirmed_holders(view, &view.catalog().by_id(id)?.reign, dot).len())
        });
        holders.min().unwrap_or_else(|| region.members().members().len()).saturating_sub(1)
    }

    /// Forgets dropped tables, and the writes that a failover has lost.
    fn drop_lost(&mut self, view: &CheckedView) {
        self.databases.retain_mut(|(id, database)| {
            let Some(table) = view.catalog().by_id(id) else { return false };
            if let Some(write) = &mut database.last_write
                && let Some(kept) = write.lost_after(&table.reign, view.vector())
            {
                write.dot.seq = kept;
                write.is_confirmed = true;
                self.has_lost_write = true;
            }
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};
    use tombolo_replication::{Cut, ReignEnd};

    use super::*;

    fn dot(seq: u64) -> Dot {
        Dot::new(ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1)), seq)
    }

    /// Returns a reign whose predecessor, of epoch 2, ended after the sequence 10.
    fn failed_over(cut: Option<Cut>) -> Reign {
        let replica = dot(1).replica;
        let end = ReignEnd { epoch: 2, replica, accepted: 10, fenced_by: Some(dot(1)), cut };
        Reign { epoch: 3, ends: vec![end], ..Reign::default() }
    }

    #[test]
    fn a_cut_loses_the_unconfirmed_writes_of_its_own_reign() {
        let reign = failed_over(Some(Cut::Open));
        let visible = [(dot(1).replica, 20)].into_iter().collect();
        let void = LastWrite { dot: dot(11), epoch: 2, is_confirmed: false };
        assert_eq!(void.lost_after(&reign, &visible), Some(10));
        assert_eq!(LastWrite { epoch: 1, ..void }.lost_after(&reign, &visible), Some(10));
        assert_eq!(LastWrite { dot: dot(10), ..void }.lost_after(&reign, &visible), None);
        // The region has become the home again.
        assert_eq!(LastWrite { epoch: 4, ..void }.lost_after(&reign, &visible), None);
        let much_later = Reign { epoch: 40, forgotten: 2, ..Reign::default() };
        assert_eq!(void.lost_after(&much_later, &visible), Some(0));
    }

    #[test]
    fn a_stranded_write_is_lost_unless_it_has_arrived() {
        let reign = failed_over(None);
        let stranded = LastWrite { dot: dot(11), epoch: 2, is_confirmed: true };
        assert_eq!(stranded.lost_after(&reign, &VersionVector::new()), Some(10));
        let arrived = [(dot(1).replica, 11)].into_iter().collect();
        assert_eq!(stranded.lost_after(&reign, &arrived), None);
    }
}
