//! The conflict inbox.

use serde_json::json;
use tombolo_browser::{Cluster, Tab};

#[test]
fn a_conflict_is_previewed_restored_and_undone_and_the_selected_ones_are_dismissed() {
    let cluster = Cluster::start();
    let us = &cluster.regions[0];
    let [kept, lost] = ["Boston", "Singapore"].map(|city| json!({"city": city, "plan": "team"}));
    us.define_registers("users");
    let tab = Tab::new(us);
    tab.open("conflicts");
    tab.see("#conflicts", "No open conflicts");
    cluster.make_conflicts("users", &["bruno"], &kept, &lost);
    tab.see(".difference .kept", "Boston");
    tab.see(".difference .lost", "Singapore");
    assert_eq!(tab.count(".difference tbody tr"), 1, "equal fields are left out");

    tab.follow("a.restore", "");
    tab.see("#review .effect + pre", "Singapore");
    tab.see("#review .command", "restore");
    assert_eq!(us.value("users", "bruno"), kept);
    tab.follow("#submit", "");
    tab.see("#conflicts", "No open conflicts");
    cluster.wait_value("users", "bruno", &lost);

    tab.follow("#states a", "Restored");
    tab.follow("a.undo", "");
    tab.see("#review .effect + pre", "Boston");
    tab.follow("#submit", "");
    cluster.wait_value("users", "bruno", &kept);

    // A conflict that arrives after the selection does not join it.
    cluster.make_conflicts("users", &["chen"], &kept, &lost);
    tab.follow("#states a", "Open");
    tab.see(".conflict[data-state=open]", "bruno");
    tab.click("#check-all", "");
    cluster.make_conflicts("users", &["alice"], &kept, &lost);
    tab.see(".conflict", "alice");
    tab.follow("#bulk-dismiss", "");
    assert_eq!(tab.count("#review .conflict"), 2);
    tab.follow("#submit", "");
    cluster.wait_level();
    for region in &cluster.regions {
        let open = region.get("/v1/conflicts?state=open");
        let keys: Vec<_> =
            open["conflicts"].as_array().unwrap().iter().map(|it| &it["key"]).collect();
        assert_eq!(keys, ["alice"]);
    }
}
