//! One console shows and operates the other regions.

use rustix::process::Signal;
use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};
use tombolo_harness::eventually;

use crate::pages::assert_readable;
use crate::tokens::{assert_refused, sign_in};

#[test]
fn links_are_paused_and_resumed_in_another_region_which_audits_the_viewer() {
    let (cluster, token) = ConsoleCluster::start_with_tokens();
    let [us, eu, ap] = &cluster.regions;
    us.define_with_home("orders", &ap.name);
    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("overview");
    assert_refused(&tab, "401");
    sign_in(&tab, &token);
    tab.open("links");
    tab.follow("#regions a", "eu-west");
    tab.see("#link-ap-southeast .chart canvas", "");
    tab.see(
        "#link-ap-southeast .command",
        &format!("pause ap-southeast --admin-url {}", eu.client.admin_url()),
    );
    tab.follow("#pause-ap-southeast", "");
    tab.see("#pause-impact", "No table would stop.");
    assert_readable(&tab);
    assert_ne!(eu.client.link(&ap.name)["state"], "paused");
    tab.follow("#submit", "");
    assert_eq!(eu.client.link(&ap.name)["reason"], "paused here");
    tab.follow("#resume-ap-southeast", "");
    cluster.reconnect(ap);

    // Now only ap-southeast connects the two.
    eu.call("POST", "/v1/links/us-east/pause", None);
    tab.open("members");
    tab.see("#region-eu-west [data-label=Disk]", "of");
    tab.open("overview");
    tab.click("#alarms summary", "");
    tab.see(
        "#alarms .command",
        &format!("links resume us-east --admin-url {}", eu.client.admin_url()),
    );
    tab.follow("#resume-eu-west", "");
    tab.see("#all-clear", "Every link is up");
    let entry = &eu.get("/v1/audit?region=eu-west&limit=1")["entries"][0];
    assert_eq!(entry["target"], "/v1/links/us-east/resume console=us-east");
    assert_eq!([&entry["who"], &entry["outcome"]], ["root", "ok"]);
}

#[test]
fn resources_sizes_and_earlier_events_of_all_regions_are_shown() {
    let cluster = ConsoleCluster::start();
    let [us, eu, ap] = &cluster.regions;
    us.define_with_home("orders", &ap.name);
    us.put("orders", "1", &json!("x".repeat(5_000)));
    cluster.isolate(eu);
    eventually("the alarm is recorded", || {
        eu.get("/v1/events?kind=alarm&region=eu-west").to_string().contains("paused")
    });
    cluster.reconnect(eu);
    us.call("POST", "/v1/tables/orders/home", Some(&json!({"region": "us-east"})));

    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("members");
    tab.see("#region-eu-west [data-label=Memory]", "MB");
    tab.see("#region-eu-west [data-label=CPU]", "cores");
    assert_eq!(
        tab.read("#region-eu-west .console", "href"),
        format!("{}/console", eu.client.admin_url())
    );
    tab.open("tables");
    tab.see("#table-orders .size", "kB");

    tab.open("event-log");
    tab.see("[data-kind=failover]", "The home of orders moved from ap-southeast to us-east");
    tab.fill("[name=kind]", "alarm");
    tab.follow("#find button", "");
    tab.see("[data-region=eu-west]", "Raised: ");
    tab.see("[data-region=eu-west]", "Cleared: ");
    assert_eq!(tab.count("[data-kind=link]"), 0);
    cluster.signal(ap, Signal::KILL);
    tab.see("#event-log .note", "The events of ap-southeast are missing");
    assert_readable(&tab);
}
