//! An operator who has no token gets one on a region's machine, whether or not the region runs.

use std::fs;

use super::{REVOKED, SERVED, assert_not_in_files, create, recover, revoke, run_recover, verdict};
use crate::support::LocalCluster;

#[test]
fn an_operator_gets_into_a_new_a_running_and_a_stopped_region() {
    let mut cluster = LocalCluster::unstarted_alone(&|settings| settings.security.tokens = true);
    let a = cluster.at_mut("a");
    let missing = run_recover(a).expect(1);
    assert!(missing.errors.contains("start the region first") && missing.out.is_empty());

    fs::create_dir(&a.data_dir).unwrap();
    let new = run_recover(a);
    assert!(new.code == 0 && new.errors.contains("the token holds once a runs"), "{new:?}");
    let first = new.out.trim_end();
    assert_not_in_files(&a.data_dir, &[first]);
    a.start();
    a.credentials.token = Some(first.to_owned());
    revoke(a, first);
    assert_eq!(verdict(a, first), REVOKED);

    let running = recover(a);
    a.credentials.token = Some(running.clone());
    assert_eq!(verdict(a, &create(a, "after")), SERVED);

    a.kill();
    let stopped = recover(a);
    a.start();
    assert_eq!([first, &running, &stopped].map(|it| verdict(a, it)), [REVOKED, SERVED, SERVED]);
    let log = a.call_admin("GET", "/v1/audit").expect(200);
    let entries = log["entries"].as_array().unwrap().iter();
    let local = entries.filter(|it| it["who"] == "local operator" && it["action"] == "recover");
    assert_eq!(local.count(), 3, "{log}");
}
