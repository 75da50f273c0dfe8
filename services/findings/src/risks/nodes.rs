//! This check examines the nodes of a region in a database.

use tombolo_bodies::region::RegionBody;

use crate::check::Check;
use crate::finding::Finding;

pub(super) fn check(region: &str, described: &RegionBody) -> Vec<Finding> {
    let mut findings = Vec::new();
    let [holder, others @ ..] = described.database_nodes() else { return findings };
    let mut warn = |problem, remedy| findings.push(Finding::warning(Check::Nodes, problem, remedy));
    if others.is_empty() {
        warn(
            format!("{region} has only the node {}, so none can take over", holder.name),
            "Start another node; see docs/operating/postgres.md#add-a-node.",
        );
    }
    for node in others {
        let name = format!("node {} of {region}", node.name);
        if node.version != holder.version {
            warn(
                format!(
                    "{name} runs {}, but the holder of the lease runs {}",
                    node.version, holder.version
                ),
                "Run one release on all nodes.",
            );
        }
        if node.address == holder.address {
            warn(
                format!("{name} has the same address as the holder of the lease"),
                "Set storage.node_host on each node, and listen on that address.",
            );
        }
        if !node.serves_reads {
            warn(
                format!("{name} passes all reads to the holder of the lease"),
                "If that lasts, read the node's log.",
            );
        }
    }
    findings
}
