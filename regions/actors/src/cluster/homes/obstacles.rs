//! A change of home or strategy is refused if it could not complete, since nobody serves during a takeover.
//!
//! The check asks every member about its link with the new home, which must also [keep up](super::keeping_up). Regions
//! that fail later can still stall a takeover.

use tokio::time::{Instant, sleep};
use tombolo_causality::RegionId;
use tombolo_protocol::Probe;
use tombolo_replication::{Strategy, TableDefinition, Takeover};

use super::keeping_up::Poll;
use super::{Homes, ROUND, TICK};
use crate::error::{LAGGING, Obstacle};

/// A table before and after a change.
pub(super) struct TableTransition<'a> {
    pub(super) before: &'a TableDefinition,
    pub(super) after: TableDefinition,
    /// The kind of move that the operator has asked for, or `None` for a change of the definition.
    pub(super) kind: Option<Takeover>,
}

impl Homes {
    /// Checks changes that all lead to the same home, or to none.
    pub(super) async fn check(&self, transitions: &[TableTransition<'_>]) -> Result<(), Obstacle> {
        let Some(first) = transitions.first() else { return Ok(()) };
        // A link that has just come back needs a moment.
        let deadline = Instant::now() + ROUND;
        let poll = loop {
            let poll = self.present_for(first.after.shape.strategy.home()).await;
            let present = poll.regions();
            match transitions.iter().find_map(|transition| self.obstacle(transition, &present)) {
                None => break poll,
                Some(obstacle) if Instant::now() >= deadline => return Err(obstacle),
                Some(_) => sleep(TICK).await,
            }
        };
        for TableTransition { before, after, kind } in transitions {
            if let Some(home) = after.shape.strategy.home()
                && before.shape.strategy.home() != Some(home)
                && kind.is_none_or(|kind| kind == Takeover::Planned)
                && self.first_to_keep_up(after, &[home], &poll).await.is_none()
            {
                return Err(Obstacle::Target(home, LAGGING.to_owned()));
            }
        }
        Ok(())
    }

    /// Polls the fit members that answer now, and whose links with `home` work.
    pub(super) async fn present_for(&self, home: Option<RegionId>) -> Poll {
        let replicas = &self.replicas;
        let own = self.replicas.own.region;
        let ask_home = async {
            let home = home.filter(|home| *home != own && replicas.is_usable(*home))?;
            let probe = Probe::default();
            let deadline = Instant::now() + ROUND;
            replicas.probe(home, &probe, deadline).await.ok().map(|probed| probed.reply)
        };
        let (poll, of_home) = tokio::join!(self.poll(home), ask_home);
        let linked = poll.replies.into_iter().filter(|it| it.silence_ms <= replicas.silence_ms_max);
        let members = replicas.membership.members();
        let counts = |region| replicas.is_fit(region) && !members.is_joining(region);
        Poll::new(linked.chain(of_home).filter(|reply| counts(reply.replica.region)).collect())
    }

    pub(super) fn obstacle(
        &self,
        change: &TableTransition<'_>,
        present: &[RegionId],
    ) -> Option<Obstacle> {
        let TableTransition { before, after, kind } = change;
        let needs_former = *kind == Some(Takeover::Planned);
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
            if let Some(absent) = former.filter(|it| needs_former && !present.contains(it)) {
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
