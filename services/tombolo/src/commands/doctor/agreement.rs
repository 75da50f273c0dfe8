//! This check reads the agreement: its leader, and the witnesses, which have no links to report.

use std::collections::BTreeSet;

use super::finding::Finding;
use super::report::Cluster;

pub(super) fn check(cluster: &Cluster) -> Vec<Finding> {
    let views = || cluster.regions.iter().map(|report| &report.members.agreement);
    let silent = views().flat_map(|it| it.silent.iter().filter(|name| it.witnesses.contains(name)));
    let unreachable = |witness| {
        Finding::error(
            "reachability",
            format!("the witness {witness} does not answer"),
            "Check that it runs, and that firewalls admit its replication port.",
        )
    };
    let mut findings: Vec<_> =
        silent.collect::<BTreeSet<_>>().into_iter().map(unreachable).collect();
    if views().all(|it| it.begun && it.leader.is_none()) {
        findings.push(Finding::error(
            "agreement",
            "the agreement has no leader, so tables, members and homes cannot change".to_owned(),
            "Bring back a majority of the voters. If they are lost for good, see \"Promote a region\" in docs/agreement.md.",
        ));
    }
    findings
}
