//! Lists the measured configurations and read levels with their guarantees.

use core::fmt;

use serde_json::{Value, json};

/// The regions. The first is the home of every leader-follower table.
pub(super) const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];

/// The bound that `bounded` reads ask for.
pub(super) const STALENESS_BOUND_MS: u32 = 500;

const LEVELS: [&str; 7] =
    ["eventual", "read_your_writes", "monotonic_reads", "session", "bounded", "quorum", "strong"];

/// A strategy with its parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Configuration {
    MultiLeader { w: usize },
    LeaderFollower { acks: &'static str },
    Quorum { w: usize, r: usize, ordered: bool },
}

/// The only configuration with a home and no automatic failover.
pub(super) const ASYNC: Configuration = Configuration::LeaderFollower { acks: "async" };

pub(super) const CONFIGURATIONS: [Configuration; 9] = [
    Configuration::MultiLeader { w: 1 },
    Configuration::MultiLeader { w: 2 },
    ASYNC,
    Configuration::LeaderFollower { acks: "semi_sync" },
    Configuration::LeaderFollower { acks: "sync" },
    Configuration::Quorum { w: 2, r: 2, ordered: true },
    Configuration::Quorum { w: 1, r: 3, ordered: true },
    Configuration::Quorum { w: 3, r: 1, ordered: true },
    Configuration::Quorum { w: 1, r: 1, ordered: false },
];

impl Configuration {
    /// The path of its table.
    pub(super) fn path(self) -> String {
        format!("/v1/tables/{}", self.to_string().to_lowercase().replace([' ', '='], "-"))
    }

    pub(super) fn definition(self) -> Value {
        let strategy = match self {
            Self::MultiLeader { .. } => json!({"mode": "multi_leader"}),
            Self::LeaderFollower { acks } => {
                json!({"mode": "leader_follower", "home": REGIONS[0], "acks": acks})
            }
            Self::Quorum { w, r, ordered } => {
                json!({"mode": "quorum", "n": REGIONS.len(), "w": w, "r": r, "ordered": ordered})
            }
        };
        json!({"type": "register", "strategy": strategy})
    }

    pub(super) fn has_home(self) -> bool {
        matches!(self, Self::LeaderFollower { .. })
    }

    /// The read levels that it offers, weakest first.
    pub(super) fn levels(self) -> impl Iterator<Item = &'static str> {
        LEVELS.into_iter().filter(move |level| *level != "strong" || self.has_home())
    }

    /// The number of regions that hold a write when it is acknowledged.
    pub(super) fn copies(self) -> usize {
        match self {
            Self::MultiLeader { w } | Self::Quorum { w, .. } => w,
            Self::LeaderFollower { acks: "sync" } => REGIONS.len(),
            Self::LeaderFollower { acks: "semi_sync" } => 2,
            Self::LeaderFollower { .. } => 1,
        }
    }

    /// Returns true if a read at `level` must see the session's acknowledged writes.
    pub(super) fn guarantees_freshness(self, level: &str) -> bool {
        let asked = match (level, self) {
            ("read_your_writes" | "session" | "strong", _) => return true,
            ("quorum", Self::Quorum { r, .. }) => r,
            ("quorum", _) => REGIONS.len() / 2 + 1,
            _ => 1,
        };
        self.copies() + asked > REGIONS.len()
    }
}

impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MultiLeader { w } => write!(f, "multi_leader w={w}"),
            Self::LeaderFollower { acks } => write!(f, "leader_follower {acks}"),
            Self::Quorum { w, r, ordered: true } => write!(f, "quorum W={w} R={r}"),
            Self::Quorum { w, r, ordered: false } => write!(f, "quorum W={w} R={r} unordered"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_read_must_be_fresh_exactly_if_it_overlaps_the_write() {
        let fresh =
            CONFIGURATIONS.map(|configuration| configuration.guarantees_freshness("quorum"));
        assert_eq!(fresh, [false, true, false, true, true, true, true, true, false]);
    }
}
