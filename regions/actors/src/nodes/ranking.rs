//! All nodes ask for the lease of every space. Their ranks in the placement decide how long each waits.
//!
//! So a lease is taken even if the first node is dead too. `default` and witnesses go to the fastest node.

use core::future::pending;
use core::time::Duration;
use std::sync::Arc;

use tokio::time::sleep;
use tombolo_replication::space::placement::Standing;
use tombolo_replication::space::{Space, SpaceId};
use tombolo_storage::Lease;

use super::Nodes;
use crate::cluster::roster::candidacy::Candidacy;
use crate::error::StartError;

/// The first node waits for one more look, and so for fresh entries of the others.
const FIRST_DELAY: Duration = Duration::from_millis(20);
/// The time that each rank has to take a lease. Those from the last one on take their turn together.
const TURN: Duration = Duration::from_millis(600);
const LAST_RANK: u32 = 3;
/// The further time for the first node to hear of a new space.
const NEW_SPACE_DELAY: Duration = Duration::from_millis(1_500);
/// A holder releases a lease once so many checks in a row have asked for that.
const RELEASE_CHECKS: u32 = 3;
const RELEASE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Withdraws the candidacy of a node that stops asking for the lease.
struct WithdrawOnDrop<'a>(&'a Nodes);

impl Drop for WithdrawOnDrop<'_> {
    fn drop(&mut self) {
        self.0.change_candidacy(|candidacy| {
            if candidacy.own.standing.is_candidate() {
                candidacy.withdraw();
            }
        });
    }
}

impl Nodes {
    /// Waits for this node's turn to take the lease, and renews that until it ends.
    pub async fn acquire(&self) -> Result<Arc<Lease>, StartError> {
        let _withdraw = WithdrawOnDrop(self);
        let report = |standing| {
            self.change_candidacy(|candidacy| {
                candidacy.ask(self.node.id(), standing, self.node.holder());
            });
        };
        let lease = self.node.acquire_in_turn(&report, &|| self.delay()).await?;
        self.change_candidacy(|candidacy| candidacy.take(&lease));
        Ok(lease)
    }

    /// Returns when this holder should release its lease, to even out the load. It never does for `default`.
    pub async fn await_better_node(&self) {
        if self.settings.space.is_none() {
            return pending().await;
        }
        let roster = &self.process.roster;
        let mut checks = 0;
        while checks < RELEASE_CHECKS {
            sleep(RELEASE_CHECK_INTERVAL).await;
            let is_next = self.placed_spaces().is_some_and(|(spaces, own)| {
                let (placement, _) = roster.placement(&spaces, None);
                roster.is_current() && placement.next_release() == Some(own)
            });
            checks = if is_next { checks + 1 } else { 0 };
        }
        tracing::info!("releasing the lease to a node with fewer spaces");
        self.change_candidacy(Candidacy::release);
    }

    /// Returns the time for which this node leaves the lease to others, if it is free or its holder is dead.
    fn delay(&self) -> Duration {
        let Some((spaces, space)) = self.placed_spaces() else { return Duration::ZERO };
        let holder = self.node.holder();
        let (placement, own) = self.process.roster.placement(&spaces, holder);
        let is_new = holder.is_none()
            && placement.0.iter().all(|node| node.standings[space] != Standing::Watching);
        match u32::try_from(placement.rank(space, own)).unwrap_or(LAST_RANK).min(LAST_RANK) {
            0 => FIRST_DELAY,
            rank if is_new => NEW_SPACE_DELAY + rank * TURN,
            rank => rank * TURN,
        }
    }

    /// Returns the spaces whose leases are shared out, and the position of this one.
    fn placed_spaces(&self) -> Option<(Vec<SpaceId>, usize)> {
        let own = self.settings.space.filter(|_| !self.settings.is_witness())?.id;
        let list = self.process.spaces.get().list.clone()?;
        let runs = |space: &&Space| {
            space.copy(self.settings.region.name).is_some_and(|copy| copy.state.runs())
        };
        let spaces: Vec<_> = list.live().filter(runs).map(|space| space.id).collect();
        let position = spaces.iter().position(|id| *id == own)?;
        Some((spaces, position))
    }
}
