//! Asks a living region which changes its cluster has, and for the totals of counters.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use tombolo_bodies::conflicts::HistoryBody;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_region::StoppedRegion;
use tombolo_replication::fork::start_ids;
use tombolo_server::unshipped::{CounterTotals, LivingCluster};
use tombolo_storage::RefusedWrites;

use super::survey::{ShippingSurvey, StoppedHistory};
use crate::client::{Address, CliClient, ProblemReply, RestCall, RestTarget};
use crate::failure::CliError;

/// The members, as one of them reports them.
#[derive(Debug)]
pub(super) struct ReportedCluster<'a> {
    client: &'a CliClient,
    admin: Address,
    vector: VersionVector,
    fork_points: BTreeMap<ReplicaId, u64>,
    /// False if the called region lags, or has failed to answer.
    tells_totals: bool,
    /// The reasons why the export may list too much or too little.
    pub(super) warnings: Vec<String>,
}

impl<'a> ReportedCluster<'a> {
    /// Refuses a region at `admin` that is no member of the cluster of `stopped`.
    pub(super) fn ask(
        client: &'a CliClient,
        admin: Address,
        stopped: &StoppedRegion,
        refused: Option<RefusedWrites>,
    ) -> Result<Self, CliError> {
        let get = |path| client.send(RestCall::new("GET", &admin, RestTarget::at(path)));
        let called = get("/v1/region")?.read()?;
        let cluster = get("/v1/cluster")?.read()?;
        let history = StoppedHistory {
            identity: &stopped.identity,
            held: stopped.view.vector(),
            starts: start_ids(stopped.view.catalog().starts()),
            refused,
        };
        let survey = ShippingSurvey::new(history, called, cluster).map_err(|error| {
            CliError::BadResponse { url: admin.to_string(), detail: error.to_string() }
        })?;
        if let Some(detail) = survey.refusal() {
            return Err(CliError::ExportRefused { detail });
        }
        Ok(Self {
            client,
            admin,
            tells_totals: !survey.called_lags(),
            warnings: survey.warnings(),
            vector: survey.vector,
            fork_points: survey.fork_points,
        })
    }

    fn read_totals(&self, table: &str, key: &str) -> Result<CounterTotals, CliError> {
        let history =
            RestTarget::item(table, key).segment("history").with("consistency", "eventual");
        let reply = match self.client.send(RestCall::new("GET", &self.admin, history)) {
            Err(CliError::Refused(ProblemReply { status: 404, .. })) => {
                return Ok(CounterTotals::new());
            }
            reply => reply?,
        };
        let mut totals = CounterTotals::new();
        for (replica, total) in reply.read::<HistoryBody<IgnoredAny>>()?.totals.unwrap_or_default()
        {
            let (Ok(replica), Ok(total)) = (replica.parse(), total.parse()) else {
                let detail = "a counter's totals are malformed".to_owned();
                return Err(CliError::BadResponse { url: self.admin.to_string(), detail });
            };
            totals.insert(replica, total);
        }
        Ok(totals)
    }
}

impl LivingCluster for ReportedCluster<'_> {
    fn vector(&self) -> &VersionVector {
        &self.vector
    }

    fn totals(&mut self, table: &str, key: &str) -> Option<CounterTotals> {
        if !self.tells_totals {
            return None;
        }
        match self.read_totals(table, key) {
            // The total of a forked replica includes the increments of the other history.
            Ok(totals) if totals.keys().any(|it| self.fork_points.contains_key(it)) => None,
            Ok(totals) => Some(totals),
            Err(failure) => {
                self.tells_totals = false;
                self.warnings.push(format!(
                    "some amounts are unknown, because a counter of {table} cannot be read: {failure}"
                ));
                None
            }
        }
    }
}
