//! The pages and forms while a region is away.

use rustix::process::Signal;
use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};

use crate::pages::assert_readable;

#[test]
fn an_outage_fits_the_first_screen_of_a_phone_and_its_button_ends_it() {
    let cluster = ConsoleCluster::start();
    let [us, _, ap] = &cluster.regions;
    us.define_registers("notes");
    us.define_with_home("orders", &ap.name);
    let strategy = json!({"mode": "leader_follower", "home": us.name, "acks": "sync"});
    us.define("ledger", &json!({"type": "register", "strategy": strategy}));
    cluster.wait_level();
    let tab = Tab::new(us);
    // A phone of 390 by 844 px shows this much between its browser's bars.
    tab.resize(390, 740);
    tab.open("overview");
    cluster.signal(ap, Signal::KILL);
    us.client.wait_leader(&[&ap.name]);
    tab.see(".effect .button", "Move orders to us-east");
    tab.see(".effect .button", "Stop waiting for ap-southeast");
    tab.see("#tables-failing", "2 of 3");
    assert_eq!([tab.count(".alarm"), tab.count("#tiles .stat")], [1, 4]);
    let place = |selector| format!("document.querySelector('{selector}').getBoundingClientRect()");
    tab.wait_for(&format!("scrollY === 0 && {}.bottom < 370", place(".alarm .button")));
    tab.wait_for(&format!("{}.bottom <= innerHeight", place("#tiles")));
    assert_readable(&tab);
    tab.resize(1440, 800);
    tab.wait_for(&format!("{}.top === {}.top", place("#atlas"), place("#alarms")));

    tab.follow(".effect .button", "Stop waiting");
    tab.see("h1", "Stop waiting for ap-southeast");
    tab.see("#cost", "only 2 copies");
    assert_eq!(tab.evaluate("document.querySelector('#kinds').checkVisibility()"), false);
    tab.fill("#confirm", "ledger");
    tab.follow("#submit", "Stop waiting for ap-southeast");
    tab.see("#notice", "no longer wait for ap-southeast");
    tab.see("#deposed", "Not waiting for ap-southeast");
    us.put("ledger", "after", &json!(1));
}

#[test]
fn a_dead_home_is_one_alarm_on_every_page_and_the_forms_follow() {
    let cluster = ConsoleCluster::start_with(
        "none",
        None,
        &[("TOMBOLO__REPLICATION__SILENCE_MS_MAX", "60000")],
    );
    let [us, _, ap] = &cluster.regions;
    us.define_registers("notes");
    us.define_with_home("orders", &ap.name);
    let tab = Tab::new(us);
    tab.open("failover?table=orders");
    tab.see("#alarms-badge", "0 alarms");
    tab.see("#kind-planned:checked", "");
    assert_eq!(tab.count("#kind-unplanned"), 0);

    cluster.signal(ap, Signal::KILL);
    tab.see("#alarms-badge.bad", "1 alarm");
    tab.see("#table-alarm", "ap-southeast");
    tab.see("#kind-unplanned:checked", "");
    assert_eq!(tab.count("#kind-planned"), 0);
    for (page, mark, text) in [
        ("items", "[name=table]", "orders (failing)"),
        ("failover", "#table-orders .failing", "Failing"),
        ("tables", "#table-orders .failing", "Failing"),
    ] {
        tab.open(page);
        tab.see("#alarms-badge", "1 alarm");
        tab.see(mark, text);
    }
    assert_eq!(tab.count("#table-notes .failing[hidden]"), 1);
    tab.follow("#table-orders .failing a", "");
    tab.see("#alarm-link-ap-southeast:target", "orders");

    us.client.wait_leader(&[&ap.name]);
    tab.open("tables/new");
    tab.fill("[name=name]", "tags");
    tab.fill("[name=type]", "set");
    assert_eq!(tab.count("[name=resolver] option"), 2);
    tab.fill("[name=resolver]", "remove_wins");
    tab.follow("#submit", "");
    tab.see("#notice", "Table tags was created");
    tab.see("#warning", "ap-southeast");
    tab.see("#table-tags", "remove_wins");

    // Only the console has listed the tables.
    tab.open("latency");
    tab.see("#routes a", "Write a table’s definition");
    assert_eq!(tab.count("#routes tr[id*='/console'], [id='route-GET/v1/tables']"), 0);
}
