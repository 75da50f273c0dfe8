//! A survey compares a stopped region with the reports of the members.
//!
//! A change counts as shipped if any member has it, so a region that lags gives the same answer as the others.
//! A member's vector counts only up to a fork, because its later numbers name other changes.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use tombolo_bodies::cluster::{ClusterBody, UnreachableRegionBody};
use tombolo_bodies::region::RegionBody;
use tombolo_causality::{Dot, ReplicaId, StartId, VersionVector};
use tombolo_region::Impairment;
use tombolo_replication::fork::{StartIds, fork_points};
use tombolo_storage::{Identity, RefusedWrites};

/// An entry of a report that cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error("the entry {0:?} of a version vector or of the start ids is malformed")]
pub(super) struct MalformedEntry(String);

/// The stopped region's side of the comparison.
#[derive(Debug)]
pub(super) struct StoppedHistory<'a> {
    pub(super) identity: &'a Identity,
    /// Its changes.
    pub(super) held: &'a VersionVector,
    pub(super) starts: StartIds,
    /// Its own notice that members refuse its writes.
    pub(super) refused: Option<RefusedWrites>,
}

#[derive(Debug)]
pub(super) struct ShippingSurvey<'a> {
    stopped: StoppedHistory<'a>,
    called: RegionBody,
    called_vector: VersionVector,
    cluster: ClusterBody,
    /// The changes that at least one member has.
    pub(super) vector: VersionVector,
    /// The last common sequence of each stream of which a member has another history.
    pub(super) fork_points: BTreeMap<ReplicaId, u64>,
}

impl<'a> ShippingSurvey<'a> {
    pub(super) fn new(
        stopped: StoppedHistory<'a>,
        called: RegionBody,
        cluster: ClusterBody,
    ) -> Result<Self, MalformedEntry> {
        let mut all_points = BTreeMap::new();
        let mut same_history = |report: &RegionBody| -> Result<VersionVector, MalformedEntry> {
            let mut vector = parse_vector(&report.version_vector)?;
            let mut shared = vector.clone();
            shared.meet(stopped.held);
            let points = fork_points(&stopped.starts, &parse_starts(&report.start_ids)?, &shared);
            vector.truncate(&points);
            for (replica, common) in points {
                let least = all_points.entry(replica).or_insert(common);
                *least = common.min(*least);
            }
            Ok(vector)
        };
        let called_vector = same_history(&called)?;
        let mut vector = called_vector.clone();
        let mut of_removed = VersionVector::new();
        // A refused member cannot pass its changes on.
        let members =
            cluster.regions.iter().filter(|it| it.region.is_member && !is_refused(&it.region));
        for reports in members {
            vector.join(&same_history(&reports.region)?);
            for removed in &reports.members.removed {
                of_removed.join(&parse_vector(&removed.last)?);
            }
        }
        of_removed.truncate(&all_points);
        vector.join(&of_removed);
        Ok(Self { stopped, called, called_vector, cluster, vector, fork_points: all_points })
    }

    /// Returns true if the called region lacks a change that the stopped one has shipped to another member.
    pub(super) fn called_lags(&self) -> bool {
        let mut shipped = self.vector.clone();
        shipped.meet(self.stopped.held);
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
            && id.value != self.stopped.identity.cluster
        {
            return Some(format!(
                "the data belongs to cluster {}, but {called} belongs to cluster {}",
                self.stopped.identity.cluster, id.value
            ));
        }
        if !self.may_be_one_cluster() {
            return Some(format!(
                "{called} belongs to another cluster: it shares no history with {name}"
            ));
        }
        let incarnation = self.stopped.identity.replica.incarnation.to_string();
        let runs = self.namesake().is_some_and(|running| running.incarnation == incarnation);
        // A running copy with another history never ships this one.
        (runs && self.fork_points.is_empty()).then(|| {
            format!("{name} still runs, on another copy of this data; remove and stop it first")
        })
    }

