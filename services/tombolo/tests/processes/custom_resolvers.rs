//! A custom resolver gives every reader in every region the same merged value.

mod limits;
mod rehearsal;

use serde_json::{Value, json};

use crate::queries::{all_pages, filter};
use crate::support::{
    CliRun, FeedConsumer, FeedEvents, HttpClient, HttpReply, LocalCluster, LocalRegion,
    WAIT_TIMEOUT, column, item,
};

const FURTHEST: &str = r#"
function resolve(writes) {   // [{value, deleted, region, written_at}], oldest first
  const rank = ["new", "paid", "shipped"];
  return writes.filter(w => !w.deleted).map(w => w.value)
    .reduce((a, b) => rank.indexOf(b.state) >= rank.indexOf(a.state) ? b : a);
}"#;

const SUM: &str = "const resolve = writes => writes.reduce((sum, it) => sum + it.value, 0)";

/// Returns the values of the table `t`. A page ends after a time of functions, so even a few items can take several.
fn scanned_values(region: &LocalRegion) -> Value {
    column(&json!(all_pages(region, "t/items?").items), "value")
}

pub(crate) fn send_source(
    region: &LocalRegion,
    method: &str,
    path: &str,
    source: &str,
) -> HttpReply {
    let mut admin = HttpClient::with(region.admin, region.credentials.clone());
    admin.send(method, path, &[("Content-Type", "text/javascript")], source.as_bytes()).unwrap()
}

/// Installs the function `f`, and defines the table `t` with it.
pub(crate) fn define(region: &LocalRegion, source: &str, strategy: &Value) {
    send_source(region, "PUT", "/v1/resolvers/f", source).expect(201);
    let table =
        json!({"type": "register", "resolver": "custom", "function": "f", "strategy": strategy});
    region.define_as("t", &table);
}

fn start(source: &str) -> LocalCluster {
    let mut cluster = LocalCluster::start();
    // Functions run at a low priority, so a region may wait 25 s for one on a busy machine.
    for region in cluster.processes() {
        region.answer_timeout = WAIT_TIMEOUT;
    }
    define(cluster.at("a"), source, &json!({"mode": "multi_leader"}));
    cluster
}

/// Gives each key of `t` a value in `a`, and a later concurrent one in `c`. Null stands for a deletion.
fn contest(cluster: &LocalCluster, writes: &[(&str, Value, Value)]) {
    let [a, _, c] = cluster.all();
    for (key, ..) in writes {
        a.put("t", key, 0);
    }
    cluster.converge();
    cluster.control_links_of("c", "pause");
    for (key, first, _) in writes {
        a.put("t", key, first.clone());
    }
    for (key, _, second) in writes {
        match second {
            Value::Null => drop(c.call("DELETE", &item("t", key), None).expect(204)),
            value => c.put("t", key, value.clone()),
        }
    }
    cluster.control_links_of("c", "resume");
    cluster.converge();
}

#[test]
fn a_filter_judges_the_merged_value_or_else_each_sibling() {
    let cluster = start(
        "const resolve = ([a, b]) => { if (a.value.bad || b.value.bad) throw 1; return {n: a.value.n + b.value.n, m: 0}; }",
    );
    let a = cluster.at("a");
    contest(
        &cluster,
        &[
            ("1", json!({"n": 1}), json!({"n": 2})),
            ("2", json!({"n": 3}), json!({"n": 4})),
            ("4", json!({"n": 3}), json!({"bad": true})),
        ],
    );
    a.put("t", "3", json!({"n": 3}));
    let target = format!("t/items?{}&field=/n&limit=1", filter(&json!({"n": 3})));
    let listed = all_pages(a, &target);
    let items = json!(listed.items);
    assert_eq!((column(&items, "key"), listed.examined), (json!(["1", "3", "4"]), 4));
    assert_eq!(items[0]["value"], json!({"n": 3}));
    assert!(column(&items[2]["siblings"], "value").as_array().unwrap().contains(&json!({})));
    assert_eq!(all_pages(a, &format!("{target}&count=true")).count, 3);
}

