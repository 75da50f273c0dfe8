//! A change of home or strategy is refused if it could not complete, since nobody serves during a takeover.
//!
//! The check asks every member about its link with the new home. Regions that fail later can still stall a
//! takeover.

use tokio::time::{Instant, sleep};
use tombolo_causality::RegionId;
use tombolo_protocol::Probe;
use tombolo_replication::{Strategy, TableDefinition};

use super::{Homes, ROUND, TICK};
use crate::error::Obstacle;

/// A table before and after a change.
pub(super) struct TableTransition<'a> {
    pub(super) before: &'a TableDefinition,
    pub(super) after: TableDefinition,
    /// True if the operator has asked for the former home to take part.
    pub(super) needs_former: bool,
}

impl Homes {
    /// Checks changes that all lead to the same home, or to none.
    pub(super) async fn check(&self, transitions: &[TableTransition<'_>]) -> Result<(), Obstacle> {
        let Some(first) = transitions.first() else { return Ok(()) };
        // A link that has just come back needs a moment.
        let deadline = Instant::now() + ROUND;
        loop {
            let present = self.present_for(first.after.shape.strategy.home()).await;
            match transitions.iter().find_map(|transition| self.obstacle(transition, &present)) {
                None => return Ok(()),
                Some(obstacle) if Instant::now() >= deadline => return Err(obstacle),
                Some(_) => sleep(TICK).await,
            }
        }
    }

    /// Returns the fit members that answer now, and whose links with `home` work.
    pub(super) async fn present_for(&self, home: Option<RegionId>) -> Vec<RegionId> {
        let replicas = &self.replicas;
        let own = self.replicas.own.region;
        let ask_home = async {
            let home = home.filter(|home| *home != own && replicas.is_usable(*home))?;
            let probe = Probe::default();
            let deadline = Instant::now() + ROUND;
            replicas.probe(home, &probe, deadline).await.ok().map(|_| home)
        };
        let (replies, answered) = tokio::join!(replicas.poll(home, ROUND), ask_home);
        let linked = replies.iter().filter(|reply| reply.silence_ms <= replicas.silence_ms_max);
        let all = linked.map(|reply| reply.replica.region).chain(answered).chain([own]);
        let members = replicas.membership.members();
        all.filter(|region| replicas.is_fit(*region) && !members.is_joining(*region)).collect()
    }

    pub(super) fn obstacle(
        &self,
        change: &TableTransition<'_>,
        present: &[RegionId],
    ) -> Option<Obstacle> {
        let TableTransition { before, after, needs_former } = change;
        let replicas = &self.replicas;
        let lacks = |needed| {
            let shortfall = || replicas.shortfall(needed, present.to_vec());
            (present.len() < needed).then(|| Obstacle::Quorum(shortfall()))
        };
        if let Some(home) = after.shape.strategy.home()
            && let Some(takeover) = after.reign.takeover
        {
            let former = after.reign.holder.map(|holder| holder.replica.region);
            if !present.contains(&home) {
                return Some(Obstacle::Target(home, replicas.cause(home)));
            }
            if let Some(absent) = former.filter(|it| *needs_former && !present.contains(it)) {
                let cause = if replicas.is_fit(absent) {
                    format!("its link with {home} is down")
                } else {
                    replicas.cause(absent)
                };
                return Some(Obstacle::Home(absent, cause));
            }
            let members = replicas.membership.members().members().len();
            if !former.is_some_and(|former| present.contains(&former))
                && let Some(obstacle) = lacks(after.reign.answers_needed(takeover, members))
            {
                return Some(obstacle);
            }
        }
        // A table that already lacks regions may change, because that can be the remedy.
        let needed = self.regions_needed(after.shape.strategy, before);
        lacks(needed).filter(|_| needed > self.regions_needed(before.shape.strategy, before))
    }

    /// Returns the number of regions that requests to `table` need under `strategy`.
    fn regions_needed(&self, strategy: Strategy, table: &TableDefinition) -> usize {
        let members = self.replicas.membership.members();
        match strategy {
            Strategy::MultiLeader => 1,
            Strategy::LeaderFollower(it) => table.reign.redundancy(it.acks, &members).copies,
            Strategy::Quorum(quorum) => {
                let quorum = quorum.among(members.members().len());
                quorum.w.max(quorum.r)
            }
        }
    }
}
