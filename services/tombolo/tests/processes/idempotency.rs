//! A retried idempotent request applies once and gets its first response, even after a kill or in another
//! region.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use rustix::process::Signal;
use serde_json::Value;
use tombolo_simulation::Random;

use crate::support::{HttpClient, HttpReply, LocalCluster, eventually, item};

const BODY: &[u8] = br#"{"increment":1}"#;
const ROUNDS: usize = 4;

fn increment(client: &mut HttpClient, nth: usize) -> Option<HttpReply> {
    let key = format!("request-{nth}");
    client.send("PATCH", &item("hits", "k"), &[("Idempotency-Key", &key)], BODY).ok()
}

/// Retries on new connections until the request succeeds.
fn retry(cluster: &LocalCluster, region: &str, nth: usize) -> Value {
    let mut answer = Value::Null;
    eventually("the request is answered", || {
        match increment(&mut cluster.at(region).client(), nth) {
            Some(reply) if reply.status == 200 => answer = reply.body,
            Some(reply) => assert_eq!(reply.status, 503, "{reply:?}"),
            None => {}
        }
        !answer.is_null()
    });
    answer
}

#[test]
fn a_repetition_after_sigkill_is_answered_as_the_first_and_done_once() {
    let mut random = Random::new(11);
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("hits", "counter");
    let mut answers: Vec<Value> = Vec::new();
    for _ in 0..ROUNDS {
        // Send requests until the kill interrupts one.
        let enough = answers.len() + usize::try_from(20 + random.below(200)).unwrap();
        let mut client = cluster.at("a").client();
        let done = AtomicUsize::new(answers.len());
        thread::scope(|scope| {
            scope.spawn(|| {
                while let Some(reply) = increment(&mut client, answers.len()) {
                    answers.push(reply.expect(200));
                    done.store(answers.len(), Ordering::Relaxed);
                }
            });
            eventually("there are enough", || done.load(Ordering::Relaxed) >= enough);
            cluster.at("a").process().signal(Signal::KILL);
        });
        cluster.at_mut("a").crash_and_start();
        answers.push(retry(&cluster, "a", answers.len()));
        for nth in [0, answers.len() / 2, answers.len() - 1, answers.len() - 2] {
            assert_eq!(retry(&cluster, "a", nth), answers[nth], "request {nth}");
        }
    }
    let values: Vec<_> = answers.iter().map(|answer| answer["value"].as_u64().unwrap()).collect();
    let once: Vec<_> = (1..=values.len() as u64).collect();
    assert_eq!(values, once);
    assert_eq!(cluster.at("a").value("hits", "k"), answers.len());

    // The idempotency records replicate with their changes.
    cluster.converge();
    for nth in [0, answers.len() - 1] {
        assert_eq!(retry(&cluster, "b", nth), answers[nth], "request {nth}");
    }
    // A retry in another region also waits for its write concern.
    let path = format!("{}?w=3", item("hits", "k"));
    let headers = [("Idempotency-Key", "request-0")];
    let repeated = cluster.at("b").client().send("PATCH", &path, &headers, BODY).unwrap();
    assert_eq!(repeated.header("tombolo-acks"), Some("a,b,c"));
    assert_eq!(repeated.expect(200), answers[0]);
    assert_eq!(cluster.at("b").value("hits", "k"), answers.len());
}
