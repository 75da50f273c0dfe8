//! A backup names its space by an id. During the restore of a table the region may run, so its stored list cannot
//! be read. The cluster that gets the table is asked instead.

use std::collections::BTreeMap;

use tombolo_bodies::settings::SettingsBody;
use tombolo_bodies::spaces::SpacesBody;

use crate::cli::Restore;
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;

/// The facts on the running cluster that the caller's token may read.
#[derive(Debug, Default)]
pub(crate) struct RunningCluster {
    /// Its `cluster.id`.
    pub(crate) id: Option<String>,
    /// The names of its spaces, by their ids.
    pub(super) names: BTreeMap<String, String>,
}

impl RunningCluster {
    /// Asks only for the search for a table in a space.
    pub(crate) fn ask(cx: &CommandContext<'_>, arguments: &Restore) -> Result<Self, CliError> {
        let mut cluster = Self::default();
        if !arguments.searches() || arguments.table.is_none() || cx.options.space().is_none() {
            return Ok(cluster);
        }
        let admin = cx.options.admin();
        let get = |path| match cx.client.send(RestCall::new("GET", &admin, RestTarget::at(path))) {
            // A restore needs neither the admin listener nor the right to monitor.
            Err(
                CliError::Refused(ProblemReply { status: 400..=499, .. })
                | CliError::Unreachable { .. }
                | CliError::Handshake { .. },
            ) => Ok(None),
            reply => reply.map(Some),
        };
        if let Some(reply) = get("/v1/spaces")? {
            let spaces = reply.read::<SpacesBody>()?.spaces.into_iter();
            cluster.names = spaces.filter_map(|space| Some((space.id?, space.name))).collect();
        }
        if let Some(reply) = get("/v1/settings")? {
            let mut settings = reply.read::<SettingsBody>()?.settings.into_iter();
            cluster.id = settings.find(|it| it.key == "cluster.id").map(|it| it.value);
        }
        Ok(cluster)
    }
}
