//! An operator checks a database, secures it, and moves a region into it and out again.

use std::fs;

use tombolo_harness::postgres::Server;
use tombolo_tls::{Authority, Validity};

use super::{lone_regions, use_database};
use crate::backups::{back_up, restore};
use crate::support::{CliRun, DataSummary};

#[test]
fn a_database_without_standbys_needs_the_waiver_and_the_check_leaves_nothing() {
    let server = Server::new().unwrap();
    let cluster = lone_regions(&server);
    let url = server.url();
    cluster.at("a").change_settings(&|settings| settings.storage.single_copy = false);
    let file = cluster.at("a").settings_file.to_str().unwrap();
    for command in [&["serve", "--config", file][..], &["storage-check", &url]] {
        let refused = CliRun::standalone(command).expect(1);
        assert!(refused.errors.contains("storage.single_copy"), "{refused:?}");
    }
    let checked = CliRun::standalone(&["storage-check", &url, "--single-copy"]).expect(0);
    assert!(checked.lines().contains(&"ok     no write lands after a takeover"), "{checked:?}");
    assert_eq!(
        server.query("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'tombolo%'").unwrap(),
        ""
    );
    let invalid = CliRun::standalone(&["storage-check", "postgres://user:sesame"]).expect(2);
    assert!(!invalid.errors.contains("sesame"), "{invalid:?}");
}

#[test]
fn a_region_logs_in_over_tls_and_shows_no_password() {
    let mut server = Server::new().unwrap();
    let mut cluster = lone_regions(&server);
    let folder = cluster.folder().to_owned();
    let authority = Authority::create(&folder, &"any".parse().unwrap(), Validity::days(1)).unwrap();
    let issued = authority.issue("database".parse().unwrap(), &[], Validity::days(1)).unwrap();
    server.query("CREATE ROLE tombolo LOGIN PASSWORD 'sesame'").unwrap();
    server.query("CREATE DATABASE tombolo OWNER tombolo").unwrap();
    server.crash().unwrap();
    server.write("server.crt", &fs::read(issued.certificate).unwrap()).unwrap();
    server.write("server.key", &fs::read(issued.key).unwrap()).unwrap();
    server.write("pg_hba.conf", b"hostssl all all all scram-sha-256").unwrap();
    server.configure("ssl = on").unwrap();
    server.start().unwrap();
    fs::write(folder.join("password"), "sesame\n").unwrap();

    let region = cluster.at_mut("a");
    region.change_settings(&|settings| {
        settings.storage.ca_file = Some(Authority::files(&folder).certificate);
        settings.storage.password_file = Some(folder.join("password"));
    });
    let url = format!("postgres://tombolo:old-sesame@localhost:{}/tombolo", server.port());
    region.spawn_with(&[("TOMBOLO__STORAGE__URL", &url), ("TOMBOLO__LOG__LEVEL", "debug")]);
    region.wait_ready();
    region.define("notes", "register");
    region.put("notes", "k", 1);
    let shown = CliRun::at(region, &["settings", "-o", "json"]).expect(0).out + &region.log();
    assert!(shown.contains("postgres://localhost:") && !shown.contains("sesame"), "{shown}");
    assert!(!shown.contains("with parameters"), "the driver logs rows: {shown}");
}

#[test]
fn a_backup_moves_a_region_into_a_database_and_back() {
    let server = Server::new().unwrap();
    let mut cluster = lone_regions(&server);
    let folder = cluster.folder().to_owned();
    let region = cluster.at_mut("a");
    region.change_settings(&|settings| {
        settings.storage.url = None;
        settings.backup.directory = folder.to_str().unwrap().parse().unwrap();
    });
    region.start();
    region.define("notes", "register");
    for target in ["database", "data_dir"] {
        (0..100).for_each(|nth| region.put("notes", &format!("{target}{nth}"), target.repeat(200)));
        let before = DataSummary::of(region);
        let backup = folder.join(target);
        back_up(region, &backup);
        region.stop();
        fs::remove_dir_all(&region.data_dir).unwrap();
        region.change_settings(&|settings| match target {
            "database" => use_database(settings, &server.url()),
            _ => settings.storage.url = None,
        });
        assert!(restore(region, &backup).expect(0).json()[target].is_string());
        restore(region, &backup).expect(4);
        region.start_and_catch_up();
        let after = DataSummary::of(region);
        assert_eq!((after.digest, after.items), (before.digest, before.items));
    }
}
