//! All spaces of a process stay within one memory bound.

use std::thread;

use serde_json::json;

use super::create;
use crate::memory::{leave_out_defaults, send};
use crate::support::{LocalCluster, item};

fn start(bound_bytes: usize) -> LocalCluster {
    let mut cluster =
        LocalCluster::unstarted_alone(&|settings| settings.region.memory_bytes_max = bound_bytes);
    leave_out_defaults(cluster.at("a"));
    cluster.at_mut("a").start();
    cluster
}

#[test]
fn the_most_spaces_that_a_bound_allows_stay_within_it() {
    let value = json!("x".repeat(100_000)).to_string();
    // The small bound gets more data than it could hold.
    for (bound_bytes, spaces_max, items) in [(512 << 20, 16, 1), (192 << 20, 7, 300)] {
        let cluster = start(bound_bytes);
        let a = cluster.at("a");
        let spaces: Vec<_> =
            (0..spaces_max).flat_map(|nth| create(&format!("s{nth}"), [a])).collect();
        let refused = a.send_admin("PUT", "/v1/spaces/more", Some(&json!({"regions": ["a"]})));
        assert_eq!(refused.expect(422)["code"], "too_many_spaces");
        thread::scope(|scope| {
            for space in &spaces {
                scope.spawn(|| {
                    space.define("t", "register");
                    let mut client = space.client();
                    for key in 0..items {
                        let reply = send(&mut client, "PUT", &item("t", &key.to_string()), &value);
                        assert_eq!(reply.status, 201);
                    }
                });
            }
        });
        let peak_bytes = a.process().peak_bytes().unwrap();
        assert!(peak_bytes <= bound_bytes as u64, "{peak_bytes} with {spaces_max} spaces");
    }
}
