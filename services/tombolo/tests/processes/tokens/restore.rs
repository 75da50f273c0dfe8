//! A replay begins with an older backup, but keeps the revocations since.

use std::time::Duration;

use super::{REVOKED, SERVED, await_verdict, create, revoke, start_alone, verdict};
use crate::backups::archiver::{archive_in, await_archived};
use crate::backups::back_up;
use crate::backups::until::{delete_by_mistake, restore};
use crate::support::CliRun;

#[test]
fn a_replay_keeps_the_revocations_of_the_newest_backup() {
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
    a.put("notes", "archived", 1);
    await_archived(a);
    a.kill_and_wipe();
    // The restored region takes no backup, which would be the newest.
    a.change_settings(&|settings| {
        settings.backup.interval = Duration::ZERO;
        settings.backup.archive_interval = Duration::ZERO;
    });
    let settings = a.settings_file.to_str().unwrap().to_owned();
    let latest = ["restore", "--latest", "--from", from, "--config", &settings];
    CliRun::standalone(&latest).expect_notes();
    a.start();
    await_verdict(a, &kept, SERVED);
    assert_eq!(verdict(a, &revoked), REVOKED);
    assert_eq!(a.value("notes", "archived"), 1);

    a.kill_and_wipe();
    restore(a, from, &time, &[]).expect_notes();
    a.start();
    await_verdict(a, &kept, SERVED);
    assert_eq!(verdict(a, &revoked), REVOKED);
    assert_eq!(a.value("notes", "k"), 2);
}
