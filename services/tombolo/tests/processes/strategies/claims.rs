//! Only one global claim of a key succeeds across all regions.

use std::thread;

use super::{assert_refused, isolate, put};
use crate::support::{HttpClient, LocalCluster, eventually, item};

const ABSENT: [(&str, &str); 1] = [("If-None-Match", "*")];

#[test]
fn one_of_three_claims_is_granted_and_wins() {
    let cluster = LocalCluster::start();
    cluster.at("a").define("names", "register");
    for key in ["ada", "bob", "cy", "dee"] {
        let claims = cluster.all().map(|region| {
            let api = region.api;
            let body = format!("{:?}", region.name);
            let path = item("names", key) + "?scope=global";
            thread::spawn(move || {
                HttpClient::new(api).send("PUT", &path, &ABSENT, body.as_bytes()).unwrap()
            })
        });
        let mut replies = claims.map(|claim| claim.join().unwrap());
        replies.sort_by_key(|reply| reply.status);
        assert_eq!(replies.each_ref().map(|reply| reply.status), [201, 412, 412]);
        assert!(
            replies.iter().all(|reply| reply.header("tombolo-condition-scope") == Some("global"))
        );
        cluster.converge();
        assert_eq!(
            cluster.at("c").value("names", key),
            replies[0].header("tombolo-region").unwrap()
        );
    }
    let unconditional = put(cluster.at("b"), "names", "k?scope=global", &[], 1);
    assert_refused(&unconditional, 422, "strategy_mismatch", "not_applied");
}

#[test]
fn the_majority_decides_claims_and_the_minority_refuses() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    a.define("names", "register");
    let keyed = [ABSENT[0], ("Idempotency-Key", "first")];
    put(a, "names", "ada?scope=global", &keyed, 1).expect(201);
    isolate(&cluster, "a");
    let refused = put(a, "names", "bob?scope=global&timeout_ms=300", &ABSENT, 1);
    assert_refused(&refused, 503, "claim_undecided", "not_applied");
    eventually("the name stays taken", || {
        put(b, "names", "ada?scope=global", &ABSENT, 2).status == 412
    });
    put(b, "names", "ada?scope=global", &keyed, 1).expect(201);
    put(b, "names", "bob?scope=global", &ABSENT, 2).expect(201);
}

#[test]
fn a_claim_in_a_table_that_merges_values_is_answered_with_a_warning() {
    let cluster = LocalCluster::start();
    cluster.at("a").define("names", "register");
    cluster.at("a").define("switches", "flag");
    for (region, status) in cluster.all().into_iter().zip([201, 412, 412]) {
        for (table, has_warning) in [("names", false), ("switches", true)] {
            let path = item(table, "k?scope=global");
            let reply = region.client().send("PUT", &path, &ABSENT, b"true").unwrap();
            let warns =
                reply.header("tombolo-warning").is_some_and(|it| it.contains("merges values"));
            assert_eq!((reply.status, warns), (status, has_warning), "{table} in {}", region.name);
        }
    }
}