#[test]
fn every_kind_of_read_shows_the_merged_value_until_a_write_replaces_its_inputs() {
    let cluster = start(FURTHEST);
    let [a, b, c] = cluster.all();
    let (paid, shipped) = (json!({"state": "paid"}), json!({"state": "shipped"}));
    let mut consumer = FeedConsumer::from_now(b);
    contest(&cluster, &[("1", shipped.clone(), paid.clone()), ("2", paid.clone(), Value::Null)]);
    let both = json!([shipped, paid]);
    let reads = json!({"reads": [{"table": "t", "key": "1"}, {"table": "t", "key": "2"}]});
    for region in cluster.all() {
        assert_eq!(region.get(&item("t", "1")), a.get(&item("t", "1")));
        assert_eq!(json!([region.value("t", "1"), region.value("t", "2")]), both);
        assert_eq!(scanned_values(region), both);
        let read = region.call("POST", "/v1/reads", Some(&reads)).expect(200);
        assert_eq!(column(&read["items"], "value"), both);
        assert_eq!(region.metric("tombolo_resolver_run_seconds_count").to_string(), "2");
    }
    let mut events = FeedEvents::open(b, &format!("table=t&since={}", consumer.position), "");
    assert_eq!(events.entry().unwrap()["value"], shipped);
    consumer.catch_up(b, "table=t");
    assert_eq!(consumer.items.values().cloned().collect::<Value>(), both);
    let exported = CliRun::at(c, &["export", "t"]).expect(0).out;
    assert!(exported.contains("shipped") && !exported.contains("siblings"), "{exported}");

    let history = c.get("/v1/tables/t/items/1/history");
    assert_eq!(column(&history["writes"], "value"), both);
    assert_eq!(history["resolution"], json!({"function": "f", "version": 1, "value": shipped}));
    b.put("t", "1", json!({"state": "new"}));
    cluster.converge();
    let history = c.get("/v1/tables/t/items/1/history");
    assert_eq!(column(&history["writes"], "value"), json!([{"state": "new"}]));
    assert_eq!(history.get("resolution"), None);
}

/// Writes `value` beside the writes after `version`, and returns the answer.
pub(crate) fn put_beside(region: &LocalRegion, key: &str, version: &Value, value: &str) -> Value {
    let tag = version.to_string();
    let headers = [("If-Match", tag.as_str()), ("Idempotency-Key", &format!("{key}-{value}"))];
    region.client().send("PUT", &item("t", key), &headers, value.as_bytes()).unwrap().expect(200)
}

#[test]
fn answers_to_writes_and_a_stream_that_is_up_to_date_show_the_merged_value() {
    let cluster = start(SUM);
    let a = cluster.at("a");
    let version = a.call("PUT", &item("t", "k"), Some(&json!(0))).expect(201)["version"].clone();
    a.put("t", "k", 1);
    let mut events = FeedEvents::open(a, "table=t&since=now", "");
    assert_eq!(put_beside(a, "k", &version, "10")["value"], 11);
    assert_eq!(events.entry().unwrap()["value"], 11);
    let writes = json!({"writes": [{"table": "t", "key": "k", "put": 100, "if_match": version}]});
    let batch = a.call("POST", "/v1/batch", Some(&writes)).expect(200);
    assert_eq!(batch["results"][0]["value"], 111, "{batch}");
    assert_eq!(put_beside(a, "k", &version, "10")["value"], 11, "a repetition");
}

#[test]
fn a_new_version_changes_values_for_cached_and_forwarded_reads() {
    let cluster = start(SUM);
    let [a, b, _] = cluster.all();
    contest(&cluster, &[("k", json!(2), json!(3))]);
    let before = b.get(&item("t", "k"));
    assert_eq!(before["value"], 5);
    let product = "const resolve = writes => writes[0].value * writes[1].value";
    send_source(a, "PUT", "/v1/resolvers/f", product).expect(200);
    let tag = before["version"].to_string();
    let again = b.client().send("GET", &item("t", "k"), &[("If-None-Match", &tag)], b"").unwrap();
    assert_eq!(again.expect(200)["value"], 6);

    let led = json!({"strategy": {"mode": "leader_follower", "home": "a"}});
    a.call("PATCH", "/v1/tables/t", Some(&led)).expect(200);
    let forwarded = b.call("GET", "/v1/tables/t/items/k?consistency=strong", None);
    assert_eq!(forwarded.header("tombolo-served-by"), Some("a"));
    assert_eq!(forwarded.expect(200)["value"], 6);
}
