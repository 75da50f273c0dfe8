//! A survey compares a stopped region with the reports of the members.
//!
//! A change counts as shipped if any member has it, so a region that lags gives the same answer as the others.

use std::collections::BTreeMap;

use tombolo_bodies::cluster::{ClusterBody, UnreachableRegionBody};
use tombolo_bodies::region::RegionBody;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_storage::Identity;

type BadReplica = <ReplicaId as std::str::FromStr>::Err;

#[derive(Debug)]
pub(super) struct ShippingSurvey<'a> {
    stopped: &'a Identity,
    /// The changes of the stopped region.
    held: &'a VersionVector,
    called: RegionBody,
    called_vector: VersionVector,
    cluster: ClusterBody,
    /// The changes that at least one member has.
    pub(super) vector: VersionVector,
}

impl<'a> ShippingSurvey<'a> {
    pub(super) fn new(
        stopped: &'a Identity,
        held: &'a VersionVector,
        called: RegionBody,
        cluster: ClusterBody,
    ) -> Result<Self, BadReplica> {
        let called_vector = parse_vector(&called.version_vector)?;
        let mut vector = called_vector.clone();
        for reports in cluster.regions.iter().filter(|reports| reports.region.is_member) {
            vector.join(&parse_vector(&reports.region.version_vector)?);
            for removed in &reports.members.removed {
                vector.join(&parse_vector(&removed.last)?);
            }
        }
        Ok(Self { stopped, held, called, called_vector, cluster, vector })
    }

    /// Returns true if the called region lacks a change that the stopped one has shipped to another member.
    pub(super) fn called_lags(&self) -> bool {
        let mut shipped = self.vector.clone();
        shipped.meet(self.held);
        !self.called_vector.descends(&shipped)
    }

    /// Returns the reason why no export is possible.
    pub(super) fn refusal(&self) -> Option<String> {
        let name = self.name();
        let called = &self.called.region;
        if !self.called.is_member {
            return Some(format!("{called} was removed; pass the --url of a remaining member"));
        }
        let mut settings =
            self.cluster.regions.iter().flat_map(|reports| &reports.settings.settings);
        if let Some(id) = settings.find(|setting| setting.key == "cluster.id")
            && id.value != self.stopped.cluster
        {
            return Some(format!(
                "the data belongs to cluster {}, but {called} belongs to cluster {}",
                self.stopped.cluster, id.value
            ));
        }
        if !self.may_be_one_cluster() {
            return Some(format!(
                "{called} belongs to another cluster: it shares no history with {name}"
            ));
        }
        let incarnation = self.stopped.replica.incarnation.to_string();
        let runs = self.namesake().is_some_and(|running| running.incarnation == incarnation);
        runs.then(|| {
            format!("{name} still runs, on another copy of this data; remove and stop it first")
        })
    }

    /// Returns the reasons why the export may list too much or too little.
    pub(super) fn warnings(&self) -> Vec<String> {
        let name = self.name();
        let mut warnings = Vec::new();
        if self.called.members.iter().any(|member| member == name) && self.namesake().is_none() {
            warnings.push(format!(
                "{name} is still a member, and ships these writes if it starts on this data; put none \
                 of them back before `tombolo members remove {name}`"
            ));
        }
        if self.called_lags() {
            warnings.push(format!(
                "{} lags behind other members; the writes that they have are left out, but amounts of \
                 counters may be unknown until it has caught up",
                self.called.region
            ));
        }
        for UnreachableRegionBody { region, .. } in &self.cluster.unreachable {
            if region != name {
                warnings.push(format!(
                    "{region} did not answer, and may have some of these writes; export again when it \
                     is back"
                ));
            }
        }
        let own = &self.stopped.replica;
        if self.vector.get(own) > self.held.get(own) {
            warnings.push(format!(
                "this is an old copy: the cluster has later writes of {name}, whose last data may hold \
                 more unshipped ones"
            ));
        }
        warnings
    }

    fn name(&self) -> &str {
        self.stopped.replica.region.as_str()
    }

    /// Returns the report of a running region that has the stopped one's name.
    fn namesake(&self) -> Option<&RegionBody> {
        let mut running = self.cluster.regions.iter().map(|reports| &reports.region);
        running.find(|report| report.region == self.name())
    }

    /// Two clusters may have the same id and the same names, but never the same replica.
    fn may_be_one_cluster(&self) -> bool {
        let vector = &self.vector;
        if self.held.is_empty() || self.held.iter().any(|(replica, _)| vector.get(&replica) > 0) {
            return true;
        }
        let own = self.stopped.replica.region;
        let was_never_connected = self.held.iter().all(|(replica, _)| replica.region == own);
        let mut removed = self.cluster.regions.iter().flat_map(|reports| &reports.members.removed);
        was_never_connected && removed.any(|removed| removed.region == self.name())
    }
}

fn parse_vector(entries: &BTreeMap<String, u64>) -> Result<VersionVector, BadReplica> {
    entries.iter().map(|(replica, seq)| Ok((replica.parse()?, *seq))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use tombolo_bodies::members::MembersBody;

    use super::*;

    const STOPPED: &str = "c:0000000000000001:0";

    /// Returns the report of a member that has the stopped region's changes up to `seq`.
    fn report(region: &str, seq: u64) -> Value {
        json!(RegionBody {
            region: region.to_owned(),
            is_member: true,
            members: vec!["a".to_owned(), "b".to_owned()],
            incarnation: "0000000000000001".to_owned(),
            version_vector: [(STOPPED.to_owned(), seq)].into(),
            ..RegionBody::default()
        })
    }

    /// Checks the survey of a region that has made 9 changes. The first report is that of the called region.
    fn check(reports: &[Value], check: impl Fn(&ShippingSurvey<'_>)) {
        let stopped = Identity { cluster: "shop".to_owned(), replica: STOPPED.parse().unwrap() };
        let mut regions = Vec::new();
        for report in reports {
            regions.push(json!({
                "region": report, "members": MembersBody::default(),
                "links": {"links": []}, "settings": {"settings": []},
            }));
        }
        let held = [(stopped.replica, 9)].into_iter().collect();
        let called = serde_json::from_value(reports[0].clone()).unwrap();
        let cluster =
            serde_json::from_value(json!({"regions": regions, "unreachable": []})).unwrap();
        check(&ShippingSurvey::new(&stopped, &held, called, cluster).unwrap());
    }

    #[test]
    fn a_change_that_only_another_member_has_is_shipped_and_the_lag_is_named() {
        check(&[report("a", 3), report("b", 5)], |survey| {
            assert_eq!(survey.refusal(), None);
            assert_eq!(survey.vector.get(&survey.stopped.replica), 5);
            assert!(survey.warnings().concat().starts_with("a lags behind other members"));
        });
        check(&[report("b", 5), report("a", 3)], |survey| assert!(survey.warnings().is_empty()));
    }

    #[test]
    fn an_old_copy_is_named() {
        check(&[report("a", 10)], |survey| {
            assert!(survey.warnings().concat().starts_with("this is an old copy"));
        });
    }

    #[test]
    fn a_removed_region_and_a_copy_of_a_running_one_are_refused() {
        let mut removed = report("b", 5);
        removed["is_member"] = false.into();
        check(&[removed], |survey| assert!(survey.refusal().unwrap().starts_with("b was removed")));
        check(&[report("a", 5), report("c", 9)], |survey| {
            assert!(survey.refusal().unwrap().starts_with("c still runs"));
        });
    }
}
