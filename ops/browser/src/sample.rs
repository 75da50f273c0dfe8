//! A small shop's data, so that every page has something to show.

use serde_json::json;

use crate::ConsoleCluster;

/// The pages that have no tab, each with a name for its screenshot.
pub const DETAIL_PAGES: [(&str, &str); 16] = [
    ("map", "map"),
    ("failover", "failover"),
    ("links-peer", "links?at=eu-west"),
    ("link-pause", "links/pause?at=eu-west&peer=ap-southeast"),
    ("table-new", "tables/new"),
    ("table-edit", "tables/edit?table=orders"),
    ("table-drop", "tables/drop?table=orders"),
    ("item", "items/item?table=customers&key=alice"),
    ("item-new", "items/new?table=customers"),
    ("item-delete", "items/delete?table=customers&key=alice"),
    ("transaction", "items/transaction?table=customers"),
    ("resolver-edit", "resolvers/edit"),
    ("failover-plan", "failover?table=orders"),
    ("failover-preview", "failover?table=orders&to=eu-west&kind=unplanned"),
    ("member-remove", "members/remove?region=eu-west"),
    ("member-promote", "members/promote"),
];

/// Creates `customers`, with three open conflicts, and `orders`, with its home in `ap-southeast`.
pub fn fill(cluster: &ConsoleCluster) {
    let [us, _, ap] = &cluster.regions;
    us.define_registers("customers");
    us.define_with_home("orders", &ap.name);
    ap.put("orders", "1001", &json!({"customer": "alice", "state": "paid"}));
    cluster.isolate(ap);
    for (region, key, city, plan) in [
        (ap, "alice", "Singapore", "team"),
        (ap, "bruno", "Lisbon", "free"),
        (ap, "chen", "Taipei", "team"),
        (us, "alice", "Boston", "business"),
        (us, "bruno", "Lisbon", "team"),
        (us, "chen", "Seattle", "team"),
    ] {
        let email = format!("{key}@example.com");
        region.put(
            "customers",
            key,
            &json!({"email": email, "address": {"city": city}, "plan": plan}),
        );
    }
    cluster.reconnect(ap);
}
