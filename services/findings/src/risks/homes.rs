//! This check finds the tables that are away from their declared homes, and could move back.
//!
//! Each step of a rolling restart leaves such tables, and scripts run the doctor between the steps. So the finding
//! is only a notice.

use tombolo_bodies::tables::TableBody;

use crate::alarms::homes::is_fit;
use crate::check::Check;
use crate::finding::{Finding, Severity};
use crate::remedy::Remedy;
use crate::status::ClusterStatus;

pub(super) fn check(status: &ClusterStatus, table: &TableBody) -> Option<Finding> {
    let name = &table.name;
    let home = table.home()?;
    let declared = table.away_from()?;
    // A planned move needs both regions. The alarms report one that is missing.
    if !is_fit(status.report(declared)?.current()?) || status.is_lost(home) {
        return None;
    }
    let command = status.confine(status.command(&["failover", "--back"]).arg(name));
    let problem =
        format!("table {name} has its home in {home}, away from its declared home {declared}");
    let group = table.group().map(|group| format!(", with its group {group}")).unwrap_or_default();
    let advice = format!(
        "To keep it there, run `tombolo tables alter {name} --home {home}`. Otherwise move it back{group}."
    );
    Some(Finding {
        remedies: vec![Remedy { command, ..Remedy::fail_over(status, table, declared, "planned") }],
        ..Finding::new(Severity::Notice, Check::Tables, problem, advice)
    })
}
