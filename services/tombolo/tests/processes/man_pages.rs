//! The help, and the manual pages that `tombolo man` writes for the packages.

use std::fs;

use crate::support::{CliRun, tombolo};

#[test]
fn commands_and_subcommands_get_pages_without_the_environment_s_values() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().join("man/man1");
    assert!(
        tombolo().arg("man").arg(&dir).env("TOMBOLO_TOKEN", "sesame").status().unwrap().success()
    );
    for (name, text) in [
        ("tombolo", r"tombolo\-serve(1)"),
        ("tombolo-serve", r"\-\-config"),
        ("tombolo-links-pause", "TOMBOLO_TOKEN"),
    ] {
        let page = fs::read_to_string(dir.join(format!("{name}.1"))).unwrap();
        assert!(page.contains(text) && !page.contains("sesame"), "{page}");
    }
    let refused = CliRun::standalone(&["man", dir.join("tombolo.1").to_str().unwrap()]).expect(1);
    assert!(refused.errors.contains("cannot write manual pages to"), "{refused:?}");
}

#[test]
fn without_a_command_the_help_goes_to_standard_error() {
    let bare = CliRun::standalone(&[]).expect(2);
    assert_eq!(bare.errors, CliRun::standalone(&["--help"]).expect(0).out);
    assert_eq!(bare.out, "");
}