    /// Returns the reasons why the export may list too much or too little.
    pub(super) fn warnings(&self) -> Vec<String> {
        let name = self.name();
        let mut warnings = Vec::new();
        for (replica, common) in &self.fork_points {
            warnings.push(format!(
                "the cluster has another history of {replica} after change {common}; the lines show the \
                 history of this data"
            ));
        }
        if self.stopped.refused.is_some() && self.fork_points.is_empty() {
            warnings.push(format!(
                "a member has refused the writes of {name}, but the start records show no fork; if two \
                 copies of {name} ran at once, the lines lack writes that only `tombolo recover-fork` finds"
            ));
        }
        if self.called.members.iter().any(|member| member == name) && self.namesake().is_none() {
            warnings.push(self.member_warning());
        }
        if is_refused(&self.called) {
            warnings.push(format!(
                "a member refuses the writes of {}, so the cluster may lack more; pass the --url of \
                 another member",
                self.called.region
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
        let is_later = |(replica, seq): (ReplicaId, u64)| {
            replica.region.as_str() == name
                && !replica.is_agreed()
                && seq > self.stopped.held.get(&replica)
        };
        if self.vector.iter().any(is_later) {
            warnings.push(format!(
                "this is an old copy: the cluster has later writes of {name}, whose last data may hold \
                 more unshipped ones"
            ));
        }
        warnings
    }

    /// A directory may be refused without knowing it, so no warning promises that a start ships its writes.
    fn member_warning(&self) -> String {
        let name = self.name();
        if self.stopped.refused.is_some() || !self.fork_points.is_empty() {
            return format!(
                "{name} is still a member, but the others refuse these writes; recover them with `tombolo \
                 recover-fork`, and put back only those that it leaves out"
            );
        }
        format!(
            "{name} is still a member, so put none of these writes back before `tombolo members remove \
             {name}`; if the others refuse them, `tombolo recover-fork` recovers them"
        )
    }

    fn name(&self) -> &str {
        self.stopped.identity.replica.region.as_str()
    }

    /// Returns the report of a running region that has the stopped one's name.
    fn namesake(&self) -> Option<&RegionBody> {
        let mut running = self.cluster.regions.iter().map(|reports| &reports.region);
        running.find(|report| report.region == self.name())
    }

    /// Two clusters may have the same id and the same names, but never the same replica.
    fn may_be_one_cluster(&self) -> bool {
        let held = self.stopped.held;
        let is_known =
            |replica| self.vector.get(&replica) > 0 || self.fork_points.contains_key(&replica);
        if held.is_empty() || held.iter().any(|(replica, _)| is_known(replica)) {
            return true;
        }
        let own = self.stopped.identity.replica.region;
        let was_never_connected = held.iter().all(|(replica, _)| replica.region == own);
        let mut removed = self.cluster.regions.iter().flat_map(|reports| &reports.members.removed);
        was_never_connected && removed.any(|removed| removed.region == self.name())
    }
}

fn is_refused(report: &RegionBody) -> bool {
    report.impairment.as_deref() == Some(Impairment::WritesRefused.name())
}

fn parse_vector(entries: &BTreeMap<String, u64>) -> Result<VersionVector, MalformedEntry> {
    let parse = |(replica, seq): (&String, &u64)| match replica.parse() {
        Ok(replica) => Ok((replica, *seq)),
        Err(_) => Err(MalformedEntry(replica.clone())),
    };
    entries.iter().map(parse).collect()
}

fn parse_starts(entries: &BTreeMap<String, u32>) -> Result<StartIds, MalformedEntry> {
    let parse = |dot: &str, id: u32| {
        let (replica, seq) = dot.rsplit_once(':')?;
        Some((Dot::new(replica.parse().ok()?, seq.parse().ok()?), StartId(NonZeroU32::new(id)?)))
    };
    entries
        .iter()
        .map(|(dot, id)| parse(dot, *id).ok_or_else(|| MalformedEntry(dot.clone())))
        .collect()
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
        let history = StoppedHistory {
            identity: &stopped,
            held: &held,
            starts: StartIds::new(),
            refused: None,
        };
        check(&ShippingSurvey::new(history, called, cluster).unwrap());
    }

    #[test]
    fn a_change_that_only_another_member_has_is_shipped_and_the_lag_is_named() {
        check(&[report("a", 3), report("b", 5)], |survey| {
            assert_eq!(survey.refusal(), None);
            assert_eq!(survey.vector.get(&survey.stopped.identity.replica), 5);
            assert!(survey.warnings().concat().starts_with("a lags behind other members"));
        });
        check(&[report("b", 5), report("a", 3)], |survey| assert!(survey.warnings().is_empty()));
    }

    #[test]
    fn the_numbers_after_a_fork_are_unshipped_also_while_the_other_copy_runs() {
        let mut reports = [report("a", 12), report("c", 12)];
        for report in &mut reports {
            report["start_ids"] = json!({format!("{STOPPED}:5"): 7});
        }
        check(&reports, |survey| {
            assert_eq!(survey.refusal(), None);
            assert_eq!(survey.vector.get(&survey.stopped.identity.replica), 4);
            assert!(survey.warnings().concat().starts_with("the cluster has another history"));
        });
    }

    #[test]
    fn a_change_that_only_a_refused_member_has_is_unshipped() {
        let mut refused = report("b", 9);
        refused["impairment"] = "writes_refused".into();
        check(&[report("a", 3), refused], |survey| {
            assert_eq!(survey.vector.get(&survey.stopped.identity.replica), 3);
        });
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
