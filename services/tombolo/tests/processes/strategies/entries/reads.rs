//! A read of many items takes them from one view that meets the levels of all its tables.

use serde_json::{Value, json};

use super::{add, check, define_bank, if_absent, post, refusal, writes};
use crate::strategies::{assert_refused, isolate};
use crate::support::{HttpReply, LocalCluster, LocalRegion, column, eventually, home_at};

fn reads(items: &[(&str, &str)]) -> Value {
    let reads = items.iter().map(|(table, key)| json!({"table": table, "key": key}));
    json!({"reads": reads.collect::<Vec<_>>()})
}

fn read(region: &LocalRegion, query: &str, items: &[(&str, &str)]) -> HttpReply {
    post(region, &format!("reads{query}"), None, &reads(items))
}

#[test]
fn no_level_shows_part_of_a_transfer() {
    let cluster = LocalCluster::start();
    define_bank(&cluster);
    let [a, b, _] = cluster.all();
    let transfer = writes([add("accounts", "ann", -5), add("accounts", "bob", 5)]);
    let mut client = a.client();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for _ in 0..50 {
                client.call("POST", "/v1/transactions", Some(&transfer)).unwrap().expect(200);
            }
        });
        while !writer.is_finished() {
            for level in ["eventual", "session", "bounded", "quorum", "strong"] {
                let query = format!("?consistency={level}");
                let body = read(b, &query, &[("accounts", "ann"), ("accounts", "bob")]).expect(200);
                let [ann, bob] = [0, 1].map(|nth| body["items"][nth]["value"].as_i64());
                assert_eq!(ann.map(|it| -it), bob, "{level}");
            }
        }
    });
    let reply = read(b, "?consistency=strong", &[("accounts", "bob"), ("transfers", "none")]);
    assert_eq!(reply.header("tombolo-served-by"), Some("a"));
    assert_eq!(column(&reply.body["items"], "value"), json!([250, null]));
}

#[test]
fn a_read_meets_the_level_of_each_table_and_enters_the_session() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("plain", "register");
    a.define_with("quorum", "register", &json!({"mode": "quorum"}));
    a.define_with("at_a", "register", &home_at("a", "async"));
    a.define_with("at_b", "register", &home_at("b", "async"));
    let strong = |second| refusal(&read(c, "?consistency=strong", &[("at_a", "k"), (second, "k")]));
    assert_eq!(strong("at_b"), json!([422, "strategy_mismatch", 1]));
    assert_eq!(strong("plain"), json!([422, "strong_needs_home", 1]));
    assert_eq!(strong("unknown"), json!([404, "no_such_table", 1]));

    isolate(&cluster, "c");
    b.put("plain", "k", 1);
    let both = [("plain", "k"), ("quorum", "k")];
    let seen = read(a, "?r=2", &both);
    assert_eq!(column(&seen.body["items"], "value"), json!([1, null]));
    assert_eq!(read(c, "", &both[..1]).expect(200), json!({"items": [null]}));
    assert_refused(&read(c, "?wait_ms=0", &both), 503, "quorum_unavailable", "not_applied");
    let session = [("Tombolo-Session", seen.header("tombolo-session").unwrap())];
    let body = reads(&both[..1]).to_string();
    let stale = c.client().send("POST", "/v1/reads?wait_ms=0", &session, body.as_bytes()).unwrap();
    assert_refused(&stale, 503, "stale_replica", "not_applied");
}

#[test]
fn a_read_returns_at_most_sixteen_mebibytes() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("t", "register");
    a.put("t", "k", "x".repeat((1 << 20) - 2));
    assert_eq!(read(a, "", &[("t", "k"); 16]).status, 200);
    assert_eq!(refusal(&read(a, "", &[("t", "k"); 17])), json!([413, "value_too_large", 16]));
}

#[test]
fn an_expired_document_is_absent_for_all_three_calls() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    let fields = json!({"/n": {"type": "counter"}});
    let table = json!({"type": "document", "fields": fields, "strategy": home_at("a", "sync")});
    a.define_as("t", &table);
    let count = |key| json!({"table": "t", "key": key, "patch": {"increment": {"/n": 1}}});
    let expiring = writes(["k", "m", "p"].map(count));
    let first = post(b, "transactions?ttl_ms=300", Some("1"), &expiring).expect(200);
    let items = || read(a, "", &[("t", "k"), ("t", "m"), ("t", "p")]).expect(200)["items"].take();
    eventually("they expire", || items() == json!([null, null, null]));
    assert_eq!(post(b, "transactions?ttl_ms=300", Some("1"), &expiring).expect(200), first);

    post(b, "transactions", None, &writes([if_absent(check("t", "p")), count("k")])).expect(200);
    let batch = post(b, "batch", None, &writes([if_absent(count("m")), count("m")])).expect(200);
    assert_eq!(column(&batch["results"], "status"), json!([200, 200]));
    assert_eq!(column(&items(), "value"), json!([{"n": 1}, {"n": 2}, null]));
}
