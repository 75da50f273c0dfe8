//! A restore to a time takes the data back, but not the revocations.

use super::{REVOKED, SERVED, await_verdict, create, revoke, start_alone, verdict};
use crate::backups::archiver::archive_in;
use crate::backups::back_up;
use crate::backups::until::{delete_by_mistake, restore};

#[test]
fn a_restore_to_a_time_keeps_the_revocations_of_the_newest_backup() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let mut cluster = start_alone(&|_| {});
    let a = cluster.at_mut("a");
    a.define("notes", "register");
    let [kept, revoked] = ["kept", "revoked"].map(|name| create(a, name));
    a.change_settings(&|settings| archive_in(root.path(), settings));
    a.restart();
    let time = delete_by_mistake(a, from);
    revoke(a, &revoked);
    back_up(a, &root.path().join("newest"));
    a.kill_and_wipe();
    restore(a, from, &time, &[]).expect_notes();
    a.start();
    await_verdict(a, &kept, SERVED);
    assert_eq!(verdict(a, &revoked), REVOKED);
    assert_eq!(a.value("notes", "k"), 2);
}
