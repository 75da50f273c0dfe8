//! A `strong` read judges deadlines as of its view, however long that view waits for its confirmation.

use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::wait_serving;
use crate::support::{
    Distance, LocalCluster, LocalRegion, RespClient, home_at, item, listen_for_redis, throttle,
};

/// The time in which the reads reach the home. If they come later, they prove less.
const ARRIVAL: Duration = Duration::from_millis(200);

/// Reads the lease in each way that waits for all writes of the view. Returns true for a read that found it gone.
fn is_missed(home: &LocalRegion, way: usize) -> bool {
    match way {
        0 => RespClient::to(home).ask("GET lease") == "nil",
        1 => {
            let reads = json!({"reads": [{"table": "redis-0", "key": "lease"}]});
            home.call("POST", "/v1/reads", Some(&reads)).body["items"] == json!([Value::Null])
        }
        _ => {
            home.call("GET", "/v1/tables/redis-0/items?prefix=lease", None).body["items"]
                == json!([])
        }
    }
}

/// Returns the reads that missed the lease, or `None` if its renewal came too late.
fn missed_reads(cluster: &LocalCluster, ttl: Duration) -> Option<[bool; 3]> {
    let [home, _, follower] = cluster.all();
    let control_follower = |action| ["a", "b"].map(|peer| follower.control_link(peer, action));
    let taken = RespClient::to(home).ask(&format!("SET lease ann PX {}", ttl.as_millis()));
    assert_eq!(taken, "OK");
    let deadline = Instant::now() + ttl;
    control_follower("pause");
    home.call("PUT", &item("redis-0", "unconfirmed?timeout_ms=10"), Some(&json!("1"))).expect(504);
    thread::scope(|scope| {
        let reads = [0, 1, 2].map(|way| scope.spawn(move || is_missed(home, way)));
        throttle(ARRIVAL);
        let mut holder = RespClient::to(home);
        holder.tell("PERSIST lease");
        throttle(deadline.saturating_duration_since(Instant::now()));
        control_follower("resume");
        let missed = reads.map(|read| read.join().unwrap());
        (holder.next_text() == "1").then_some(missed)
    })
}

#[test]
fn no_strong_read_misses_a_lease_that_was_renewed_in_time() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let a = cluster.at("a");
    let table = json!({"type": "redis", "consistency": "strong", "strategy": home_at("a", "sync")});
    a.define_as("redis-0", &table);
    wait_serving(a, "redis-0");
    let missed = (1..=10).find_map(|attempt| {
        cluster.converge();
        missed_reads(&cluster, Duration::from_millis(500 + 250 * attempt))
    });
    assert_eq!(missed, Some([false; 3]));
}
