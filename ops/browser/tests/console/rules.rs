//! Bounded counters and custom resolvers.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, ENTER, Tab};
use tombolo_harness::eventually;

use crate::pages::{assert_readable, tab_to};

const FURTHEST: &str = r#"function resolve(writes) {
  const rank = ["new", "paid", "shipped"];
  return writes.map(w => w.value)
    .reduce((a, b) => rank.indexOf(b.state) >= rank.indexOf(a.state) ? b : a);
}"#;

#[test]
fn a_bounded_counter_is_created_and_stops_at_its_floor() {
    let cluster = ConsoleCluster::start();
    let tab = Tab::new(&cluster.regions[0]);
    tab.resize(360, 740);
    tab.open("tables/new");
    tab.fill("[name=name]", "stock");
    tab.fill("[name=type]", "bounded_counter");
    tab.follow("#submit", "");
    tab.open("items/new?table=stock");
    for (name, text) in [("key", "tea"), ("value", "100"), ("floor", "10")] {
        tab.fill(&format!("[name={name}]"), text);
    }
    tab.see(".command", r#"{"floor":10,"value":100}"#);
    assert_readable(&tab);
    tab.follow("#save", "");
    tab.see("#copy-us-east .floor", "10");
    eventually("the shares spread", || {
        cluster.regions[0].get("/v1/tables/stock/items/tea")["shares"]["eu-west"] == 30
    });
    tab.follow("a.button", "Read again");
    tab.see("#copy-us-east [data-share=eu-west]", "30");
    assert_readable(&tab);

    for (amount, value) in [("5", "105"), ("-95", "10")] {
        tab.fill("#edit [name=value]", amount);
        tab.follow("#save", "");
        assert_eq!(tab.read("#copy-us-east .value", "textContent"), value);
    }
    tab.fill("#edit [name=value]", "-1");
    tab.follow("#save", "");
    tab.see("#error", "below_floor");
    assert!(tab.finish().iter().all(|fault| fault.contains("409")));
}

#[test]
fn a_function_is_corrected_rehearsed_installed_and_raises_an_alarm() {
    let cluster = ConsoleCluster::start();
    let us = &cluster.regions[0];
    us.define_registers("orders");
    let key = "<b data-planted>1</b>";
    let paid = json!({"state": "paid"});
    let shipped = json!({"state": "shipped"});
    cluster.make_conflicts("orders", &[key], &paid, &shipped);
    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("resolvers");
    tab.follow("#new-function", "");
    tab.fill("[name=name]", "state");
    tab.fill("#source", "function resolve(writes) {\n  return (;\n}");
    tab.follow("#rehearse", "");
    tab.see("#faulty-line", "Line 2");
    assert_eq!(tab.read("#source:focus", "selectionStart"), 27);
    eventually("the browser logs the refusal", || tab.take_faults().concat().contains("422"));

    tab.fill("#source", FURTHEST);
    tab_to(&tab, "#rehearse");
    tab.press(ENTER);
    tab.see("#rehearsal:focus .key", key);
    tab.see(".difference .lost", "paid");
    tab.see(".difference .kept", "shipped");
    assert_readable(&tab);
    assert_eq!((tab.count("[data-planted]"), us.value("orders", key)), (0, paid));
    tab_to(&tab, "#move");
    tab.press(" ");
    tab.see(".for-move", "tables alter orders --function state");
    tab_to(&tab, "#install");
    tab.press(ENTER);
    tab.see("#function-state", "orders");
    cluster.wait_value("orders", key, &shipped);
    tab.follow("#function-state a", "orders");
    tab.follow("#items a.key", "");
    tab.see("#resolution", "Version 1 of the function state");
    assert_readable(&tab);

    tab.follow("#resolution a", "");
    tab.follow("#rehearse", "");
    tab.see("#summary", "0 would change");
    tab.fill("#source", "function resolve() { throw new Error('no rule') }");
    tab.follow("#install", "");
    tab.see("#outdated", "");
    tab.see(".rehearsed", "no rule");
    tab.follow("#install", "");
    tab.see("#function-state .version", "2");
    assert_eq!(us.value("orders", key), json!(null));
    tab.open("overview");
    tab.click("#alarm-resolver-state summary", "");
    tab.see("#alarm-resolver-state .why", "no rule");
    assert_readable(&tab);
    tab.follow("#alarm-resolver-state a", "Correct state");
    tab.see("#followed", "applies to every table");
    tab.see("#installed", "Version 2");
}
