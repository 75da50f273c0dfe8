//! `tombolo serve` runs a local region without a file, unless a file seems to be forgotten.

use std::fs;

use crate::identity::{OTHER_PORTS, refused};
use crate::support::{Process, RegionClient, free_address, tombolo};

#[test]
fn a_region_without_a_file_names_its_directory_and_restarts_with_its_data() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().canonicalize().unwrap().join("tombolo-local");
    let region = RegionClient::new("local", free_address(), free_address());
    let command = |name| {
        let mut command = tombolo();
        command.arg(name).current_dir(&folder).envs(OTHER_PORTS);
        command.env("TOMBOLO__LISTEN__API", region.api.to_string());
        command.env("TOMBOLO__LISTEN__ADMIN", region.admin.to_string());
        command
    };
    let start = || {
        let mut process =
            Process::start(command("serve").arg("--end-with-parent"), &folder.path().join("log"));
        assert!(process.line().starts_with("local ready "));
        process
    };
    let mut process = start();
    region.define("notes", "register");
    region.put("notes", "a", 1);
    assert_eq!(command("health").output().unwrap().stdout, b"local is ready\n");
    process.stop();

    let mut process = start();
    assert_eq!(region.value("notes", "a"), 1);
    process.stop();
    let log = process.log();
    let notes: Vec<_> = log.lines().filter_map(|line| line.strip_prefix("no --config: ")).collect();
    let actions = ["starting an empty region", "using the data"];
    assert_eq!(notes, actions.map(|action| format!("{action} in {}", directory.display())));
}

#[test]
fn a_start_that_has_lost_its_file_founds_no_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let assert_refused = |variables: &[(&str, &str)], cause| {
        let mut command = tombolo();
        command.args(["serve", "--end-with-parent"]).current_dir(&folder).envs(OTHER_PORTS);
        let output = command.envs(variables.iter().copied()).output().unwrap();
        assert!(refused(&output).contains(cause), "{output:?}");
        assert!(!folder.path().join("tombolo-local").exists());
    };
    assert_refused(&[("TOMBOLO__CLUSTER__ID", "shop")], "TOMBOLO__REGION__NAME is not");
    let node = [("TOMBOLO__STORAGE__NODE", "a-1"), ("TOMBOLO__REGION__NAME", "a")];
    assert_refused(&node, "TOMBOLO__REGION__DATA_DIR is not");
    assert_refused(&[("TOMBOLO__LISTEN__API", "0.0.0.0:0")], "unprotected beyond loopback");
    fs::write(folder.path().join("tombolo.toml"), "").unwrap();
    assert_refused(&[], "pass --config tombolo.toml");
}
