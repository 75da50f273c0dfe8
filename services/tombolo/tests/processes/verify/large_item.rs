//! Concurrent writes merge into an item that no frame holds. It travels in parts wherever it travels whole.

use serde_json::json;
use tombolo_settings::Settings;
use tombolo_simulation::Random;

use super::damage::{damage, erased};
use super::{alter_b, summary, verify};
use crate::state_transfer::has_caught_up;
use crate::support::{Distance, LocalCluster, NAMES, eventually, item, noise};

/// The smallest frame limit.
const FRAME_BYTES: usize = 2 << 20;
/// Each of the three regions adds this many elements. Together they exceed a frame by a fifth.
const ELEMENTS: usize = 8;
const ELEMENT_BYTES: usize = FRAME_BYTES / 20;

fn small_limits(settings: &mut Settings) {
    settings.replication.frame_bytes_max = FRAME_BYTES;
    settings.http.value_bytes_max = ELEMENT_BYTES + 100;
    settings.items.item_bytes_max = (ELEMENTS + 1) * ELEMENT_BYTES;
    // A state transfer accepts a single frame that holds twice this many values.
    settings.items.siblings_max = 1;
    // The journal soon releases the item's writes, so that an empty region needs the state.
    settings.changes.bytes_max = Some(0);
    settings.leader.group_bytes_max = FRAME_BYTES / 8;
    settings.journal.segment_bytes = FRAME_BYTES as u64 / 4;
    settings.overlay.replay_bytes = FRAME_BYTES / 8;
    // A busy machine must not time the forwarded read out.
    settings.replication.forward_timeout *= 10;
}

fn control_links(cluster: &LocalCluster, action: &str) {
    for name in NAMES {
        cluster.control_links_of(name, action);
    }
}

#[test]
fn an_item_larger_than_a_frame_is_transferred_repaired_and_forwarded() {
    let mut cluster = LocalCluster::start_with(Distance::None, &small_limits);
    cluster.at("a").define("large", "set");
    control_links(&cluster, "pause");
    let mut random = Random::new(1);
    for region in cluster.all() {
        for _ in 0..ELEMENTS {
            let add = json!({"add": [noise(&mut random, ELEMENT_BYTES)]});
            let reply = region.call("PATCH", &item("large", "one"), Some(&add));
            assert!(matches!(reply.status, 200 | 201), "{reply:?}");
        }
    }
    control_links(&cluster, "resume");
    let digest = cluster.converge().digest;

    for name in ["a", "c"] {
        let kept = || cluster.at(name).metric("tombolo_journal_kept_bytes");
        eventually("the log has moved on", || {
            kept() < f64::from(u32::try_from(FRAME_BYTES).unwrap())
        });
    }
    cluster.at_mut("b").kill_and_wipe();
    cluster.at_mut("b").start_and_catch_up();
    eventually("b has copied the state", || has_caught_up(cluster.at("b")));
    assert_eq!(cluster.converge().digest, digest);

    for (initiator, other) in [("a", "b"), ("b", "a")] {
        alter_b(&mut cluster, |directory| damage(directory, "large", &[("one", erased)]));
        let regions = verify(cluster.at(initiator));
        assert!(summary(&regions).contains(&(other, false, 1)), "{regions:?}");
        assert_eq!(cluster.converge().digest, digest);
    }

    let home = json!({"strategy": {"mode": "leader_follower", "home": "a", "acks": "async"}});
    cluster.at("a").call("PATCH", "/v1/tables/large", Some(&home)).expect(200);
    let path = format!("{}?consistency=strong", item("large", "one"));
    let reply = cluster.at("b").call("GET", &path, None);
    assert_eq!((reply.status, reply.header("tombolo-served-by")), (200, Some("a")));
    assert_eq!(reply.body["value"].as_array().map(Vec::len), Some(3 * ELEMENTS));
}
