//! The reports of `default` list the other spaces. The doctor examines all of them, or the one that --space names.

use tombolo_bodies::tables::TableBody;
use tombolo_findings::format::{counted, period};
use tombolo_findings::{ClusterStatus, Survey};
use tombolo_replication::space::SpaceName;

use super::Examination;
use crate::commands::CommandContext;
use crate::commands::gathering::AskedRegion;
use crate::failure::CliError;

pub(super) fn examine(cx: &CommandContext<'_>) -> Result<Examination, CliError> {
    let asked = AskedRegion::new(cx);
    let default = asked.gather(SpaceName::default(), None);
    let is_listed = |space: SpaceName| {
        let mut listed = default.iter().flat_map(|(status, _)| status.listed_spaces());
        listed.any(|listed| listed.name == space.as_str())
    };
    let (status, tables) = match cx.options.space() {
        // The token may cover only this space.
        Some(space) if !is_listed(space) => asked.gather(space, None)?,
        _ => default?,
    };
    let others = asked.gather_others(&status, cx.options.space);
    let Survey { alarms: mut findings, risks } = Survey::new(&status, &tables, &others);
    findings.extend(risks);
    let examined = others.into_iter().filter(|space| space.reports.is_ok()).map(|space| space.name);
    let spaces = examined.chain(cx.options.space().map(|space| space.to_string())).collect();
    Ok(Examination { subject: subject(&status, &tables), spaces, findings })
}

fn subject(status: &ClusterStatus, tables: &[TableBody]) -> String {
    let backup = match status.current().filter_map(|(_, region)| region.backup_age()).min() {
        Some(age) => format!("the newest backup is {} old", period(age)),
        None => "no backup yet".to_owned(),
    };
    let mut remarks = vec![backup];
    for (report, region) in status.current() {
        if let nodes @ [holder, ..] = region.database_nodes() {
            let nodes = counted(nodes.len() as u64, "node");
            remarks
                .push(format!("{} has {nodes}, and {} holds its lease", report.name, holder.name));
        }
    }
    let regions = counted(status.current().count() as u64, "region");
    format!("{regions} and {} ({})", counted(tables.len() as u64, "table"), remarks.join("; "))
}
