//! An import uses the passwords, tokens and certificates that its servers demand.

use tombolo_resp::Reply;

use super::import;
use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal, compare};
use crate::demo::secure_demo;
use crate::redis::start_redis;
use crate::support::{CliRun, base_port, free_address};

#[test]
fn an_import_uses_tls_tokens_and_passwords_and_shows_no_secret() {
    let root = tempfile::tempdir().unwrap();
    let port = base_port(1);
    let (_demo, ca, token) = secure_demo(root.path(), port, &["us-east"]);
    let (_redis, from, mut source) = start_redis(root.path(), &[]);
    source.set_up("SET k v");
    source.set_up("ACL SETUSER reader on >sesame/ ~* +@read +select");
    let region = format!("127.0.0.1:{}", port + 4);
    for (source, code) in [
        (format!("redis://reader:sesame%2F@{from}"), 0),
        (format!("redis://reader:sesame@{from}"), 4),
        (format!("redis://reader:sesame/@{from}"), 2),
    ] {
        let run = import(&format!("{source} --to {region} --ca {ca} --token {token}")).expect(code);
        assert!(!run.errors.contains("sesame"), "{run:?}");
    }
    assert!(import(&format!("{from} --to {region} --ca {ca}")).expect(4).errors.contains("NOAUTH"));
    source.set_up("DEL k");
    let back = format!("rediss://:{token}@{region} --to {from}");
    let untrusted = import(&back);
    assert!(untrusted.code != 0 && !untrusted.errors.contains(&token), "{untrusted:?}");
    import(&format!("{back} --source-ca {ca}")).expect(0);
    assert_eq!(source.call("GET k"), Reply::bulk("v"));

    source.set_up("CONFIG SET notify-keyspace-events EA");
    let forth = format!("{from} --to {region} --ca {ca} --token {token}");
    let mut follower = RunningFollower::start(&forth);
    source.set_up("RENAME k renamed");
    await_equal(&format!("{back} --source-ca {ca}"));
    follower.process.stop();
}

#[test]
fn either_end_can_demand_a_client_certificate() {
    let root = tempfile::tempdir().unwrap();
    let [own, foreign] = ["own", "foreign"].map(|name| {
        let folder = root.path().join(name).display().to_string();
        for command in [&["certs", "init"][..], &["certs", "issue", "a"]] {
            assert_eq!(CliRun::standalone(&[command, &["--dir", &folder]].concat()).code, 0);
        }
        folder
    });
    let [ca, certificate, key] = ["ca.pem", "a.pem", "a.key"].map(|file| format!("{own}/{file}"));
    let address = free_address();
    let port = address.port().to_string();
    let tls = format!("--tls-port {port} --tls-ca-cert-file {ca} --tls-cert-file {certificate}");
    let tls: Vec<_> = tls.split(' ').chain(["--tls-key-file", &key]).chain(EVENTS).collect();
    let mut strict = RealRedis::start(&tls);
    let mut plain = RealRedis::start(&[]);
    let shown = |end, folder| format!("--{end}-cert {folder}/a.pem --{end}-key {folder}/a.key");
    let forth = format!("rediss://{address} --source-ca {ca} --to {}", plain.address);
    let back = format!("{} --to rediss://{address} --ca {ca}", plain.address);

    for (route, end) in [(&forth, "source"), (&back, "to")] {
        let options = format!("--{end}-cert and --{end}-key");
        let without = import(route);
        assert!(without.code != 0 && without.errors.contains("tls-auth-clients"), "{without:?}");
        assert!(without.errors.contains(&options), "{without:?}");
        let wrong = import(&format!("{route} {}", shown(end, &foreign)));
        assert!(wrong.code != 0 && wrong.errors.contains(&options), "{wrong:?}");
    }
    let unprotected = format!("redis://{} {}", plain.to(strict.address), shown("source", &own));
    assert!(import(&unprotected).expect(2).errors.contains("rediss://"));

    let forth = format!("{forth} {}", shown("source", &own));
    let mut follower = RunningFollower::start(&forth);
    strict.set_up("SET forth 1");
    await_equal(&forth);
    follower.process.stop();
    plain.set_up("SET back 2");
    let back = format!("{back} {}", shown("to", &own));
    import(&back).expect(0);
    compare(&back).expect(0);
    assert_eq!(strict.ask("MGET forth back"), "[1 2]");
}
