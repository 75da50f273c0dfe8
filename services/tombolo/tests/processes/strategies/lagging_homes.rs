//! The command line moves no table to a region behind a backlog, and the doctor names a table that waits for one.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::num::NonZeroU64;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_bodies::spaces::SpaceBody;
use tombolo_simulation::Random;
use tombolo_wan::LinkShape;

use super::declared_homes::{Load, run};
use super::{home, put, wait_serving};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, WAIT_TIMEOUT, eventually, noise, until,
};

/// The relay queues 64 KiB. On a slower link, probes would time out behind them.
const BYTES_PER_S: NonZeroU64 = NonZeroU64::new(96 << 10).unwrap();

fn wide() -> LinkShape {
    LinkShape::with_delay(Duration::from_millis(2))
}

fn shape_links_to_c(cluster: &LocalCluster, shape: LinkShape) {
    for peer in ["a", "b"] {
        cluster.wan().slow_one_way(peer, "c", shape).unwrap();
    }
}

/// Starts a cluster whose table `orders` has moved from `c` to `a`. Minutes of other writes wait for `c`.
fn start_with_backlog() -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::Relay(wide()), &|settings| {
        settings.replication.silence_max = Duration::from_secs(5);
    });
    let a = cluster.at("a");
    let strategy = json!({
        "mode": "leader_follower", "home": "c", "acks": "semi_sync", "failover_after_ms": 600_000,
    });
    a.define_with("orders", "register", &strategy);
    a.define("files", "register");
    run(a, "failover orders --to a", 0);
    shape_links_to_c(&cluster, wide().bandwidth(BYTES_PER_S));
    let mut random = Random::new(1);
    for nth in 0..24 {
        a.put("files", &nth.to_string(), noise(&mut random, 1_000_000).as_str());
    }
    cluster
}

/// Waits until the doctor in `region` has an error whose problem begins with `problem`, and returns that.
fn wait_for_error(region: &LocalRegion, problem: &str) -> Value {
    let mut found = None;
    eventually(problem, || {
        let report = CliRun::at(region, &["doctor", "-o", "json"]).json();
        let mut findings = report["findings"].as_array().unwrap().iter();
        found = findings.find(|it| it["problem"].as_str().unwrap().starts_with(problem)).cloned();
        found.is_some()
    });
    let found = found.unwrap();
    assert_eq!(found["severity"], "error");
    found
}

#[test]
fn a_move_back_to_a_region_that_lags_is_refused_and_fails_no_write() {
    let cluster = start_with_backlog();
    let a = cluster.at("a");
    let load = Load::start(a, &["orders"]);
    for line in [
        "failover --back",
        "failover --back --dry-run",
        "failover orders --to c",
        "failover --from a --to c",
        "tables alter orders --home c",
    ] {
        // On a busy machine, the first reason may be that c has not answered in time.
        until(WAIT_TIMEOUT, line, || {
            let refused = CliRun::at(a, &line.split(' ').collect::<Vec<_>>()).expect(1);
            let text = refused.out + &refused.errors;
            text.contains("region c is lagging").then_some(()).ok_or(text)
        });
    }
    assert_eq!(home(a, "orders")["epoch"], 2);

    shape_links_to_c(&cluster, wide());
    eventually("it moves back", || CliRun::at(a, &["failover", "--back"]).code == 0);
    load.finish();
    assert_eq!(home(a, "orders")["home"], "c");
}

#[test]
fn the_doctor_names_a_stalled_takeover_and_its_remedy_ends_it() {
    let cluster = start_with_backlog();
    let [a, b, _] = cluster.all();
    eventually("the takeover begins", || {
        run(a, "failover orders --to c --unplanned", 1);
        home(a, "orders")["state"] == "taking_over"
    });
    let finding =
        wait_for_error(b, "writes to orders fail, because the home c is still taking over");
    assert!(CliRun::at(b, &["status"]).out.contains("1 of 2 tables fails"));

    let remedy = finding["remedy"].as_str().unwrap();
    let command = remedy.split('`').find_map(|part| part.strip_prefix("tombolo failover")).unwrap();
    assert!(command.starts_with(" orders --to a --admin-url "), "{remedy}");
    run(b, &format!("failover{command}"), 0);
    wait_serving(a, "orders");
    put(a, "orders", "k", &[], 1).expect(201);
    assert!(!CliRun::at(b, &["doctor"]).out.contains("taking over"));
}

#[test]
fn the_doctor_names_a_table_whose_only_follower_lags() {
    let mut cluster = start_with_backlog();
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    wait_for_error(a, "writes to orders fail, because they wait for c");
    assert_eq!(put(a, "orders", "k?timeout_ms=500", &[], 1).status, 504);
}

/// Lists two spaces of three tables that are away, and closes the connection of every move. Returns its URL, and
/// the first line of each request.
fn listen_without_answering_moves() -> (String, mpsc::Receiver<String>) {
    let table = |(name, home)| {
        json!({
            "name": name, "id": "", "type": "register", "resolver": "last_write_wins", "regions": [],
            "fields": {}, "consistency": "eventual", "declared_home": home,
            "strategy": {"mode": "leader_follower", "home": "a", "acks": "async"},
        })
    };
    let tables = json!({"tables": ([("t", "b"), ("u", "b"), ("v", "c")].map(table))});
    let space = |name: &str| SpaceBody { name: name.to_owned(), ..SpaceBody::default() };
    let spaces = json!({"spaces": (["default", "eu"].map(space))});
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            sender.send(head[0].clone()).unwrap();
            if head[0].starts_with("GET ") {
                let body =
                    if head[0].contains("/v1/tables") { &tables } else { &spaces }.to_string();
                let head = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/json";
                write!(stream, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
            }
        }
    });
    (url, requests)
}

/// A frozen region gives the same failure, but only after two minutes.
#[test]
fn a_move_back_makes_no_further_call_after_an_unanswered_one() {
    let (url, requests) = listen_without_answering_moves();
    let run = CliRun::standalone(&["failover", "--back", "--admin-url", &url]);
    assert_ne!(run.code, 0);
    let untried = "not tried, because an earlier call got no answer";
    let lines = run.lines();
    assert!(lines[0].starts_with("t is not back in b: no response from "), "{run:?}");
    let rest = ["u is not back in b", "v is not back in c", "space eu: cannot list the tables"];
    assert_eq!(lines[1..], rest.map(|line| format!("{line}: {untried}")));
    let last = requests.try_iter().skip_while(|line| !line.starts_with("POST "));
    assert_eq!(last.collect::<Vec<_>>(), ["POST /v1/tables/t/home HTTP/1.1"]);
}
