//! A cluster turns TLS on, and changes its certificates and its authority, while no request fails.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use rustls::version::TLS13;
use tombolo_settings::Settings;
use tombolo_settings::TlsMode;
use tombolo_tls::Validity;

use super::stranger::{dial, greet_as_b};
use super::traffic::RolloutTraffic;
use super::{
    CLUSTER, Issuer, PLAIN_CONNECTIONS, RELOADED, be_patient, ca_file, days_left, logs, refusals,
    set_modes, settle, show, start, trust,
};
use crate::support::{Distance, HttpClient, LocalCluster, LocalRegion, NAMES, connect, eventually};

/// A little more than the time after which a region ends the connections that it no longer trusts.
const GRACE: Duration = Duration::from_secs(11);

fn reload(region: &LocalRegion, change: &dyn Fn(&mut Settings)) {
    region.change_settings(change);
    logs(region, RELOADED, || region.process().signal(Signal::HUP));
}

/// Takes the regions from `off` through `optional` to `required`. `apply` changes one region's settings.
fn turn_on(apply: impl Fn(&mut LocalCluster, &str, &RolloutTraffic, &dyn Fn(&mut Settings))) {
    let issuer = Issuer::new(CLUSTER);
    let mut cluster = LocalCluster::start_with(Distance::None, &be_patient);
    settle(&cluster);
    let traffic = RolloutTraffic::begin(&cluster);
    assert!(cluster.at("a").metric(PLAIN_CONNECTIONS) > 0.0);
    for name in NAMES {
        apply(&mut cluster, name, &traffic, &|settings| {
            issuer.equip(settings);
            set_modes(settings, TlsMode::Optional);
        });
        traffic.go_on(&format!("{name} offers TLS"));
    }
    for name in NAMES {
        cluster.at_mut(name).credentials.ca = Some(issuer.ca());
        let region = cluster.at(name);
        traffic.admit(region);
        eventually("its links use TLS", || region.metric(PLAIN_CONNECTIONS) == 0.0);
    }
    for name in NAMES {
        apply(&mut cluster, name, &traffic, &|settings| set_modes(settings, TlsMode::Required));
        traffic.go_on(&format!("{name} requires TLS"));
    }
    traffic.end(&cluster);
    for region in cluster.all() {
        assert!(region.metric(PLAIN_CONNECTIONS) == 0.0);
        assert!(greet_as_b(connect(region.replication)).contains("needs TLS"));
        let plain = HttpClient::new(region.api).call("GET", "/v1/region", None).unwrap();
        assert_eq!(plain.body["code"], "tls_required");
    }
}

#[test]
fn restarts_turn_tls_on_and_no_request_fails() {
    turn_on(|cluster, name, traffic, change| {
        let region = cluster.at_mut(name);
        traffic.drain(region);
        region.stop();
        traffic.go_on(&format!("{name} has stopped"));
        region.change_settings(change);
        region.start();
        settle(cluster);
        traffic.admit(cluster.at(name));
    });
}

#[test]
fn sighup_turns_tls_on_and_no_request_fails() {
    turn_on(|cluster, name, _, change| reload(cluster.at(name), change));
}

#[test]
fn certificates_and_their_authority_change_and_no_request_fails() {
    let old = Issuer::new(CLUSTER);
    let new = Issuer::new(CLUSTER);
    let mut cluster = start(&old);
    let both = cluster.folder().join("both");
    trust(&both, &[&old, &new]);
    for name in NAMES {
        cluster.at_mut(name).credentials.ca = Some(both.clone());
    }
    let traffic = RolloutTraffic::begin(&cluster);
    let in_turn = |step: &str, change: &dyn Fn(&LocalRegion)| {
        for region in cluster.all() {
            logs(region, "replaced the link's connection", || change(region));
            traffic.go_on(&format!("{} {step}", region.name));
        }
    };
    in_turn("has a renewed certificate", &|region| {
        old.issue_for(&region.name, Validity::days(60));
        eventually("it uses the changed files", || days_left(region, "region") == "60");
    });
    in_turn("trusts both authorities", &|region| {
        logs(region, RELOADED, || trust(&ca_file(&region.data_dir), &[&old, &new]));
    });
    in_turn("has a certificate of the new authority", &|region| {
        reload(region, &|settings| show(settings, new.issue(&region.name)));
    });
    in_turn("trusts only the new authority", &|region| {
        logs(region, RELOADED, || trust(&ca_file(&region.data_dir), &[&new]));
    });
    // A connection that still rested on the old authority would end in this time.
    let since = Instant::now();
    while since.elapsed() < GRACE {
        traffic.go_on("the old authority is gone");
    }
    traffic.end(&cluster);
    for region in cluster.all() {
        assert!(!region.log().contains("not trusted"), "{} cut a connection", region.name);
        let answer = greet_as_b(dial(region, &new.ca(), Some(&old.issue("b")), &TLS13));
        assert!(answer.contains("UnknownCA"), "{answer}");
    }
}

#[test]
fn a_removed_authority_loses_the_connections_that_it_has() {
    let old = Issuer::new(CLUSTER);
    let new = Issuer::new(CLUSTER);
    let mut cluster = start(&old);
    cluster.at("a").define("notes", "register");
    for region in cluster.all() {
        trust(&ca_file(&region.data_dir), &[&old, &new]);
    }
    for name in ["a", "b"] {
        let region = cluster.at_mut(name);
        reload(region, &|settings| {
            show(settings, new.issue(name));
            settings.tls.ca_file = Some(new.ca());
        });
        region.credentials.ca = Some(new.ca());
    }
    let [a, b, c] = cluster.all();
    for (one, other) in [(a, c), (b, c), (c, a), (c, b)] {
        eventually("the link ends", || one.link(&other.name)["breaker"] != "closed");
    }
    assert!(refusals(a, "replication", "untrusted") > 0.0);
    c.put("notes", "of_c", 1);
    b.put("notes", "of_b", 1);
    eventually("a hears b", || a.value("notes", "of_b") == 1);
    assert!(a.value("notes", "of_c").is_null() && c.value("notes", "of_b").is_null());

    reload(c, &|settings| show(settings, new.issue("c")));
    eventually("a hears c again", || a.value("notes", "of_c") == 1);
}
