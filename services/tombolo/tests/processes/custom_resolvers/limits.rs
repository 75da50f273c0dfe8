//! A function that fails costs one item its merged value.

use serde_json::{Value, json};

use super::{SUM, contest, send_source, start};
use crate::support::{FeedConsumer, LocalRegion, column, item};

/// The later value of an item chooses its fault.
const FAULTY: &str = r#"function resolve(writes) {
  const fault = writes.find(it => it.region === "c").value;
  while (fault === "loop");
  if (fault === "deep") return resolve(writes) + 1;
  if (fault === "heap") return "x".repeat(1e8);
  if (fault === "huge") return "x".repeat(2e6);
  if (fault === "throw") throw new Error("no rule");
  if (fault === "wide") return "x".repeat(1e6);
  if (fault !== "people") return "merged";
}"#;

const FAULTS: [(&str, &str); 5] = [
    ("deep", "the function needs more than 1 MiB of stack"),
    ("heap", "the function needs more than 32 MiB of memory"),
    ("huge", "the result exceeds 1048576 bytes"),
    ("loop", "the function needs more than 5000000 steps"),
    ("throw", "the function threw in line 7: Error: no rule"),
];

fn failures(region: &LocalRegion) -> Value {
    region.describe()["resolver_failures"].clone()
}

/// Reads every item twice, and checks what this process has made of them.
fn assert_faults(region: &LocalRegion) {
    assert_eq!(failures(region), json!([]));
    for key in FAULTS.map(|(key, _)| key).into_iter().chain(["people"]) {
        assert_eq!(column(&region.get(&item("t", key))["siblings"], "value"), json!([1, key]));
        assert_eq!(
            (region.value("t", "fine"), region.value("t", "plain")),
            (json!("merged"), json!(1))
        );
        let history = region.get(&format!("/v1/tables/t/items/{key}/history"));
        let error = FAULTS.iter().find(|(known, _)| *known == key).map(|(_, error)| *error);
        assert_eq!(history["resolution"]["error"].as_str(), error);
    }
    let expected = FAULTS.map(|(key, error)| {
        json!({"table": "t", "function": "f", "version": 1, "key": key, "error": error, "count": 2})
    });
    assert_eq!(failures(region), json!(expected));
    let metrics = ["failing_items", "failures_total", "run_seconds_count"];
    let metrics =
        metrics.map(|name| region.metric(&format!("tombolo_resolver_{name}")).to_string());
    assert_eq!(metrics, ["5", "5", "7"]);
}

#[test]
fn each_fault_costs_one_item_its_merged_value_until_it_is_written_or_the_function_changes() {
    let mut cluster = start(FAULTY);
    let keys = ["deep", "fine", "heap", "huge", "loop", "people", "throw"];
    contest(&cluster, &keys.map(|key| (key, json!(1), json!(key))));
    cluster.at("a").put("t", "plain", 1);
    cluster.converge();
    assert_faults(cluster.at("a"));
    assert_faults(cluster.at("c"));
    cluster.at_mut("c").crash_and_start();
    assert_faults(cluster.at("c"));

    let [a, _, c] = cluster.all();
    a.put("t", "loop", 2);
    assert_eq!(column(&failures(a), "key"), json!(["deep", "heap", "huge", "throw"]));
    cluster.wait_connected();
    send_source(a, "PUT", "/v1/resolvers/f", SUM).expect(200);
    for region in [a, c] {
        assert_eq!((failures(region), region.value("t", "deep")), (json!([]), json!("1deep")));
    }
}

#[test]
fn a_table_of_failing_items_is_read_to_its_end_and_a_hundred_are_listed() {
    let cluster = start(FAULTY);
    let keys: Vec<_> = (100..203).map(|nth| nth.to_string()).collect();
    let writes: Vec<_> = keys.iter().map(|key| (key.as_str(), json!(1), json!("loop"))).collect();
    contest(&cluster, &writes);
    let a = cluster.at("a");
    assert_eq!(scan(a, "").concat(), keys);
    assert_eq!(failures(a).as_array().unwrap().len(), 100);
}

/// Returns the keys of each page.
fn scan(region: &LocalRegion, query: &str) -> Vec<Vec<String>> {
    let mut pages = Vec::new();
    let mut cursor = Some(String::new());
    while let Some(from) = cursor {
        let page = region.get(&format!("/v1/tables/t/items?limit=1000&cursor={from}{query}"));
        pages.push(serde_json::from_value(column(&page["items"], "key")).unwrap());
        cursor = page["next"].as_str().map(str::to_owned);
    }
    pages
}

#[test]
fn large_results_end_a_page() {
    let cluster = start(FAULTY);
    let a = cluster.at("a");
    let mut consumer = FeedConsumer::from_now(a);
    let keys = ["1", "2", "3", "4", "5"];
    contest(&cluster, &keys.map(|key| (key, json!(1), json!("wide"))));
    for (query, order) in [("", keys), ("&reverse=true", ["5", "4", "3", "2", "1"])] {
        let pages = scan(a, query);
        assert!(pages.iter().all(|page| page.len() <= 4), "{pages:?}");
        assert_eq!(pages.concat(), order);
    }
    let mut entries =
        column(&consumer.page(a, "table=t")["changes"], "key").as_array().unwrap().len();
    assert!((1..=4).contains(&entries), "{entries}");
    entries += consumer.catch_up(a, "table=t").len();
    assert_eq!(entries, 15);
}
