//! This check finds the tables that would stop if one region were lost.
//!
//! It is silent while a member is away. The alarms then say which tables have stopped, and a change of their
//! definition would not mend that. Nor does it report that a lost disk takes its unshipped writes with it: every
//! table without a write concern accepts that.

use tombolo_bodies::links::LinkBody;
use tombolo_bodies::tables::{StrategyBody, TableBody};

use crate::check::Check;
use crate::finding::{Finding, Remedy, RemedyAction};
use crate::status::ClusterStatus;

/// The fewest voters of which a majority is left after a loss.
const VOTERS_NEEDED: usize = 3;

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
        "docs/operating/add-a-region.md"
    } else {
        "docs/operating/change-a-space.md"
    }
}

fn check_table(status: &ClusterStatus, table: &TableBody, voters: usize) -> Option<Finding> {
    let name = &table.name;
    let risk = |effect: &str, advice: &str| {
        Finding::warning(Check::Tables, format!("table {name} {effect}"), advice)
    };
    let altering = |risk: Finding, option: &str, value: &str| {
        let command = status.command(&["tables", "alter"]).arg(name).option(option, value);
        let action = RemedyAction::Alter { table: name.clone() };
        Finding { remedies: vec![Remedy { action, command }], ..risk }
    };
    Some(match &table.strategy {
        StrategyBody::LeaderFollower { home, .. } if voters < VOTERS_NEEDED => risk(
            &format!("takes no writes if {home} is lost: one voter of two cannot fail it over"),
            "Add a witness or a third region; see docs/reference/agreement.md.",
        ),
        StrategyBody::LeaderFollower { acks, .. } if acks == "sync" => {
            let effect = "takes no writes if a follower is lost: sync waits for all";
            altering(risk(effect, "Let it wait for fewer followers."), "--acks", "semi_sync")
        }
        StrategyBody::LeaderFollower { home, acks, failover_after_ms: None, .. } => {
            let effect = format!("takes no writes if {home} is lost, until you fail it over");
            let risk = risk(&effect, "Let it fail over by itself.");
            if acks == "async" {
                altering(risk, "--acks", "semi_sync")
            } else {
                altering(risk, "--failover-after-ms", "1500")
            }
        }
        StrategyBody::Quorum { n, w, r, .. } if w.max(r) >= n => {
            let effect =
                format!("fails requests if any region is lost: w={w} and r={r} need all {n}");
            if *n > 2 {
                altering(risk(&effect, "Let a majority answer."), "--preset", "balanced")
            } else {
                risk(&effect, &format!("Add a third region; see {}.", page_on_additions(status)))
            }
        }
        _ => return None,
    })
}
