//! Tokens and revocations reach every region: at once, around a cut link, after a partition, and after a restart.

use std::fs;

use serde_json::json;
use tombolo_wan::LinkShape;

use super::{
    CATCHING_UP, REVOKED, SERVED, await_verdict, client, create, recover, revoke, start, verdict,
};
use crate::members::{add, joining_region};
use crate::support::{CliRun, Distance, LocalCluster, LocalRegion, NAMES, eventually, item};

fn verdicts<const N: usize>(region: &LocalRegion, tokens: [&str; N]) -> [String; N] {
    tokens.map(|token| verdict(region, token))
}

fn await_everywhere(cluster: &LocalCluster, token: &str, expected: &str) {
    for region in cluster.all() {
        await_verdict(region, token, expected);
    }
}

#[test]
fn a_cut_off_region_serves_and_revokes_and_every_revocation_wins_afterwards() {
    let cluster = start(Distance::Relay(LinkShape::default()), &|_| {});
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    let [early, of_majority, of_minority] = [a, b, c].map(|region| create(region, &region.name));
    for token in [&early, &of_majority, &of_minority] {
        await_everywhere(&cluster, token, SERVED);
    }

    // b passes the revocation on.
    cluster.wan().cut("a", "c").unwrap();
    revoke(a, &early);
    await_everywhere(&cluster, &early, REVOKED);

    cluster.wan().cut("b", "c").unwrap();
    revoke(b, &of_majority);
    revoke(c, &of_minority);
    let made_alone = create(c, "made alone");
    await_verdict(a, &of_majority, REVOKED);
    assert_eq!(verdict(a, &of_minority), SERVED);
    assert_eq!(verdicts(c, [&of_majority, &of_minority, &made_alone]), [SERVED, REVOKED, SERVED]);
    let mut holder = client(c.api, &of_majority);
    holder.call("PUT", &item("notes", "k"), Some(&json!(1))).unwrap().expect(201);

    for peer in ["a", "b"] {
        cluster.wan().heal(peer, "c").unwrap();
    }
    await_everywhere(&cluster, &of_majority, REVOKED);
    await_everywhere(&cluster, &of_minority, REVOKED);
    await_everywhere(&cluster, &made_alone, SERVED);
    eventually("the accepted write arrives", || a.value("notes", "k") == 1);
    let [of_a, of_b, of_c] = [a, b, c].map(|it| it.call_admin("GET", "/v1/tokens").expect(200));
    assert_eq!((&of_a, of_a["tokens"].as_array().unwrap().len()), (&of_b, 2));
    assert_eq!(of_a, of_c);
}

#[test]
fn tokens_hold_everywhere_on_return_and_outlast_stops_and_kills() {
    // A call waits this long for each peer, and so does a start.
    let mut cluster = start(Distance::None, &|settings| {
        settings.replication.dial_timeout *= 4;
        settings.replication.identity_check *= 4;
    });
    let [kept, revoked, missed] = cluster.all().map(|region| create(region, &region.name));
    let tokens = [&*kept, &revoked, &missed];
    revoke(cluster.at("c"), &revoked);
    for region in cluster.all() {
        assert_eq!(verdicts(region, tokens), [SERVED, REVOKED, SERVED], "{}", region.name);
    }

    // A region that was down asks its peers before it serves.
    cluster.at_mut("c").stop();
    revoke(cluster.at("a"), &missed);
    cluster.at_mut("c").start();
    assert_eq!(verdict(cluster.at("c"), &missed), REVOKED);

    for name in NAMES {
        cluster.at_mut(name).kill();
    }
    // Without peers, b has only its own directory.
    let b = cluster.at_mut("b");
    b.change_settings(&|settings| settings.replication.identity_check /= 40);
    b.start();
    assert_eq!(verdicts(b, tokens), [SERVED, REVOKED, REVOKED]);
}

#[test]
fn a_restored_region_never_honours_a_token_that_was_revoked_since_its_backup() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = start(Distance::None, &|settings| {
        settings.backup.directory = root.path().to_str().unwrap().parse().unwrap();
        settings.replication.identity_check /= 4;
    });
    let [kept, revoked] = ["kept", "revoked"].map(|name| create(cluster.at("b"), name));
    let backup = root.path().join("b").display().to_string();
    CliRun::at(cluster.at("b"), &["backup", &backup, "-o", "json"]).expect(0);
    revoke(cluster.at("a"), &revoked);
    for name in NAMES {
        cluster.at_mut(name).kill();
    }
    let b = cluster.at_mut("b");
    fs::remove_dir_all(&b.data_dir).unwrap();
    let settings = b.settings_file.to_str().unwrap();
    CliRun::standalone(&["restore", "--from", &backup, "--config", settings, "-o", "json"])
        .expect(0);

    // A peer that has lost its directory too knows no revocation.
    fs::remove_dir_all(&cluster.at("c").data_dir).unwrap();
    cluster.at_mut("c").start();
    cluster.at_mut("b").start();
    assert_eq!(verdict(cluster.at("b"), &revoked), CATCHING_UP);
    eventually("c is connected to b", || {
        cluster.at("c").log().rsplit("started --").next().unwrap().contains("link is up peer=b")
    });
    assert_ne!(verdict(cluster.at("c"), &revoked), SERVED);
    cluster.at_mut("c").kill();

    // A restart does not end the wait.
    let b = cluster.at_mut("b");
    b.crash_and_start();
    assert_eq!(verdicts(b, [&kept, &revoked]), [CATCHING_UP; 2]);
    assert_eq!(b.call("GET", "/readyz", None).status, 503);
    let recovered = recover(b);
    b.credentials.token = Some(recovered.clone());
    assert_eq!(b.metric("tombolo_tokens_outdated").to_string(), "1");
    assert_eq!(verdict(b, &revoked), CATCHING_UP);

    cluster.at_mut("a").spawn();
    eventually("b hears of the revocation", || {
        let seen = verdict(cluster.at("b"), &revoked);
        assert!([CATCHING_UP, REVOKED].contains(&&*seen), "{seen}");
        seen == REVOKED
    });
    await_verdict(cluster.at("b"), &kept, SERVED);
    await_verdict(cluster.at("a"), &recovered, SERVED);
    assert_eq!(cluster.at("b").metric("tombolo_tokens_outdated").to_string(), "0");
}

#[test]
fn a_region_that_joins_learns_the_tokens_and_passes_on_its_own() {
    let cluster = start(Distance::None, &|_| {});
    let [a, b, c] = cluster.all();
    let [kept, revoked] = ["kept", "revoked"].map(|name| create(c, name));
    revoke(c, &revoked);
    let mut d = joining_region(&cluster, "d");
    d.change_settings(&|settings| settings.security.tokens = true);
    d.credentials = a.credentials.clone();
    d.start();
    assert_eq!(verdict(&d, &kept), CATCHING_UP);
    add(b, &d).expect(201);
    d.wait_caught_up();
    assert_eq!(verdicts(&d, [&kept, &revoked]), [SERVED, REVOKED]);

    await_everywhere(&cluster, &create(&d, "of d"), SERVED);
    revoke(&d, &kept);
    await_everywhere(&cluster, &kept, REVOKED);
}
