//! A profiler can tell a region's threads apart.

use std::collections::BTreeSet;
use std::fs;

use crate::support::{LocalCluster, WAIT_TIMEOUT, until};

const NAMES: [&str; 8] =
    ["api", "admin", "leader", "materializer", "links", "answers", "background", "log"];

fn thread_names(pid: u32) -> BTreeSet<String> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    // A thread may end before its name is read.
    let names =
        threads.filter_map(|thread| fs::read_to_string(thread.unwrap().path().join("comm")).ok());
    names.map(|name| name.trim_end().to_owned()).collect()
}

#[test]
fn threads_are_named_for_their_work() {
    let cluster = LocalCluster::start();
    until(WAIT_TIMEOUT, "every thread has its name", || {
        let names = thread_names(cluster.at("a").process().pid());
        let has_all = NAMES.iter().all(|name| names.contains(*name));
        let has_unnamed = names.iter().any(|name| name.starts_with("actix-rt"));
        if has_all && !has_unnamed { Ok(()) } else { Err(format!("{names:?}")) }
    });
}
