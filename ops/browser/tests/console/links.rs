//! Links that are cut and healed, and regions that die.

use std::time::Instant;

use rustix::process::Signal;
use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};
use tombolo_harness::eventually;

use crate::pages::assert_readable;

const ALARM: &str = "#alarm-link-ap-southeast";

#[test]
fn a_link_is_cut_on_its_page_and_healed_from_its_alarm() {
    let cluster = ConsoleCluster::start();
    let [us, _, ap] = &cluster.regions;
    us.define_registers("notes");
    let tab = Tab::new(us);
    tab.open("links");
    tab.see("#link-ap-southeast .command", "links pause ap-southeast");
    tab.follow("#pause-ap-southeast", "");
    tab.follow("#submit", "");
    tab.see("#link-ap-southeast[data-state=paused]", "");
    eventually("the peer knows", || ap.client.link("us-east")["state"] == "paused");
    us.put("notes", "cut", &json!(1));

    tab.see("#cell-us-east_ap-southeast[data-state=paused]", "");
    tab.open("map");
    tab.see("#map .edge.warn", "ap-southeast");
    tab.open("overview");
    tab.click(&format!("{ALARM} summary"), "");
    tab.see(&format!("{ALARM} .command"), "links resume ap-southeast");
    tab.follow("#resume-ap-southeast", "");
    tab.see("#all-clear", "Every link is up");
    cluster.wait_value("notes", "cut", &json!(1));

    tab.open("convergence");
    tab.click("#verify", "");
    tab.see("#verified .ok", "ap-southeast");
    tab.see("#verifications", "us-east with ap-southeast");
    tab.click("#compare", "");
    tab.see("#digests", "ap-southeast");
}

#[test]
fn an_open_page_shows_a_silent_region_its_return_and_its_death_with_since_when() {
    // The test waits for a silence, so that keeps its usual limit.
    let settings = [("TOMBOLO__REPLICATION__DEFINITION_TIMEOUT_MS", "60000")];
    let cluster = ConsoleCluster::start_with("none", None, &settings);
    let [us, _, ap] = &cluster.regions;
    us.define_registers("notes");
    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("overview");
    // The time is printed and not asserted, because a machine can stall for any time.
    let take_down = |signal, how: &str| {
        tab.see("#all-clear", "Every link is up");
        let started = Instant::now();
        cluster.signal(ap, signal);
        tab.see("#regions-up", "2 of 3");
        tab.click(&format!("{ALARM} details:not([open]) summary"), "");
        tab.see(&format!("{ALARM} .since time"), "");
        println!("a {how} region was shown after {} ms", started.elapsed().as_millis());
    };
    let now = || us.get("/v1/region")["clock"].take();

    take_down(Signal::STOP, "silent");
    us.put("notes", "waiting", &json!(1));
    tab.see(&format!("{ALARM} .waiting"), "change");
    tab.see(&format!("{ALARM} .effect"), "notes");
    let before_return = now();
    cluster.signal(ap, Signal::CONT);
    cluster.wait_value("notes", "waiting", &json!(1));

    take_down(Signal::KILL, "killed");
    let since = || tab.read(&format!("{ALARM} .since time"), "dateTime");
    eventually("the page shows the link's time", || since() == us.client.link(&ap.name)["since"]);
    assert!(before_return.as_str() <= since().as_str() && since().as_str() <= now().as_str());
    tab.see(&format!("{ALARM} .why"), "");
    assert_readable(&tab);
    assert_eq!(tab.take_faults(), Vec::<String>::new());

    cluster.signal(us, Signal::KILL);
    tab.see("#offline", "us-east does not answer");
    for fault in tab.finish() {
        assert!(fault.contains("net::ERR_"), "{fault}");
    }
}
