//! These metrics describe a process as one node of its region. A node without the lease has them too.

use tombolo_region::metrics::{Family, Page};
use tombolo_region::{NodeMetrics, Nodes, Region};

/// A process without a database has no `nodes`. A node without the lease runs no `region`.
pub(crate) fn report(nodes: Option<&Nodes>, region: Option<&Region>, page: &mut Page) {
    let out = page.section("Nodes");
    out.gauge(
        "tombolo_holds_lease",
        "1 if this node writes for its region, else 0. It is always 1 without a database.",
    )
    .value(&[], region.is_some_and(|region| region.health().holds_lease()));
    out.gauge("tombolo_nodes", "Live nodes of this region, including this one.")
        .value(&[], 1 + nodes.map_or(0, |nodes| nodes.others().len()));
    let counts = nodes.map(Nodes::connections);
    let connections = out.gauge(
        "tombolo_database_connections",
        "This node's connections to its database, by state: idle, busy or pinned. A pinned one keeps a snapshot.",
    );
    if let Some(counts) = counts {
        connections.value(&[("state", "idle")], counts.idle);
        connections.value(&[("state", "busy")], counts.busy);
        connections.value(&[("state", "pinned")], counts.pinned);
    }
    out.gauge(
        "tombolo_database_awaited_connections",
        "Connections to the database that calls are waiting for.",
    )
    .value(&[], counts.map_or(0, |counts| counts.waiting_calls));
    let database_up = out.gauge(
        "tombolo_database_up",
        "1 if this node's last look at its database succeeded, else 0. It has no sample without a database.",
    );
    if let Some(nodes) = nodes {
        database_up.value(&[], nodes.outage().is_none());
        nodes.metrics.report(page);
    } else {
        // The page lists the counters, but has no series for results that cannot occur.
        NodeMetrics::default().report(page);
        page.section("Nodes").families.iter_mut().for_each(Family::remove_labelled);
    }
}
