//! Tests that nodes share out the leases of spaces, and take over each other's.

use serde_json::{Value, json};

use super::{NodePair, await_role};
use crate::spaces::{await_ready, create};
use crate::support::{RegionClient, WAIT_TIMEOUT, eventually, item, until};

fn nodes(space: &RegionClient) -> Value {
    space.call("GET", "/v1/region", None).body["nodes"].take()
}

#[test]
fn two_nodes_hold_a_space_each_and_one_takes_over_all() {
    let mut pair = NodePair::start();
    let [a, b, _] = pair.cluster.processes();

    let entry = r#"{"count":0,"ttl_ms":600000,"node":{"name":"old","id":1,"relay_key":1,"pid":1,"version":"0.3.0","api":"","admin":"","replication":"","certificate":null,"serves_reads":false}}"#;
    let find = "SELECT quote_ident(schemaname) FROM pg_tables WHERE tablename = 'nodes'";
    let schema = pair.database.query(find).unwrap();
    pair.database
        .query(&format!(r"INSERT INTO {schema}.nodes VALUES ('\x01ff', '{entry}')"))
        .unwrap();
    eventually("an old node is listed", || nodes(a)[2]["name"] == "old");
    let refused = a.send_admin("PUT", "/v1/spaces/x", Some(&json!({ "regions": ["a"] })));
    assert_eq!(refused.body["code"], "upgrade_needed");
    pair.database.query(&format!(r"DELETE FROM {schema}.nodes WHERE key = '\x01ff'")).unwrap();
    eventually("the old node is gone", || nodes(a)[2].is_null());

    let names = ["x", "y"];
    let spaces = names.map(|name| {
        create(name, [a])[0].define("t", "register");
        await_ready(b, name)
    });
    // On a busy machine one node may take both, and then releases one.
    let of_a = until(4 * WAIT_TIMEOUT, "each node holds a space", || {
        let holders = spaces.each_ref().map(|space| nodes(space)[0]["address"].take());
        let held =
            [a.api, b.api].map(|api| holders.iter().position(|holder| *holder == json!(api)));
        held[1].and(held[0]).ok_or(format!("{holders:?}"))
    });
    for (space, name) in spaces.iter().zip(names) {
        space.put("t", "k", name);
    }

    let relayed = &spaces[of_a];
    eventually("the other node only relays", || nodes(relayed)[1]["serves_reads"] == false);
    eventually("reads make the other node follow", || {
        (0..20).all(|_| relayed.value("t", "k") == names[of_a])
            && nodes(relayed)[1]["serves_reads"] == true
    });

    a.kill();
    for (space, name) in spaces.iter().zip(names) {
        eventually("the other node holds the space", || nodes(space)[0]["name"] == "b");
        assert_eq!(await_ready(b, name).value("t", "k"), name);
        space.put("t", "k", 2);
    }
}

#[test]
fn the_nodes_of_an_outsider_share_the_member_of_a_key_across_a_takeover() {
    let mut pair = NodePair::unstarted(&["c"], &|_| {});
    let [holder, node, member] = pair.cluster.processes();
    for process in [&mut *holder, &mut *node, &mut *member] {
        process.start();
    }
    member.wait_leader(&[]);
    create("eu", [member])[0].define("t", "counter");
    await_ready(holder, "eu");
    let outsider = await_ready(node, "eu");
    let increment = |key| {
        let headers = [("Idempotency-Key", key)];
        outsider.client().send("PATCH", &item("t", "k"), &headers, br#"{"increment":1}"#).unwrap()
    };
    eventually("the write is relayed", || increment("first").status == 200);

    member.kill();
    holder.kill();
    await_role(node, true);
    eventually("the retry is in doubt", || increment("first").body["code"] == "forward_unanswered");
    assert_eq!(increment("second").expect(503)["outcome"], "not_applied");
}
