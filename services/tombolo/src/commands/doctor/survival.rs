//! This check finds the tables that would stop if one region were lost.
//!
//! It does not report that a lost disk takes its unshipped writes with it: every table without a write concern
//! accepts that.

use super::finding::Finding;
use super::report::{Cluster, Strategy, Table};

/// The fewest voters of which a majority is left after a loss.
const VOTERS_NEEDED: usize = 3;

pub(super) fn check(cluster: &Cluster, tables: &[Table]) -> Vec<Finding> {
    let Some(asked) = cluster.regions.first() else { return Vec::new() };
    let members = asked.members.members.len();
    if members == 1 && !tables.is_empty() {
        return vec![Finding::warning(
            "tables",
            format!("{} holds the only copy of all tables", asked.name()),
            "Add a region; see docs/operating/add-a-region.md.",
        )];
    }
    let voters = members + asked.members.agreement.witnesses.len();
    tables.iter().filter_map(|table| check_table(table, voters)).collect()
}

fn check_table(Table { name, strategy }: &Table, voters: usize) -> Option<Finding> {
    let alter = |options| format!("Run `tombolo tables alter {name} {options}`.");
    let (effect, remedy) = match strategy {
        Strategy::LeaderFollower { home, .. } if voters < VOTERS_NEEDED => (
            format!("takes no writes if {home} is lost: one voter of two cannot fail it over"),
            "Add a witness or a third region; see docs/agreement.md.".to_owned(),
        ),
        Strategy::LeaderFollower { acks, .. } if acks == "sync" => (
            "takes no writes if a follower is lost: sync waits for all".to_owned(),
            alter("--acks semi_sync"),
        ),
        Strategy::LeaderFollower { home, acks, failover_after_ms: None } => (
            format!("takes no writes if {home} is lost, until you fail it over"),
            alter(if acks == "async" { "--acks semi_sync" } else { "--failover-after-ms 1500" }),
        ),
        Strategy::Quorum { n, w, r } if w.max(r) >= n => (
            format!("fails requests if any region is lost: w={w} and r={r} need all {n}"),
            if *n > 2 {
                alter("--preset balanced")
            } else {
                "Add a third region; see docs/operating/add-a-region.md.".to_owned()
            },
        ),
        _ => return None,
    };
    Some(Finding::warning("tables", format!("table {name} {effect}"), remedy))
}
