//! Moving a table's home.

use rustix::process::Signal;
use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};

#[test]
fn a_home_moves_by_plan_and_from_the_alarm_of_its_death() {
    let cluster = ConsoleCluster::start();
    let [us, eu, ap] = &cluster.regions;
    let home = || us.get("/v1/tables/orders/home")["home"].take();
    us.define_with_home("orders", "us-east");
    us.put("orders", "shipped", &json!(1));
    cluster.wait_level();
    let tab = Tab::new(us);

    cluster.isolate(us);
    us.put("orders", "unshipped", &json!(2));
    tab.open("failover?table=orders&to=eu-west&kind=unplanned");
    tab.see("#dry-run a.key", "unshipped");
    assert_eq!(tab.count("#dry-run a.key"), 1);
    cluster.reconnect(us);

    let preview = || {
        tab.open("failover?table=orders");
        tab.fill("#plan [name=to]", "ap-southeast");
        tab.follow("#preview", "");
        tab.see("#dry-run", "No write would be left behind");
        tab.see("#dry-run .command", "failover orders --to ap-southeast");
    };
    preview();
    tab.fill("#confirm", "order");
    tab.follow("#submit", "");
    tab.see("#error", "orders");
    assert_eq!(home(), "us-east");
    let faults = tab.take_faults();
    assert!(matches!(&faults[..], [refusal] if refusal.contains("status of 4")), "{faults:?}");

    preview();
    tab.fill("#confirm", "orders");
    tab.follow("#submit", "");
    tab.see("#home", "ap-southeast");
    assert_eq!(ap.value("orders", "unshipped"), 2);

    cluster.wait_level();
    cluster.signal(ap, Signal::KILL);
    us.client.wait_leader(&[&ap.name]);
    tab.open("overview");
    tab.follow("#alarm-link-ap-southeast a[href^='failover?']", "");
    tab.see("#dry-run", "unplanned move from ap-southeast to us-east");
    tab.see("#gap", "ap-southeast may hold further writes");
    tab.fill("#confirm", "orders");
    tab.follow("#submit", "");
    tab.see("#home", "us-east");
    assert_eq!(home(), "us-east");
    eu.put("orders", "after", &json!(3));
    assert_eq!(us.value("orders", "after"), 3);
}
