//! A space starts, fails and ends without any effect on the others.

use std::fs;

use serde_json::json;
use tombolo_settings::LogFormat;

use super::{await_ready, await_space, create, directory, listed, put_space};
use crate::support::{LocalCluster, LocalRegion, eventually, free_address};

/// Counts the threads of this name.
fn threads(region: &LocalRegion, name: &str) -> usize {
    let all = fs::read_dir(format!("/proc/{}/task", region.process().pid())).unwrap();
    let names = all.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("comm")).ok());
    names.filter(|found| found.trim_end() == name).count()
}

fn has_open_files_of_spaces(region: &LocalRegion) -> bool {
    let all = fs::read_dir(format!("/proc/{}/fd", region.process().pid())).unwrap();
    let mut paths = all.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
    paths.any(|path| path.starts_with(region.data_dir.join("spaces")))
}

#[test]
fn a_space_fails_alone_returns_by_itself_and_leaves_nothing_behind() {
    let absent = format!("postgres://nobody@{}/none", free_address());
    let mut cluster = LocalCluster::start_alone(&|settings| {
        settings.log.format = LogFormat::Json;
        settings.space_mut("away".parse().unwrap()).storage.url = Some(absent.parse().unwrap());
    });
    let a = cluster.at_mut("a");
    for name in ["lost", "kept"] {
        let [space] = create(name, [a]);
        space.define("t", "register");
        space.put("t", "k", name);
    }
    let files = directory(a, "lost");
    let aside = a.data_dir.with_extension("aside");
    a.stop();
    fs::rename(&files, &aside).unwrap();
    a.start();

    let failed = await_space(a, "lost", "/here/status", "failed");
    assert!(failed["here"]["error"].as_str().unwrap().contains("tombolo restore --space lost"));
    let refused = a.in_space("lost").call("GET", "/v1/tables", None).expect(503);
    assert_eq!(refused["code"], "space_unavailable");
    assert_eq!(await_ready(a, "kept").value("t", "k"), "kept");
    a.get("/readyz");
    // An attempt may create the directory again in between.
    eventually("the directory is back", || {
        fs::remove_dir_all(&files).and_then(|()| fs::rename(&aside, &files)).is_ok()
    });
    assert_eq!(await_ready(a, "lost").value("t", "k"), "lost");

    for name in ["lost", "kept"] {
        assert!(a.call_admin("DELETE", &format!("/v1/spaces/{name}")).status < 300);
        eventually("the space is gone", || listed(a, name).is_null());
    }
    eventually("its threads have ended", || threads(a, "space") == 0 && threads(a, "leader") == 1);
    eventually("its files are closed", || !has_open_files_of_spaces(a));

    put_space(a, "away", &json!({"regions": ["a"]}));
    await_space(a, "away", "/here/status", "failed");
    a.get("/readyz");
    a.stop();
    let log = a.log();
    // The second line comes from an HTTP worker, which serves all spaces.
    for message in ["Raft leader or voters changed", "audit"] {
        let mut lines = log.lines().filter_map(|line| line.parse::<serde_json::Value>().ok());
        assert!(lines.any(|line| line["space"] == "kept" && line["fields"]["message"] == message));
    }
}
