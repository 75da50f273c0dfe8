//! One region gathers the reports of `default`, which list the other spaces. Each of those is then asked in the same way.

use std::{panic, thread};

use tombolo_bodies::cluster::ClusterBody;
use tombolo_bodies::tables::{TableBody, TablesBody};
use tombolo_findings::format::{counted, period};
use tombolo_findings::{ClusterStatus, ExaminedSpace, Survey};
use tombolo_replication::space::SpaceName;

use super::Examination;
use crate::client::{Address, CliClient, RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;

/// The admin listener that the doctor asks.
struct AskedRegion<'a> {
    client: &'a CliClient,
    admin: Address,
}

pub(super) fn examine(cx: &CommandContext<'_>) -> Result<Examination, CliError> {
    let admin = cx.options.admin().or_https_if(cx.options.ca.is_some());
    let asked = AskedRegion { client: &cx.client, admin };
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

impl AskedRegion<'_> {
    /// Reads the reports of `space`. The listener belongs to `region`, if that is known.
    fn gather(
        &self,
        space: SpaceName,
        region: Option<&str>,
    ) -> Result<(ClusterStatus, Vec<TableBody>), CliError> {
        let get = |path| {
            self.client
                .send(RestCall::new("GET", &self.admin, RestTarget::at(path)).in_space(space))
        };
        let cluster: ClusterBody = get("/v1/cluster")?.read()?;
        let answering = cluster.regions.first().map(|first| first.region.region.as_str());
        // An outsider could pass a remedy to another member than the one that it is meant for.
        let status = if space.is_default() || answering == region {
            ClusterStatus::gathered(cluster, self.admin.to_string())
        } else {
            ClusterStatus::from(cluster)
        };
        let tables = match get("/v1/tables") {
            // The region's own report has a finding for this.
            Err(CliError::Refused(problem)) if problem.code() == Some("catching_up") => Vec::new(),
            reply => reply?.read::<TablesBody>()?.tables,
        };
        Ok((status, tables))
    }

    /// Asks the spaces at once, so that the waits for a silent region do not add up.
    fn gather_others(&self, status: &ClusterStatus, only: Option<SpaceName>) -> Vec<ExaminedSpace> {
        let names = status.other_spaces().filter_map(|space| space.name.parse().ok());
        let names = names.filter(|name| only.is_none_or(|only| only == *name));
        let examine = |name: SpaceName| ExaminedSpace {
            name: name.to_string(),
            reports: self.gather(name, Some(&status.own)).map_err(|error| error.to_string()),
        };
        thread::scope(|scope| {
            let threads: Vec<_> = names.map(|name| scope.spawn(move || examine(name))).collect();
            let results = threads.into_iter().map(thread::ScopedJoinHandle::join);
            results
                .map(|result| result.unwrap_or_else(|cause| panic::resume_unwind(cause)))
                .collect()
        })
    }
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
