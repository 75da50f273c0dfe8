//! The nodes of a region share one archive if they share the directory of backups.

use serde_json::Value;

use super::{NodePair, await_role};
use crate::backups::archiver::{archive, archive_in, await_archived, restore_copy};

#[test]
fn the_next_holder_continues_the_archive() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().to_str().unwrap();
    let mut pair = NodePair::unstarted(&[], &|settings| archive_in(folder.path(), settings));
    let [first, second, _] = pair.cluster.processes();
    first.start();
    second.start();
    await_role(first, true);
    first.define("t", "register");
    await_archived(first);
    let from = archive(first)["from"].clone();
    first.put("t", "before", 1);
    first.kill();
    await_role(second, true);
    second.put("t", "after", 2);
    let until = await_archived(second);
    assert_eq!(archive(second)["from"], from);
    assert_eq!(archive(second)["gap_at"], Value::Null);
    restore_copy(second, root, "t", &until);
    assert_eq!(["before", "after"].map(|key| second.value("copy", key)), [1, 2]);
}
