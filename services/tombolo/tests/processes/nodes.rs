//! Tests the nodes of a region that do not hold its lease.

mod access;
mod archive;
mod emptied;
mod reads;
mod relay;
mod roles;
mod small_database;
mod spaces;

use std::time::Duration;

use tombolo_harness::postgres::Server;
use tombolo_settings::Settings;

use crate::support::{Distance, LocalCluster, LocalRegion, eventually};

/// A lease that a busy machine does not lose.
const LEASE: Duration = Duration::from_secs(4);

/// The processes `a` and `b` of a cluster as the nodes of the region `a`.
struct NodePair {
    cluster: LocalCluster,
    database: Server,
}

impl NodePair {
    /// Writes the settings. With `peers` = `["c"]`, that region dials the second node.
    fn unstarted(peers: &[&str], change: &dyn Fn(&mut Settings)) -> Self {
        let database = Server::new().unwrap();
        let cluster = LocalCluster::unstarted(Distance::None, &|settings| {
            let members = &mut settings.cluster.regions;
            let name = settings.region.name;
            members[0].replication = members.remove(1).replication;
            if name.as_str() != "c" {
                members.truncate(1 + peers.len());
                settings.region.name = members[0].name;
                settings.storage.url = Some(database.url().parse().unwrap());
                settings.storage.node = Some(name.to_string());
                (settings.storage.single_copy, settings.storage.lease) = (true, LEASE);
            }
            change(settings);
        });
        Self { cluster, database }
    }

    /// Starts both nodes, with the register table `t`.
    fn start() -> Self {
        let mut pair = Self::unstarted(&[], &|_| {});
        let [holder, follower, _] = pair.cluster.processes();
        holder.start();
        follower.start();
        follower.define("t", "register");
        pair
    }
}

/// Returns true if `node` has answered the request of `call` itself.
fn is_local(node: &LocalRegion, call: impl FnOnce()) -> bool {
    let count = || node.metric(r#"tombolo_node_requests_total{result="local"}"#);
    let before = count();
    call();
    count() > before
}

fn await_following(node: &LocalRegion) {
    eventually("the node serves reads", || {
        node.call_admin("GET", "/metrics").status == 200
            && is_local(node, || drop(node.call("GET", "/v1/changes", None)))
    });
}

fn await_role(node: &LocalRegion, holds_lease: bool) {
    eventually("the node has its role", || {
        node.call("GET", "/readyz", None).body["holds_lease"] == holds_lease
    });
}
