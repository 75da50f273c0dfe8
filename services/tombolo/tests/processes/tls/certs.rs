//! `tombolo certs` makes files that a region accepts, keeps keys private, and never replaces an authority.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tombolo_settings::Settings;
use tombolo_tls::Tls;

use crate::support::CliRun;

fn certs(directory: &Path, arguments: &[&str]) -> CliRun {
    CliRun::standalone(&[&["certs", "--dir", directory.to_str().unwrap()], arguments].concat())
}

#[test]
fn the_printed_settings_load_and_only_the_owner_reads_the_keys() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("new/certs");
    certs(&directory, &["init"]).expect(0);
    let issued = certs(&directory, &["issue", "a", "--host", "db.example,10.0.0.1"]);
    assert_eq!(issued.code, 0, "{issued:?}");
    let text = format!("region = {{ name = 'a', data_dir = '/a' }}\n{}", issued.out);
    let settings = Settings::parse(&text, Path::new("a.toml"), []).unwrap();
    let expiries = Tls::load(&settings).unwrap().expiries();
    let days = expiries.iter().map(|it| format!("{} {:.0}", it.certificate, it.days_left()));
    assert_eq!(days.collect::<Vec<_>>(), ["region 365", "authority 3650", "https 365"]);
    let mode = |file| fs::metadata(directory.join(file)).unwrap().permissions().mode() & 0o777;
    assert_eq!(["ca.key", "a.key", "ca.pem", "a.pem"].map(mode), [0o600, 0o600, 0o644, 0o644]);
}

#[test]
fn mistakes_are_explained_and_leave_the_authority_as_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path();
    let fails = |arguments: &[&str], reason: &str| {
        let run = certs(directory, arguments);
        assert!(run.code != 0 && run.out.is_empty() && run.errors.contains(reason), "{run:?}");
    };
    fails(&["issue", "a"], "run `tombolo certs init`");
    certs(directory, &["init"]).expect(0);
    let authority = || ["ca.pem", "ca.key"].map(|file| fs::read(directory.join(file)).unwrap());
    let before = authority();
    fails(&["init"], "ca.key exists");
    fails(&["issue", "a", "--host", "no host"], "neither a host name nor an IP address");
    fails(&["issue", "../a"], "invalid value");
    fails(&["issue", "a", "--days", "0"], "invalid value");
    assert!(!directory.join("a.key").exists());
    assert_eq!(certs(directory, &["issue", "ca"]).code, 0);
    assert!(authority() == before);
    fs::remove_file(directory.join("ca.key")).unwrap();
    fails(&["issue", "a"], "ca.key");
    fails(&["init"], "ca.pem exists");
}
