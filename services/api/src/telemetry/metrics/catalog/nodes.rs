//! These metrics describe a process as one node of its region. A node without the lease has them too.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::{Metric, NodeMetric};

pub(in super::super) static METRICS: [NodeMetric; 5] = [
    Metric {
        name: "tombolo_holds_lease",
        kind: GAUGE,
        help: "1 if this node writes for its region, else 0. It is always 1 without a database.",
        collect: |scrape, out| out.value(&[], scrape.holds_lease),
    },
    Metric {
        name: "tombolo_nodes",
        kind: GAUGE,
        help: "Live nodes of this region, including this one.",
        collect: |scrape, out| out.value(&[], 1 + scrape.nodes.map_or(0, |it| it.others().len())),
    },
    Metric {
        name: "tombolo_database_up",
        kind: GAUGE,
        help: "1 if this node's last look at its database succeeded, else 0. It has no sample without a database.",
        collect: |scrape, out| {
            if let Some(nodes) = scrape.nodes {
                out.value(&[], nodes.outage().is_none());
            }
        },
    },
    Metric {
        name: "tombolo_leases_taken_total",
        kind: COUNTER,
        help: "Leases that this node has taken.",
        collect: |scrape, out| out.value(&[], scrape.nodes.map_or(0, |it| it.metrics.leases.get())),
    },
    Metric {
        name: "tombolo_node_requests_total",
        kind: COUNTER,
        help: "Requests that this node got while it did not hold the lease, by result: local, relayed or failed.",
        collect: |scrape, out| {
            let Some(metrics) = scrape.nodes.map(|it| &it.metrics) else { return };
            out.value(&[("result", "local")], metrics.local_reads.get());
            out.value(&[("result", "relayed")], metrics.relayed.get());
            out.value(&[("result", "failed")], metrics.failed.get());
        },
    },
];
