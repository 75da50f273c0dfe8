//! A remedy is one step that mends a finding. It has the same label and the same cost wherever it is shown.

use tombolo_bodies::tables::{StrategyBody, TableBody};

use crate::command::ShellCommand;
use crate::format;
use crate::status::ClusterStatus;

/// A step that mends a finding.
#[derive(Debug)]
pub struct Remedy {
    /// The step, for which the console offers a button.
    pub action: RemedyAction,
    /// The step in a few words, such as "Move orders to us-east". It has no full stop.
    pub label: String,
    /// The price of the step, in sentences.
    pub cost: String,
    /// The command that takes it.
    pub command: ShellCommand,
    /// The stopped tables that it lets write again.
    pub(crate) tables: Vec<String>,
}

/// The kinds of remedy.
#[derive(Debug)]
#[expect(missing_docs, reason = "the text of each variant names its fields")]
pub enum RemedyAction {
    /// The region `at` resumes its link to `peer`.
    Resume { at: String, peer: String },
    /// The home of `table` moves `to` a region. The `kind` is `planned`, `unplanned` or `forced`.
    FailOver { table: String, to: String, kind: &'static str },
    /// All tables of one home move.
    FailOverAll,
    /// The reachable regions form a new majority.
    Promote,
    /// An outsider becomes the witness of a space.
    AddWitness,
    /// The `member` leaves the cluster.
    Remove { member: String },
    /// The definition of `table` changes.
    Alter { table: String },
    /// The counter `key` of `table` is incremented.
    Increment { table: String, key: String },
    /// A double in the item `key` of `table` is corrected.
    Correct { table: String, key: String },
    /// The `function` that fails in `table` gets a new version.
    Install { function: String, table: String },
}

impl Remedy {
    pub(crate) fn new(
        action: RemedyAction,
        label: String,
        cost: impl Into<String>,
        command: ShellCommand,
    ) -> Self {
        Self { action, label, cost: cost.into(), command, tables: Vec::new() }
    }

    /// Returns the move of the home of `table` to the region `to`. The `kind` is `planned`, `unplanned` or `forced`.
    ///
    /// A forced move to the present home moves nothing. It lets writes go on without the absent followers.
    pub fn fail_over(
        status: &ClusterStatus,
        table: &TableBody,
        to: &str,
        kind: &'static str,
    ) -> Self {
        let name = &table.name;
        let command = status.command(&["failover"]).arg(name).option("--to", to);
        let command = match kind {
            "forced" => command.flag("--force"),
            "unplanned" => command.flag("--unplanned"),
            _ => command,
        };
        let action = RemedyAction::FailOver { table: name.clone(), to: to.to_owned(), kind };
        let names = status.reports.iter().map(|report| report.name.as_str());
        let absent: Vec<_> = names.filter(|name| !status.reaches(name)).collect();
        let remedy = if kind == "forced" && table.home() == Some(to) && !absent.is_empty() {
            let label = format!("Stop waiting for {}", format::list(&absent));
            Self::new(action, label, cost_of_deposing(status, &absent), command)
        } else {
            Self::new(action, format!("Move {name} to {to}"), cost_of_move(table, kind), command)
        };
        Self { tables: vec![name.clone()], ..remedy }
    }

    /// Returns the move that ends a stalled takeover of `table`. The `kind` is `planned` or `forced`.
    pub(crate) fn end_takeover(
        status: &ClusterStatus,
        table: &TableBody,
        to: &str,
        kind: &'static str,
    ) -> Self {
        let cost = match kind {
            "planned" => "No write is lost.",
            _ => "Even acknowledged writes may be missing until the other regions have caught up.",
        };
        let label = format!("Let {to} serve {}", table.name);
        Self { label, cost: cost.to_owned(), ..Self::fail_over(status, table, to, kind) }
    }

    /// Returns one move of all `tables` of the lost `home`. The `kind` is `unplanned` or `forced`.
    pub(crate) fn fail_over_all(
        status: &ClusterStatus,
        home: &str,
        tables: &[&TableBody],
        to: &str,
        kind: &'static str,
    ) -> Self {
        let command = status.command(&["failover"]).option("--from", home).option("--to", to);
        let command = command.flag(if kind == "forced" { "--force" } else { "--unplanned" });
        let most_exposed = tables.iter().max_by_key(|table| is_async(table));
        Self {
            action: RemedyAction::FailOverAll,
            label: format!("Move the tables of {home} to {to}"),
            cost: most_exposed.map(|table| cost_of_move(table, kind)).unwrap_or_default(),
            command: status.confine(command),
            tables: tables.iter().map(|table| table.name.clone()).collect(),
        }
    }
}

fn is_async(table: &TableBody) -> bool {
    matches!(&table.strategy, StrategyBody::LeaderFollower { acks, .. } if acks == "async")
}

fn cost_of_move(table: &TableBody, kind: &str) -> String {
    let home = table.home().unwrap_or("the old home");
    match kind {
        "planned" => "Writes wait for a moment. None is lost.".to_owned(),
        "forced" => format!("Even acknowledged writes may be missing until {home} returns."),
        _ if is_async(table) => {
            format!(
                "Writes that only {home} has are missing until it returns. They may then lose to newer ones, and show as conflicts."
            )
        }
        _ => format!("Writes that {home} has not acknowledged may be discarded."),
    }
}

fn cost_of_deposing(status: &ClusterStatus, absent: &[&str]) -> String {
    let copies = match status.reports.len() - absent.len() {
        1 => "1 copy".to_owned(),
        copies => format!("{copies} copies"),
    };
    let end = if absent.len() == 1 { "it returns" } else { "they return" };
    format!("Writes then have only {copies} until {end}.")
}
