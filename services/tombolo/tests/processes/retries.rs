//! A keyed retry counts once in the region that was asked, on every route that can pass its write on.

use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_wan::LinkShape;

use crate::spaces::{await_ready, await_space, create, put_space};
use crate::support::{Distance, HttpReply, LocalCluster, RegionClient, eventually, home_at, item};

/// A request whose idempotency key is its name.
struct Request {
    name: &'static str,
    method: &'static str,
    path: String,
    body: Value,
    header: Option<(&'static str, String)>,
    /// The table and the value of the item `name` once the request has counted once.
    effect: Option<(&'static str, Value)>,
}

impl Request {
    fn new(name: &'static str, method: &'static str, path: &str, body: Value) -> Self {
        Self { name, method, path: path.to_owned(), body, header: None, effect: None }
    }

    fn patch(name: &'static str, table: &'static str, patch: Value, value: Value) -> Self {
        Self { effect: Some((table, value)), ..Self::new(name, "PATCH", &item(table, name), patch) }
    }

    fn increment(name: &'static str, table: &'static str) -> Self {
        Self::patch(name, table, json!({"increment": 1}), json!(1))
    }

    /// Sends the same patch as the one entry of a transaction or a batch.
    fn entry_of(self, path: &str) -> Self {
        let table = self.effect.as_ref().unwrap().0;
        let body = json!({"writes": [{"table": table, "key": self.name, "patch": self.body}]});
        Self { method: "POST", path: path.to_owned(), body, ..self }
    }

    fn send(&self, region: &RegionClient, session: Option<&str>) -> HttpReply {
        let mut headers = vec![("Idempotency-Key", self.name)];
        headers.extend(self.header.as_ref().map(|(name, value)| (*name, value.as_str())));
        headers.extend(session.map(|token| ("Tombolo-Session", token)));
        let body = if self.body.is_null() { String::new() } else { self.body.to_string() };
        region.client().send(self.method, &self.path, &headers, body.as_bytes()).unwrap()
    }

    fn succeeds(&self, region: &RegionClient) -> bool {
        let reply = self.send(region, None);
        reply.status < 300 && reply.body["results"][0]["code"].is_null()
    }

    fn shows_once(&self, region: &RegionClient) -> bool {
        self.effect.as_ref().is_none_or(|(table, value)| {
            let path = format!("{}?consistency=eventual", item(table, self.name));
            region.call("GET", &path, None).body["value"] == *value
        })
    }

    fn with_query(self, query: &str) -> Self {
        Self { path: format!("{}?{query}", self.path), ..self }
    }
}

/// Makes a conflict in the table `notes`, and returns the path that restores its lost write.
fn make_conflict(cluster: &LocalCluster) -> String {
    cluster.control_links("pause");
    cluster.at("a").put("notes", "contested", 1);
    cluster.at("b").put("notes", "contested", 2);
    cluster.control_links("resume");
    cluster.wait_links("up");
    cluster.converge();
    let conflicts = cluster.at("c").get("/v1/conflicts");
    format!("/v1/conflicts/{}/restore", conflicts["conflicts"][0]["id"].as_str().unwrap())
}

/// Waits until `c` forwards to `a`, and knows that `a` has all changes so far.
fn await_forwarding(c: &RegionClient) {
    eventually("c forwards to a", || Request::increment("first", "homed").succeeds(c));
    let confirmed = Request::increment("confirmed", "hits").with_query("w=3");
    eventually("all regions confirm a write of c", || confirmed.succeeds(c));
}

/// Asks `c`, whose requests reach the other regions while nothing comes back.
fn retry_at_a_member(cluster: &LocalCluster) {
    let [a, _, c] = cluster.all();
    a.define("hits", "counter");
    a.define("notes", "register");
    a.define("docs", "text");
    a.define("stock", "bounded_counter");
    a.define_with("voted", "counter", &json!({"mode": "quorum"}));
    a.define_with("homed", "counter", &home_at("a", "async"));
    for key in ["bounded", "bounded-entry"] {
        a.put("stock", key, json!({"value": 5}));
    }
    for key in ["text", "text-entry"] {
        a.put("docs", key, ".");
    }
    let restore = make_conflict(cluster);
    await_forwarding(c);
    for from in ["a", "b"] {
        cluster.wan().cut_one_way(from, "c").unwrap();
    }

    let ahead = a.call("PATCH", &item("hits", "version"), Some(&json!({"increment": 1})));
    let session = ahead.header("tombolo-session");
    let add = || json!({"increment": 1});
    let insert = || json!({"insert": {"at": 0, "text": "x"}});
    let passed_on = [
        Request::increment("session", "hits"),
        Request {
            header: Some(("If-Match", ahead.header("etag").unwrap().to_owned())),
            ..Request::patch("version", "hits", add(), json!(2))
        },
        Request::increment("quorum", "voted"),
        Request::increment("home", "homed"),
        Request::patch("bounded", "stock", add(), json!(6)),
        Request::patch("text", "docs", insert(), json!("x.")),
        Request::increment("transaction", "hits").entry_of("/v1/transactions"),
        Request::increment("entry", "hits").entry_of("/v1/batch"),
        Request::increment("home-entry", "homed").entry_of("/v1/batch"),
        Request::patch("bounded-entry", "stock", add(), json!(6)).entry_of("/v1/batch"),
        Request::patch("text-entry", "docs", insert(), json!("x.")).entry_of("/v1/batch"),
        Request::new("settlement", "POST", &restore, Value::Null),
        Request {
            header: Some(("If-None-Match", "*".to_owned())),
            ..Request::new("claim", "PUT", &item("notes", "claim"), json!(1))
        },
    ];
    let mut requests = Vec::from(passed_on.map(|request| {
        let scope = if request.name == "claim" { "&scope=global" } else { "" };
        request.with_query(&format!("wait_ms=0&timeout_ms=1000{scope}"))
    }));
    requests.push(Request::new("table", "PUT", "/v1/tables/new", json!({"type": "counter"})));
    let c: &RegionClient = c;
    let a: &RegionClient = a;
    thread::scope(|scope| {
        for request in &requests {
            scope.spawn(move || {
                assert!(request.send(c, session).body["value"].is_null(), "{}", request.name);
                eventually(request.name, || request.shows_once(a));
                // Without its session, `c` could decide the retry itself.
                assert!(!request.succeeds(c), "{}", request.name);
            });
        }
    });

    for from in ["a", "b"] {
        cluster.wan().heal_one_way(from, "c").unwrap();
    }
    for request in &requests {
        eventually(request.name, || request.succeeds(c));
    }
    cluster.converge();
    for request in &requests {
        assert!(request.shows_once(c), "{}", request.name);
    }
}

/// Asks `c` for the space of `a` and `b`, which do not reach each other.
fn retry_at_an_outsider(cluster: &mut LocalCluster) {
    let [in_a, in_b] = create("eu", [cluster.at("a"), cluster.at("b")]);
    in_a.define("hits", "counter");
    in_a.control_link("b", "pause");
    let outsider = await_ready(cluster.at("c"), "eu");
    let request = Request::increment("relayed", "hits");
    let decider = request.send(&outsider, None).header("tombolo-served-by").unwrap().to_owned();
    cluster.at_mut("c").crash_and_start();
    cluster.at_mut(&decider).kill();

    eventually("a new key is written", || Request::increment("new", "hits").succeeds(&outsider));
    assert_eq!(request.send(&outsider, None).expect(504)["code"], "forward_unanswered");
    cluster.at_mut(&decider).start();
    eventually("the retry is answered", || request.succeeds(&outsider));
    in_a.control_link("b", "resume");
    for member in [&in_a, &in_b] {
        eventually("the write counts once", || request.shows_once(member));
    }
}

#[test]
fn a_retry_in_the_same_region_counts_once_on_every_route() {
    let mut cluster =
        LocalCluster::start_with(Distance::Relay(LinkShape::default()), &|settings| {
            // A region passes writes on only while it takes its peer for reachable.
            settings.replication.silence_max = Duration::from_secs(20);
            if settings.region.name.as_str() == "c" {
                settings.replication.definition_timeout = Duration::from_secs(2);
            }
        });
    retry_at_a_member(&cluster);
    retry_at_an_outsider(&mut cluster);
}

#[test]
fn a_retry_counts_once_while_its_region_leaves_a_space_and_joins_it_again() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    let [in_a, in_b] = create("eu", [a, b]);
    in_a.define("hits", "counter");
    let await_copy = |state| await_space(a, "eu", "/copies/0/state", state);
    let served_by = |request: &Request| {
        let reply = request.send(&in_a, None);
        assert_eq!((reply.status, request.name), (200, request.name), "{reply:?}");
        reply.header("tombolo-served-by").unwrap().to_owned()
    };
    let own = [
        Request::increment("own", "hits"),
        Request::increment("own-entry", "hits").entry_of("/v1/batch"),
    ];
    let relayed = Request::increment("relayed", "hits");

    in_a.control_link("b", "pause");
    assert_eq!(own.each_ref().map(served_by), ["a", "a"]);
    put_space(a, "eu", &json!({"regions": ["b"]}));
    await_copy("leaving");
    assert_eq!(own.each_ref().map(served_by), ["a", "a"]);
    assert_eq!(served_by(&relayed), "b");

    in_a.control_link("b", "resume");
    await_space(a, "eu", "/state", "active");
    assert_eq!(own.each_ref().map(served_by), ["b", "b"]);

    put_space(a, "eu", &json!({"regions": ["a", "b"]}));
    let new = Request::increment("new", "hits");
    eventually("a serves again", || {
        in_a.call("GET", "/readyz", None).header("tombolo-served-by") == Some("a")
    });
    assert_eq!([&relayed, &new].map(served_by), ["b", "a"]);
    assert!(own.iter().chain([&relayed]).all(|request| request.shows_once(&in_b)));
}
