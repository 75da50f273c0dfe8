//! The conflict inbox.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};

#[test]
fn a_conflict_is_previewed_restored_and_undone_and_the_selected_ones_are_dismissed() {
    let cluster = ConsoleCluster::start();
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

#[test]
fn a_group_is_selected_and_settled_without_the_others() {
    let cluster = ConsoleCluster::start();
    let us = &cluster.regions[0];
    for (table, keys) in [("users", &["ann", "bo"][..]), ("carts", &["c1", "c2", "c3"])] {
        us.define_registers(table);
        cluster.make_conflicts(table, keys, &json!("Oslo"), &json!("Lisbon"));
    }
    let tab = Tab::new(us);
    tab.open("conflicts");
    assert_eq!([tab.count(".group"), tab.count(".conflict")], [2, 5]);
    tab.click("[id^='group:carts:'] [data-check-all]", "");
    tab.follow("#bulk-dismiss", "");
    tab.see("h1", "Dismiss 3 conflicts");

    tab.open("conflicts");
    tab.click("[id^='group:carts:'] [data-check-all]", "");
    tab.follow(".group button", "Restore 2…");
    tab.see("h1", "Restore 2 conflicts");
    tab.follow("#submit", "");
    cluster.wait_value("users", "bo", &json!("Lisbon"));
    assert_eq!([tab.count(".group"), tab.count(".conflict")], [1, 3]);
}

#[test]
fn fields_are_picked_from_both_sides_unless_the_item_has_changed() {
    let cluster = ConsoleCluster::start();
    let [us, _, ap] = &cluster.regions;
    us.define_registers("users");
    cluster.isolate(ap);
    let lost = json!({"name": "José", "city": "Lima", "plan": "free"});
    ap.put("users", "jose", &lost);
    let tab = Tab::new(us);
    tab.open("items/new?table=users");
    tab.fill("[name=key]", "jose");
    tab.fill("[name=value]", r#"{"plan":"team","n\u0061me":"Jos\u00e9","city":"Bern"}"#);
    tab.follow("#save", "");
    cluster.reconnect(ap);
    tab.open("conflicts");
    assert_eq!(tab.count(".difference tbody tr"), 2, "the names are equal");

    let pick_city = || {
        tab.follow("a.pick", "");
        tab.click("#picks label", "Lima");
        tab.see("#result pre", "Lima");
    };
    pick_city();
    let changed = json!({"name": "José", "city": "Bern", "plan": "business"});
    us.put("users", "jose", &changed);
    tab.follow("#submit", "");
    tab.see("#error", "nothing was written");
    assert_eq!(us.value("users", "jose"), changed);
    let faults = tab.take_faults();
    assert!(matches!(&faults[..], [refusal] if refusal.contains("status of 412")), "{faults:?}");

    pick_city();
    tab.follow("#submit", "");
    tab.see("#conflicts", "No open conflicts");
    cluster.wait_value(
        "users",
        "jose",
        &json!({"name": "José", "city": "Lima", "plan": "business"}),
    );
}
