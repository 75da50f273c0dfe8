//! The pages over many items and conflicts. It needs no browser, and prints its times.
//!
//! `TOMBOLO_SCALE_ITEMS` and `TOMBOLO_SCALE_CONFLICTS` set the sizes. `TOMBOLO_SCALE_DIR` names a
//! folder that is filled on the first run and kept for later ones.

use std::env;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde_json::json;
use tombolo_browser::{ConsoleCluster, ConsoleRegion, TIMEOUTS, pages};

const ROWS_MAX: usize = 50;

fn size(variable: &str, default: usize) -> usize {
    env::var(variable).map_or(default, |text| text.parse().expect(variable))
}

fn key(nth: usize) -> String {
    format!("key-{nth:07}")
}

fn fill(cluster: &ConsoleCluster, items: usize, conflicts: usize) {
    let [us, eu, _] = &cluster.regions;
    let load = |region: &ConsoleRegion, table, count| {
        region.load(table, (0..count).map(|nth| (key(nth), json!({"n": nth, "by": region.name}))));
    };
    us.define_registers("many");
    us.define_registers("contested");
    load(us, "many", items);
    cluster.isolate(us);
    load(us, "contested", conflicts);
    load(eu, "contested", conflicts);
    cluster.reconnect(us);
}

fn fetch(region: &ConsoleRegion, page: &str) -> (String, Duration) {
    let started = Instant::now();
    let reply = region.client.call_admin("GET", &format!("/console/{page}"));
    let html = reply.text();
    assert_eq!(reply.status, 200, "{page}: {html}");
    (html, started.elapsed())
}

fn report(name: &str, mut times: Vec<Duration>) {
    times.sort();
    let [median, worst] =
        [times.len() / 2, times.len() - 1].map(|nth| times[nth].as_secs_f64() * 1e3);
    println!("{median:9.1} {worst:9.1} {:9}  {name}", times.len());
}

/// Follows a list to its end. It must show `count` keys, each once and in order.
fn walk(region: &ConsoleRegion, first: &str, count: usize) {
    let mut next = Some(first.to_owned());
    let mut seen = 0;
    let mut times = Vec::new();
    while let Some(page) = next {
        let (html, time) = fetch(region, &page);
        times.push(time);
        let links: Vec<_> = html.split("<a class=\"key\"").skip(1).collect();
        assert!(links.len() <= ROWS_MAX, "{page}");
        for link in links {
            assert_eq!(link.split(['>', '<']).nth(1), Some(&*key(seen)), "{page}");
            seen += 1;
        }
        let link =
            html.split("rel=\"next\" href=\"").nth(1).and_then(|rest| rest.split('"').next());
        next = link.map(|link| link.replace("&#38;", "&").replace("&amp;", "&"));
        assert_ne!(next, Some(page));
    }
    assert_eq!(seen, count, "{first}");
    report(&format!("{first}, to its end"), times);
}

#[test]
fn every_page_answers_and_lists_are_paged_to_their_end() {
    // Both defaults exceed the longest page of the REST contract.
    let items = size("TOMBOLO_SCALE_ITEMS", 1_020);
    let conflicts = size("TOMBOLO_SCALE_CONFLICTS", 1_020);
    let kept = env::var_os("TOMBOLO_SCALE_DIR").map(PathBuf::from);
    let cluster = ConsoleCluster::start_with("none", kept.as_deref(), &TIMEOUTS);
    let us = &cluster.regions[0];
    if us.client.call_admin("GET", "/v1/tables/many").status == 404 {
        fill(&cluster, items, conflicts);
    }
    let (last_item, last_conflict) = (key(items - 1), key(conflicts - 1));
    let searches = [
        format!("items?table=many&prefix={last_item}"),
        format!("items/item?table=many&key={last_item}"),
        format!("items/item?table=contested&key={last_conflict}"),
        format!("conflicts?key={last_conflict}"),
        "conflicts?table=many".to_owned(),
        "conflicts?state=dismissed".to_owned(),
    ];
    println!("{items} items, {conflicts} conflicts\nmedian ms  worst ms  requests");
    for page in pages().map(String::from).chain(searches) {
        report(&page, (0..5).map(|_| fetch(us, &page).1).collect());
    }
    walk(us, "conflicts", conflicts);
    walk(us, "items?table=many", items);
    let (digests, time) = fetch(us, "convergence/digests");
    assert!(digests.contains("id=\"digests\""), "{digests}");
    report("the digests, which arrive after their page", vec![time]);
}
