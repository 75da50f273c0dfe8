//! Only `default` has a registry. A node's entry there also describes its part in all other spaces.

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;
use tombolo_replication::space::placement::Standing;
use tombolo_replication::space::{CopyReport, CopyState, CopyStatus, SpaceCopy, SpaceId};

/// The cause of a failure is cut to this size.
const CAUSE_BYTES: usize = 400;

/// A node's part in the spaces beside `default`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSpaces {
    /// True if it has been up for long enough to be given leases that others hold.
    pub is_settled: bool,
    /// The leases that it holds or asks for.
    pub leases: Vec<SpaceLease>,
    /// Its reports.
    pub reports: Vec<SpaceReport>,
}

/// A node's part in the lease of one space.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpaceLease {
    /// The space's id.
    pub space: u64,
    /// True for the lease of the space's witness.
    pub is_witness: bool,
    /// The id under which the node holds the lease, or asks for it.
    pub id: u64,
    /// Its standing.
    pub standing: Standing,
    /// True if it answers reads of the space itself.
    pub serves_reads: bool,
    /// Its Redis listener for the space.
    pub redis: Option<String>,
    /// Its Sentinel listener for the space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sentinel: Option<String>,
}

/// The stored form of a [`CopyReport`]. States are words, so that a later release can add some.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpaceReport {
    space: u64,
    status: String,
    cause: String,
    finished: Vec<(RegionId, String, u64)>,
}

impl From<&CopyReport> for SpaceReport {
    fn from(report: &CopyReport) -> Self {
        let (status, cause) = match &report.status {
            CopyStatus::Starting => ("starting", ""),
            CopyStatus::Serving => ("serving", ""),
            CopyStatus::Standby => ("standby", ""),
            CopyStatus::Stopped => ("stopped", ""),
            CopyStatus::Failed(cause) => {
                ("failed", &cause[..cause.floor_char_boundary(CAUSE_BYTES)])
            }
        };
        let stored = |copy: &SpaceCopy| (copy.region, copy.state.name().to_owned(), copy.since);
        Self {
            space: report.space.0,
            status: status.to_owned(),
            cause: cause.to_owned(),
            finished: report.finished.iter().map(stored).collect(),
        }
    }
}

impl From<&SpaceReport> for CopyReport {
    fn from(report: &SpaceReport) -> Self {
        let status = match report.status.as_str() {
            "serving" => CopyStatus::Serving,
            "standby" => CopyStatus::Standby,
            "stopped" => CopyStatus::Stopped,
            "failed" => CopyStatus::Failed(report.cause.clone()),
            _ => CopyStatus::Starting,
        };
        let finished = report.finished.iter().filter_map(|(region, name, since)| {
            let state = CopyState::ALL.into_iter().find(|state| state.name() == name)?;
            Some(SpaceCopy { region: *region, state, since: *since })
        });
        Self { space: SpaceId(report.space), status, finished: finished.collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spaces_of_an_entry_have_the_documented_format() {
        let copy = SpaceCopy { region: "a".parse().unwrap(), state: CopyState::Erasing, since: 3 };
        let status = CopyStatus::Failed("full".to_owned());
        let report = CopyReport { space: SpaceId(7), status, finished: vec![copy] };
        let lease = SpaceLease { space: 7, id: 9, ..SpaceLease::default() };
        let spaces =
            NodeSpaces { is_settled: true, leases: vec![lease], reports: vec![(&report).into()] };
        let golden = r#"{"is_settled":true,"leases":[{"space":7,"is_witness":false,"id":9,"standing":"waiting","serves_reads":false,"redis":null}],"reports":[{"space":7,"status":"failed","cause":"full","finished":[["a","erasing",3]]}]}"#;
        assert_eq!(serde_json::to_string(&spaces).unwrap(), golden);

        let later: NodeSpaces = serde_json::from_str(&golden.replace("waiting", "new")).unwrap();
        assert_eq!(later.leases[0].standing, Standing::Absent);
        assert_eq!(CopyReport::from(&later.reports[0]), report);
    }
}
