//! Properties of all pages: layout, labels, keyboard, themes and the read-only setting.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, ENTER, ENTRIES, TAB, TIMEOUTS, Tab, pages, sample};
use tombolo_harness::eventually;

const UNLABELLED: &str = "
    [...document.querySelectorAll('input:not([type=hidden]), select, textarea')]
        .filter((field) => !field.labels.length && !field.ariaLabel).map((field) => field.name)";

/// The content that a page shows of the sample, as a selector and a text.
fn content(page: &str) -> (&str, &str) {
    match page {
        "overview" => ("#open-conflicts", "3"),
        "links" => ("#link-eu-west[data-state=up]", "Pending"),
        "storage" => ("#backup-eu-west", "none"),
        "latency" => ("#routes .chart canvas", ""),
        "event-log" => ("[data-region=eu-west]", "eu-west started"),
        "tables" => ("#table-customers .items", "3"),
        "items" => ("#items", "bruno@example.com"),
        "conflicts" => (".difference", "Taipei"),
        "resolvers" => ("#resolvers", "No functions"),
        "changes" => ("#changes", "Waiting for changes"),
        "convergence" => ("#digests", "eu-west"),
        "members" => ("#region-eu-west[data-state=up]", "cores"),
        "spaces" => ("#tables-of-default", "customers"),
        "settings" => ("#expected", "ap-southeast"),
        "tokens" => ("#tokens-off", "asks for no token"),
        "audit" => ("#audit", "/v1/tables/"),
        _ => panic!("no content is expected of {page}"),
    }
}

/// Checks that the page has no error, labels its fields and does not scroll sideways.
pub(crate) fn assert_readable(tab: &Tab) {
    tab.wait_loaded();
    assert_eq!(tab.count("#error, #content [role=alert]"), 0);
    assert_eq!(tab.evaluate(UNLABELLED), json!([]));
    tab.wait_for("document.documentElement.scrollWidth <= innerWidth");
}

/// Checks that the matches of `selector` stand side by side, and that none is cut off.
fn assert_one_row(tab: &Tab, selector: &str) {
    tab.wait_for(&format!(
        "[...document.querySelectorAll('{selector}')].map((link) => link.getBoundingClientRect())
            .every((box, _, [first]) => box.top === first.top && box.left >= 0 && box.right <= innerWidth)"
    ));
}

#[test]
fn every_page_shows_its_data_and_fits_360_px() {
    let cluster = ConsoleCluster::start();
    sample::fill(&cluster);
    let tab = Tab::new(&cluster.regions[0]);
    tab.resize(360, 740);
    tab.open("../console");
    assert_eq!(tab.count("#nav a"), 6);
    for (entry, tabs) in ENTRIES {
        tab.follow("#nav a", entry);
        for page in tabs {
            if tabs.len() > 1 {
                tab.follow(&format!("#tabs a[href={page}]"), "");
                tab.see(&format!("#tabs a[href={page}][aria-current]"), "");
            }
            tab.see("#nav a[aria-current]", entry);
            let (selector, text) = content(page);
            tab.see(selector, text);
            assert_readable(&tab);
            assert_one_row(&tab, "#nav a");
            assert_one_row(&tab, "#tabs a");
        }
    }
    tab.open("links");
    tab.see("#cell-eu-west_ap-southeast[data-state=up]", "Round trip");
    tab.see("#link-eu-west [data-chart='rtt eu-west'] canvas", "");
    for (_, page) in sample::DETAIL_PAGES {
        tab.open(page);
        assert_readable(&tab);
    }
}

pub(crate) fn tab_to(tab: &Tab, selector: &str) {
    let is_reached = (0..60).any(|_| {
        tab.press(TAB);
        tab.count(&format!("{selector}:focus-visible")) == 1
    });
    assert!(is_reached, "the Tab key does not reach {selector}");
    assert_ne!(tab.evaluate("getComputedStyle(document.activeElement).outlineStyle"), "none");
}

#[test]
fn the_keyboard_alone_creates_a_table_and_keeps_its_focus_through_updates() {
    let cluster = ConsoleCluster::start();
    let [us, eu, _] = &cluster.regions;
    let tab = Tab::new(us);
    tab.open("tables");
    tab_to(&tab, "#skip");
    tab.press(ENTER);
    tab.see("main:focus", "");
    tab_to(&tab, "#new-table");
    tab.press(ENTER);
    tab.see("#table-form", "");
    tab_to(&tab, "[name=name]");
    tab.press("notes");
    tab.see(".command", "tables define notes");
    tab.press(ENTER);
    tab.see("#notice", "notes");
    assert_eq!(eu.get("/v1/tables/notes")["type"], "register");

    tab_to(&tab, "#table-notes a.key");
    eu.define_registers("above");
    tab.see("#table-above", "");
    tab.press(ENTER);
    tab.see("#items", "No items in notes");
}

#[test]
fn theme_and_time_zone_can_be_chosen_and_are_remembered() {
    let cluster = ConsoleCluster::start();
    let tab = Tab::new(&cluster.regions[0]);
    let colour = || tab.evaluate("getComputedStyle(document.body).color");
    let wait_hours_ahead = |hours: u8| {
        tab.wait_for(&format!(
            "(time => time.textContent.includes(
                new Date(Date.parse(time.dateTime) + {hours} * 3600e3).toISOString().slice(11, 19)
            ))(document.querySelector('#link-eu-west time'))"
        ));
    };
    tab.set_time_zone("Asia/Singapore");
    tab.prefer("light");
    tab.open("links");
    wait_hours_ahead(0);
    let light = colour();
    tab.prefer("dark");
    eventually("the page follows the system's theme", || colour() != light);
    tab.fill("footer #theme", "light");
    tab.fill("footer #zone", "local");
    tab.open("links");
    eventually("the chosen theme wins", || colour() == light);
    wait_hours_ahead(8);
}

#[test]
fn a_read_only_console_offers_no_action_and_refuses_forms() {
    let settings = [&TIMEOUTS[..], &[("TOMBOLO__ADMIN__CONSOLE_READ_ONLY", "true")]].concat();
    let cluster = ConsoleCluster::start_with("none", None, &settings);
    let us = &cluster.regions[0];
    sample::fill(&cluster);
    let tab = Tab::new(us);
    for page in pages().chain(sample::DETAIL_PAGES.map(|(_, page)| page)) {
        tab.open(page);
        tab.wait_loaded();
        tab.see("#read-only", "");
        assert_eq!(tab.count("form[method=post] button:not([type=button])"), 0, "{page}");
    }
    assert_eq!(tab.take_faults(), Vec::<String>::new());

    let post = "fetch('links/pause', {method: 'POST', body: new URLSearchParams('peer=eu-west')})";
    assert_eq!(tab.evaluate(&format!("{post}.then((answer) => answer.status)")), 403);
    assert_ne!(us.client.link("eu-west")["state"], "paused");
    eventually("the browser logs the refusal", || tab.take_faults().concat().contains("403"));
}

#[test]
fn a_script_error_and_a_request_to_another_origin_are_noticed() {
    let cluster = ConsoleCluster::start();
    let [us, eu, _] = &cluster.regions;
    let tab = Tab::new(us);
    tab.open("tables");
    tab.evaluate("setTimeout(() => { throw new Error('planted') })");
    eventually("the error is noticed", || tab.take_faults().concat().contains("planted"));
    tab.evaluate(&format!("location.assign('{}/console/members')", eu.client.admin_url()));
    tab.see("h1", "Regions");
    assert!(
        tab.finish().contains(&format!("request to {}/console/members", eu.client.admin_url()))
    );
}
