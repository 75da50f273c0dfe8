//! Finding, comparing and writing items, whatever text they hold.

use serde_json::{Value, json};
use tombolo_browser::{ConsoleCluster, Tab};
use tombolo_harness::{escaped, eventually};

use crate::pages::assert_readable;

/// Leaves an attribute or a text area, and makes an element, wherever it is not escaped.
const MARKUP: &str = "' data-planted '></textarea><b data-planted>&lt;%2F+?#/../é</b>";

/// Reads the item again until the region's copy has this state and text.
fn see_copy(tab: &Tab, region: &str, state: &str, text: &str) {
    let copy = format!("#copy-{region}[data-state={state}]");
    eventually(&copy, || {
        tab.wait_loaded();
        let is_shown = tab.count(&copy) == 1;
        if !is_shown {
            tab.follow("a", "Read again");
        }
        is_shown
    });
    tab.see(&copy, text);
}

#[test]
fn an_item_is_found_written_and_compared_between_regions() {
    let cluster = ConsoleCluster::start();
    let [us, _, ap] = &cluster.regions;
    us.define_registers("users");
    for key in ["alice", "bruno"] {
        us.put("users", key, &json!({"city": "Boston"}));
    }
    cluster.wait_level();
    let tab = Tab::new(us);
    tab.open("items");
    tab.fill("#find [name=prefix]", "al");
    tab.follow("#find button", "Find");
    assert_eq!(tab.count("#items a.key"), 1);
    tab.follow("#items a.key", "alice");
    see_copy(&tab, "ap-southeast", "same", "Boston");

    cluster.isolate(ap);
    ap.put("users", "alice", &json!({"city": "Singapore"}));
    tab.click("#switch-editor", "JSON");
    tab.fill("#edit [name=value]", r#"{"city": "Dublin"}"#);
    tab.see("#edit .command", "Dublin");
    tab.follow("#save", "");
    see_copy(&tab, "eu-west", "same", "Dublin");
    see_copy(&tab, "ap-southeast", "unreachable", "");

    cluster.reconnect(ap);
    see_copy(&tab, "ap-southeast", "same", "Dublin");
    tab.see("#why tr:has(.badge.ok)", "Dublin");
    tab.see("#why tr:has(.badge.warn)", "Singapore");

    // The item changes after this region's copy is read and before the others are.
    tab.hold_requests("*/items/peer?*", || {
        tab.open("items/item?table=users&key=bruno");
        ap.put("users", "bruno", &json!({"city": "Lisbon"}));
    });
    tab.see("#copy-us-east", "Boston");
    tab.see("#copy-ap-southeast[data-state=different]", "Lisbon");
}

#[test]
fn text_that_users_wrote_stays_text() {
    let cluster = ConsoleCluster::start();
    let us = &cluster.regions[0];
    // Table names cannot hold markup, but they can be long.
    let table = &"w".repeat(63);
    let key = &format!("k\" data-planted \"{MARKUP}{}", "W".repeat(200));
    let [kept, lost] = ["kept", "lost"].map(|side| json!({MARKUP: format!("{side}{MARKUP}")}));
    us.define_registers(table);
    us.define_with_home("orders", "us-east");
    let tab = Tab::new(us);
    tab.resize(360, 740);
    let see_text = |selector, text| {
        tab.see(selector, text);
        assert_readable(&tab);
        assert_eq!(tab.count("[data-planted]"), 0);
    };

    // The conflict reaches the open page as an event.
    tab.open("conflicts");
    cluster.make_conflicts(table, &[key], &kept, &lost);
    see_text(".conflict .key", key);
    see_text(".difference .lost", MARKUP);
    tab.follow("a.restore", "");
    see_text("#review pre", MARKUP);
    tab.follow("#submit", "");
    cluster.wait_value(table, key, &lost);

    tab.open("tables");
    see_text("#tables", table);
    tab.open(&format!("items?table={table}&prefix={}", escaped(key)));
    assert_eq!(tab.read("[name=prefix]", "value"), *key);
    see_text("#items .excerpt", MARKUP);
    tab.follow("#items a.key", key);
    see_copy(&tab, "eu-west", "same", MARKUP);
    see_text("#key", key);
    tab.follow("#save", "");
    see_text("#notice", "");
    assert_eq!(us.value(table, key), lost);
    tab.follow("#delete-item", "");
    see_text(".key", key);
    tab.follow("#submit", "");
    see_text("#notice", "");
    cluster.wait_value(table, key, &Value::Null);

    for (page, field) in [("settings", "filter"), ("conflicts", "key"), ("members", "region")] {
        tab.open(&format!("{page}?{field}={}", escaped(key)));
        assert_eq!(tab.read(&format!("input[name={field}]"), "value"), *key);
        see_text("h1", "");
    }
    cluster.isolate(us);
    us.put("orders", key, &kept);
    tab.open("failover?table=orders&to=eu-west&kind=unplanned");
    see_text("#dry-run .key", key);
    tab.open("overview");
    see_text(".alarm", table);
}
