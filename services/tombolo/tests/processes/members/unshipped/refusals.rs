//! The export refuses data in use and a wrong cluster.

use std::path::Path;

use crate::support::{CliRun, LocalCluster, LocalRegion};

fn export(directory: &Path, living: &LocalRegion) -> CliRun {
    CliRun::at(living, &["export-unshipped", "--data-dir", directory.to_str().unwrap()])
}

#[track_caller]
fn assert_refused(run: CliRun, code: i32, reason: &str) {
    let run = run.expect(code);
    assert!(run.out.is_empty() && run.errors.contains(reason), "{run:?}");
}

/// Starts `a` as a cluster of its own.
fn start_alone(id: &str) -> LocalCluster {
    let cluster = LocalCluster::start_alone(&|settings| settings.cluster.id = id.parse().unwrap());
    cluster.at("a").define("notes", "register");
    cluster
}

#[test]
fn a_running_region_an_empty_directory_and_another_cluster_are_refused() {
    let mut own = start_alone("shop");
    let namesake = start_alone("shop");
    let other = start_alone("blog");
    let directory = own.at("a").data_dir.clone();
    assert_refused(export(&directory, own.at("a")), 4, "still runs");
    assert_refused(export(&own.folder().join("missing"), own.at("a")), 3, "holds no region's data");
    own.at_mut("a").stop();
    assert_refused(export(&directory, own.at("a")), 5, "cannot connect");
    assert_refused(export(&directory, other.at("a")), 4, "belongs to cluster blog");
    assert_refused(export(&directory, namesake.at("a")), 4, "shares no history");
}
