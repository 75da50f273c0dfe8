//! This check finds the tables that would stop if one region were lost.
//!
//! It is silent while a member is away. The alarms then say which tables have stopped, and a change of their
//! definition would not mend that. Nor does it report that a lost disk takes its unshipped writes with it: every
//! table without a write concern accepts that.

use tombolo_bodies::links::LinkBody;
use tombolo_bodies::tables::{StrategyBody, TableBody};

use crate::check::Check;
use crate::finding::Finding;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

/// The fewest voters of which a majority is left after a loss.
const VOTERS_NEEDED: usize = 3;

/// The reason why the loss of one region stops a table.
enum Weakness<'a> {
    /// No majority is left that could move the home, or stop waiting for a follower.
    TooFewVoters {
        home: &'a str,
    },
    SyncAcks,
    ManualFailover {
        home: &'a str,
        acks: &'a str,
    },
    QuorumOfAll {
        n: usize,
        w: usize,
        r: usize,
    },
}

impl<'a> Weakness<'a> {
    fn of(strategy: &'a StrategyBody, voters: usize) -> Option<Self> {
        Some(match strategy {
            StrategyBody::LeaderFollower { home, .. } if voters < VOTERS_NEEDED => {
                Self::TooFewVoters { home }
            }
            StrategyBody::LeaderFollower { acks, .. } if acks == "sync" => Self::SyncAcks,
            StrategyBody::LeaderFollower { home, acks, failover_after_ms: None, .. } => {
                Self::ManualFailover { home, acks }
            }
            &StrategyBody::Quorum { n, w, r, .. } if w.max(r) >= n => Self::QuorumOfAll { n, w, r },
            _ => return None,
        })
    }
}

/// Returns true if a table has fixed numbers that need each of several `members`, and would stop without one.
pub fn needs_every_member(strategy: &StrategyBody, members: usize, witnesses: usize) -> bool {
    let has_fixed_numbers = match strategy {
        StrategyBody::Quorum { preset, .. } => preset.is_none(),
        StrategyBody::LeaderFollower { acks, followers: Some(followers), .. } => {
            acks == "semi_sync" && followers + 1 >= members
        }
        _ => false,
    };
    members > 1 && has_fixed_numbers && Weakness::of(strategy, members + witnesses).is_some()
}

pub(super) fn check(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let Some(agreement) = status.agreement() else { return Vec::new() };
    if !status.own_links().iter().all(LinkBody::is_connected) {
        return Vec::new();
    }
    let members = status.reports.len();
    if members == 1 && !tables.is_empty() {
        return vec![Finding::warning(
            Check::Tables,
            format!("{} holds the only copy of all tables", status.own),
            format!("Add a region; see {}.", page_on_additions(status)),
        )];
    }
    let voters = members + agreement.witnesses.len();
    tables.iter().filter_map(|table| check_table(status, table, voters)).collect()
}

fn page_on_additions(status: &ClusterStatus) -> &'static str {
    if status.is_default() {
        "docs/operating/members.md#add-a-region"
    } else {
        "docs/operating/change-a-space.md"
    }
}

fn check_table(status: &ClusterStatus, table: &TableBody, voters: usize) -> Option<Finding> {
    let name = &table.name;
    let risk = |effect: &str, advice: &str| {
        Finding::warning(Check::Tables, format!("table {name} {effect}"), advice)
    };
    let altering = |risk: Finding, option: &str, value: &str, cost: &str| {
        let command = status.command(&["tables", "alter"]).arg(name).option(option, value);
        let action = RemedyAction::Alter { table: name.clone() };
        let remedy = Remedy::new(action, format!("Change {name}"), cost, command);
        Finding { remedies: vec![remedy], ..risk }
    };
    Some(match Weakness::of(&table.strategy, voters)? {
        Weakness::TooFewVoters { home } => risk(
            &format!("takes no writes if {home} is lost: one voter of two cannot fail it over"),
            "Add a witness or a third region; see docs/operating/members.md#add-a-witness.",
        ),
        Weakness::SyncAcks => {
            let effect = "takes no writes if a follower is lost: sync waits for all";
            let cost = "An acknowledged write may then be in only two regions.";
            altering(risk(effect, "Let it wait for fewer followers."), "--acks", "semi_sync", cost)
        }
        Weakness::ManualFailover { home, acks } => {
            let effect = format!("takes no writes if {home} is lost, until you fail it over");
            let risk = risk(&effect, "Let it fail over by itself.");
            if acks == "async" {
                altering(risk, "--acks", "semi_sync", "Each write then waits for a second region.")
            } else {
                let cost = "A short cut of the network can then move its home.";
                altering(risk, "--failover-after-ms", "1500", cost)
            }
        }
        Weakness::QuorumOfAll { n, w, r } => {
            let effect =
                format!("fails requests if any region is lost: w={w} and r={r} need all {n}");
            if n > 2 {
                let cost = "Both reads and writes then wait for a majority of regions.";
                altering(risk(&effect, "Let a majority answer."), "--preset", "balanced", cost)
            } else {
                risk(&effect, &format!("Add a third region; see {}.", page_on_additions(status)))
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn automatic_failover_with_a_witness_does_not_need_both_members() {
        let semi_sync = |failover_after_ms| StrategyBody::LeaderFollower {
            home: "a".to_owned(),
            acks: "semi_sync".to_owned(),
            followers: Some(1),
            failover_after_ms,
            group: None,
        };
        assert!(!needs_every_member(&semi_sync(Some(1_500)), 2, 1));
        assert!(needs_every_member(&semi_sync(Some(1_500)), 2, 0));
        assert!(needs_every_member(&semi_sync(None), 2, 1));
        assert!(!needs_every_member(&semi_sync(None), 3, 0));
    }

    #[test]
    fn only_a_fixed_quorum_of_all_needs_every_member() {
        let quorum = |n, r, preset| StrategyBody::Quorum { n, w: 1, r, ordered: true, preset };
        assert!(needs_every_member(&quorum(3, 3, None), 3, 1));
        assert!(!needs_every_member(&quorum(3, 2, None), 3, 0));
        assert!(!needs_every_member(&quorum(3, 3, Some("write_heavy".to_owned())), 3, 0));
        assert!(!needs_every_member(&quorum(1, 1, None), 1, 0));
    }
}
