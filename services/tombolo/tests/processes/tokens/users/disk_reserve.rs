//! One user fills a small disk. The region stays ready, and an administrator frees the space.

use serde_json::json;
use tombolo_simulation::Random;

use super::{configure, user};
use crate::support::{LocalCluster, SmallDisk, eventually, item, noise};
use crate::tokens::{assert_refused, recover};

const VALUE_BYTES: usize = 100_000;
/// More values than the disk holds.
const VALUES_MAX: usize = 1_000;

#[test]
fn on_tmpfs_a_user_cannot_fill_the_reserve_of_the_disk() {
    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.security.tokens = true;
        configure(settings);
        settings.journal.segment_bytes = 8 << 20;
    });
    let a = cluster.at_mut("a");
    let _disk = SmallDisk::mount(&a.data_dir);
    a.start();
    a.credentials.token = Some(recover(a));
    a.define("t", "register");
    let [greedy, other] = ["free", "org"].map(|subject| user(a, subject));
    other.put("t", "org:old", 1);
    let put = |number: usize| {
        let value = json!(noise(&mut Random::new(number as u64), VALUE_BYTES));
        greedy.call("PUT", &item("t", &format!("free:{number}")), Some(&value))
    };

    // The region refuses for a moment whenever its layers might not fit.
    let mut stored = 0;
    let mut refusals = 0;
    while refusals < 20 {
        let reply = put(stored);
        if reply.status == 201 {
            (stored, refusals) = (stored + 1, 0);
            assert!(stored < VALUES_MAX);
            continue;
        }
        assert_refused(&reply, 507, "storage_full");
        assert!(reply.text().contains("jwt.disk_reserve_bytes"), "{reply:?}");
        a.call("GET", "/readyz", None).expect(200);
        a.put("t", "by-a-token", refusals);
        assert_eq!(other.value("t", "org:old"), 1);
        other.call("GET", "/v1/changes?table=t&since=now&wait_ms=50", None).expect(200);
        refusals += 1;
    }
    assert!(stored >= 50, "{stored}");
    other.call("DELETE", &item("t", "org:old"), None).expect(204);

    for number in 0..stored {
        a.call("DELETE", &item("t", &format!("free:{number}")), None).expect(204);
    }
    eventually("users write again", || {
        other.call("PUT", &item("t", "org:new"), Some(&json!(1))).status == 201
    });
    for number in 0..stored / 2 {
        eventually("new items reuse the space", || put(number).status == 201);
    }
    assert!(!a.log().contains("refusing writes"), "{}", a.log());
}
