//! A copy that loses its only donor keeps what it has got, and says so.

use std::num::NonZeroU64;
use std::time::Duration;

use serde_json::json;
use tombolo_wan::LinkShape;

use super::{converge, short_log, write_many};
use crate::support::{CliRun, Distance, LocalCluster, eventually, item};

#[test]
fn the_doctor_names_the_half_transaction_and_its_lost_version_gets_412() {
    let shape = LinkShape::with_delay(Duration::from_millis(2));
    let mut cluster = LocalCluster::start_with(Distance::Relay(shape), &short_log);
    let a = cluster.at("a");
    // A transfer copies the tables in this order.
    for table in ["checking", "notes", "savings"] {
        a.define(table, "register");
    }
    a.put("checking", "ann", 100);
    a.put("savings", "ann", 0);
    cluster.converge();
    eventually("the newest protocol is recorded", || {
        cluster.at("b").call_admin("GET", "/v1/members").expect(200)["protocol"].as_u64() >= Some(7)
    });
    for name in ["b", "c"] {
        cluster.at_mut(name).kill();
        // A batch that is packed for a dead peer stays in memory, and could deliver the transaction later.
        cluster.at("a").wait_link(name, "down");
    }

    let a = cluster.at("a");
    let transfer = json!({"writes": [
        {"table": "checking", "key": "ann", "put": 90},
        {"table": "savings", "key": "ann", "put": 10},
    ]});
    a.call("POST", "/v1/transactions", Some(&transfer)).expect(200);
    let version = a.get(&item("savings", "ann"))["version"].as_str().unwrap().to_owned();
    write_many(a, 1);
    cluster.wan().slow("a", "b", shape.bandwidth(NonZeroU64::new(32 << 10).unwrap())).unwrap();
    cluster.at_mut("b").start();
    let copied = || cluster.at("b").metric("tombolo_items_repaired_total");
    eventually("the first table is copied", || copied() > 0.0);
    cluster.at_mut("a").kill_and_wipe();
    cluster.wan().sever("a", "b").unwrap();
    cluster.wan().slow("a", "b", shape).unwrap();
    cluster.start_together(&["a", "c"]);
    eventually("the rest is given up", || {
        cluster.all().iter().any(|region| region.log().contains("no region holds these changes"))
    });
    converge(&cluster);

    for region in cluster.all() {
        assert_eq!(["checking", "savings"].map(|table| region.value(table, "ann")), [90, 0]);
        let condition = [("If-Match", &*format!("\"{version}\""))];
        let reply = region.client().send("PUT", &item("savings", "ann"), &condition, b"1").unwrap();
        assert_eq!(reply.status, 412, "{reply:?}");
        let doctor = CliRun::at(region, &["doctor"]).expect(4);
        assert!(doctor.out.contains("so its transactions may be incomplete"), "{doctor:?}");
    }
}
