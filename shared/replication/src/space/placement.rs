//! The nodes of a region share out the leases of its spaces, without a coordinator.
//!
//! Each node applies these rules to the announcements of all. A vacant lease goes to the node with the least load,
//! and a held one moves only if that narrows a gap. For example, a fourth node turns 3, 3, 2, 0 into 2, 2, 2, 2 with
//! two moves. Nodes that disagree lose only time, because the database decides who holds a lease.
//!
//! The load counts spaces, because their traffic would keep leases moving. Rendezvous hashing would need no
//! announcements, but it spreads eight spaces evenly over four nodes in only 4% of cases.

use core::cmp::Reverse;
use core::time::Duration;

use serde::{Deserialize, Serialize};

/// The load of a space. `default` counts 1, so it only decides between nodes with equally many spaces.
const SPACE_LOAD: usize = 2;

/// A node's relation to one lease. The candidates come first, the best one ahead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// It asks for the lease, and has watched it long enough to keep the incarnation.
    Watching,
    /// It asks for the lease, or is about to.
    #[default]
    Waiting,
    /// It asks for the lease, but the space has lately failed on it.
    Failed,
    /// It has the lease, and does not serve yet.
    Starting,
    /// It serves the space.
    Holding,
    /// It serves the space, which came back after its last release.
    Keeping,
    /// It does not ask for the lease.
    #[serde(other)]
    Absent,
}

impl Standing {
    /// Returns true if the node asks for the lease.
    pub fn is_candidate(self) -> bool {
        matches!(self, Self::Watching | Self::Waiting | Self::Failed)
    }

    /// Returns true if the node has the lease.
    pub fn is_holder(self) -> bool {
        matches!(self, Self::Starting | Self::Holding | Self::Keeping)
    }
}

/// The leases of one node.
#[derive(Clone, Debug)]
pub struct NodeLeases {
    /// True if it holds the lease of `default`.
    pub holds_default: bool,
    /// True if it has been up for a while.
    pub is_settled: bool,
    /// One standing for each space, in the order of the list.
    pub standings: Vec<Standing>,
}

impl NodeLeases {
    fn load(&self) -> usize {
        let held = self.standings.iter().filter(|standing| standing.is_holder()).count();
        SPACE_LOAD * held + usize::from(self.holds_default)
    }
}

/// The live nodes of a region, in an order that all of them share. Nodes and spaces are known by their positions.
#[derive(Clone, Debug)]
pub struct Placement(pub Vec<NodeLeases>);

impl Placement {
    /// Returns the number of nodes that come before `node` once the lease of `space` is vacant.
    pub fn rank(mut self, space: usize, node: usize) -> usize {
        for earlier in 0..space {
            if !self.standings(earlier).any(Standing::is_holder)
                && let Some(&first) = self.candidates(earlier).first()
            {
                self.0[first].standings[earlier] = Standing::Starting;
            }
        }
        self.candidates(space).into_iter().take_while(|other| *other != node).count()
    }

    /// Returns the one space whose holder should release it now.
    pub fn next_release(&self) -> Option<usize> {
        let spaces = 0..self.0.first()?.standings.len();
        if spaces.clone().any(|space| self.is_moving(space)) {
            return None;
        }
        let gaps = spaces.filter_map(|space| Some((Reverse(self.gap(space)?), space)));
        gaps.min().map(|(_, space)| space)
    }

    /// Returns the difference in load between the holder of `space` and its successor, if a move would narrow it.
    fn gap(&self, space: usize) -> Option<usize> {
        let holder = self.0.iter().find(|node| node.standings[space] == Standing::Holding)?;
        let is_ready =
            |node: &&NodeLeases| node.is_settled && node.standings[space] == Standing::Watching;
        let least = self.0.iter().filter(is_ready).map(NodeLeases::load).min()?;
        let gap = holder.load().saturating_sub(least);
        (gap > SPACE_LOAD).then_some(gap)
    }

    /// A space that fails on all nodes does not count, or it would hold up the others for ever.
    fn is_moving(&self, space: usize) -> bool {
        let is_wanted = self.standings(space).any(|standing| standing < Standing::Failed);
        let holders: Vec<_> =
            self.standings(space).filter(|standing| standing.is_holder()).collect();
        is_wanted && !matches!(holders[..], [Standing::Holding | Standing::Keeping])
    }

    /// Returns the nodes that ask for the lease of `space`, the best one first.
    fn candidates(&self, space: usize) -> Vec<usize> {
        let mut nodes: Vec<_> = (0..self.0.len()).collect();
        nodes.retain(|node| self.0[*node].standings[space].is_candidate());
        nodes.sort_by_key(|node| (self.0[*node].standings[space], self.0[*node].load()));
        nodes
    }

    fn standings(&self, space: usize) -> impl Iterator<Item = Standing> {
        self.0.iter().map(move |node| node.standings[space])
    }
}

/// The time for which a move is not tried again. It grows while its cause repeats. Times count from any fixed moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct MovePause {
    length: Duration,
    until: Duration,
}

impl MovePause {
    const GROWTH: u32 = 4;
    const LONGEST: Duration = Duration::from_hours(24);
    /// A pause is forgotten this long after its end.
    const MEMORY: Duration = Duration::from_hours(1);

    /// Begins a pause of at least `shortest`, unless one lasts.
    pub fn begin(&mut self, now: Duration, shortest: Duration) {
        if self.lasts(now) {
            return;
        }
        if now > self.until + Self::MEMORY {
            self.length = Duration::ZERO;
        }
        self.length = (Self::GROWTH * self.length).min(Self::LONGEST).max(shortest);
        self.until = now + self.length;
    }

    /// Returns true until the pause has ended.
    pub fn lasts(&self, now: Duration) -> bool {
        now < self.until
    }
}

#[cfg(test)]
mod tests;
