//! One region gathers the reports of all others. `tombolo status` and the doctor ask it for those of each space.

use std::{panic, thread};

use tombolo_bodies::cluster::ClusterBody;
use tombolo_bodies::tables::{TableBody, TablesBody};
use tombolo_findings::{ClusterStatus, ExaminedSpace};
use tombolo_replication::space::SpaceName;

use super::CommandContext;
use crate::client::{Address, CliClient, RestCall, RestTarget};
use crate::failure::CliError;

/// The admin listener that gathers the reports.
pub(super) struct AskedRegion<'a> {
    client: &'a CliClient,
    pub(super) admin: Address,
}

impl<'a> AskedRegion<'a> {
    pub(super) fn new(cx: &'a CommandContext<'_>) -> Self {
        Self { client: &cx.client, admin: cx.options.admin().or_https_if(cx.options.ca.is_some()) }
    }

    /// Reads the reports of `space`. The listener belongs to `region`, if that is known.
    pub(super) fn gather(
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
            Err(CliError::Refused(problem))
                if matches!(problem.code(), Some("catching_up" | "not_ready")) =>
            {
                Vec::new()
            }
            reply => reply?.read::<TablesBody>()?.tables,
        };
        Ok((status, tables))
    }

    /// Asks the spaces at once, so that the waits for a silent region do not add up.
    pub(super) fn gather_others(
        &self,
        status: &ClusterStatus,
        only: Option<SpaceName>,
    ) -> Vec<ExaminedSpace> {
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
