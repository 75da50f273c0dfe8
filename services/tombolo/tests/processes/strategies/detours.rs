//! Requests go around one cut link, and no home moves.

use serde_json::json;

use super::{assert_refused, get, home, put, wait_serving};
use crate::agreement::{two_regions, wait_for_voters};
use crate::support::{Distance, LocalCluster, RespClient, eventually, led_by, listen_for_redis};

#[test]
fn a_follower_behind_a_cut_link_serves_writes_strong_reads_and_redis_commands() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, b, _] = cluster.all();
    for (table, data_type) in [("accounts", "register"), ("redis-0", "redis")] {
        a.define_with(table, data_type, &led_by("a", "semi_sync"));
        wait_serving(b, table);
    }
    put(b, "accounts", "ann?w=3", &[], 100).expect(201);
    b.control_link("a", "pause");
    a.wait_link("b", "paused");

    let written = put(b, "accounts", "ann", &[], 50);
    let regions = ["tombolo-region", "tombolo-served-by"].map(|name| written.header(name));
    assert_eq!((written.status, regions), (200, [Some("b"), Some("a")]));
    assert_eq!(get(b, "accounts", "ann?consistency=strong").expect(200)["value"], 50);
    assert!(b.metric("tombolo_detours_total") >= 2.0);
    let changes = b.get("/v1/changes?table=accounts&consistency=strong");
    assert!(changes.to_string().contains(r#""key":"ann""#), "{changes}");
    assert_eq!(RespClient::to(b).ask("SET lock ann; GET lock"), "OK; ann");
    wait_serving(b, "accounts");
    assert_eq!(home(b, "accounts")["epoch"], 1);

    b.control_link("c", "pause");
    let refused = put(b, "accounts", "ann?wait_ms=0", &[], 0);
    assert_refused(&refused, 503, "home_unavailable", "not_applied");
}

#[test]
fn the_home_of_two_members_stays_while_the_witness_reaches_it() {
    let cluster = two_regions(true);
    let [a, b, _] = cluster.all();
    wait_for_voters(b, &["a", "b", "c"]);
    for acks in ["async", "sync"] {
        let strategy = json!({"mode": "leader_follower", "home": "a", "acks": acks, "failover_after_ms": 1_500});
        let definition = json!({"type": "register", "strategy": strategy});
        let path = format!("/v1/tables/{acks}");
        eventually("it is defined", || a.call("PUT", &path, Some(&definition)).status < 300);
        wait_serving(b, acks);
    }
    b.control_link("a", "pause");
    // Both tables are due in the same round. A `sync` home cannot go on without its follower.
    eventually("the sync table moves", || home(b, "sync")["home"] == "b");
    assert_eq!(home(b, "async")["home"], "a");
}
