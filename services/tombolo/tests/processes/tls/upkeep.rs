//! A region tells its operator about certificates that end, files that it cannot use, and open listeners.

use std::fs;
use std::net::Ipv4Addr;

use rustix::process::Signal;
use tombolo_settings::TlsMode;
use tombolo_tls::Validity;

use super::{
    CLUSTER, Issuer, RELOADED, days_left, logs, refusals, set_modes, settle, show, start, unstarted,
};
use crate::identity::{refused, serve};
use crate::support::{LocalCluster, NAMES, eventually};

const RELOAD_FAILED: &str = "tombolo_tls_reload_failed";
const UNPROTECTED: &str = "a listener beyond loopback is unprotected";

#[test]
fn a_bad_reload_keeps_the_former_certificate_until_the_files_are_mended() {
    let issuer = Issuer::new(CLUSTER);
    let mut cluster = start(&issuer);
    let a = cluster.at("a");
    let days = || ["region", "https", "authority"].map(|certificate| days_left(a, certificate));
    assert_eq!(days(), ["30", "30", "100"]);
    assert!(a.metric(RELOAD_FAILED) == 0.0);

    let file = issuer.directory.path().join("a.pem");
    let reason = format!("{} holds no valid certificate", file.display());
    logs(a, &reason, || fs::write(&file, "half a certificate").unwrap());
    assert!(a.metric(RELOAD_FAILED) > 0.0);
    assert_eq!(days(), ["30", "30", "100"]);
    // A peer that restarts needs new handshakes.
    cluster.at_mut("b").restart();
    cluster.wait_connected();

    let a = cluster.at("a");
    logs(a, RELOADED, || drop(issuer.issue_for("a", Validity::days(7))));
    assert!(a.metric(RELOAD_FAILED) == 0.0);
    assert_eq!(days_left(a, "region"), "7");
    logs(a, "a certificate expires soon", || drop(issuer.issue_for("a", Validity::days(59))));
    assert!(a.metric("tombolo_certificate_notice_days{certificate=\"region\"}") > 59.9);

    fs::write(&a.settings_file, "[tls").unwrap();
    logs(a, "SIGHUP changed nothing", || a.process().signal(Signal::HUP));
    a.define("notes", "register");
}

#[test]
fn a_region_with_an_expired_certificate_serves_its_clients_and_rejoins_after_renewal() {
    let issuer = Issuer::new(CLUSTER);
    let public = Issuer::new("public");
    let mut cluster = unstarted(&issuer, &|_| {});
    cluster.at("c").change_settings(&|settings| {
        let https = public.issue("www");
        settings.tls.https_cert_file = Some(https.certificate);
        settings.tls.https_key_file = Some(https.key);
    });
    cluster.at_mut("c").credentials.ca = Some(public.ca());
    cluster.start_together(&NAMES);
    settle(&cluster);
    cluster.at("a").define("notes", "register");
    cluster.at_mut("c").stop();
    cluster.at("c").change_settings(&|settings| show(settings, issuer.issue_expired("c")));
    cluster.at_mut("c").start();

    let [a, _, c] = cluster.all();
    assert!(c.log().contains("other regions will refuse this region's certificate"));
    assert!(c.metric("tombolo_certificate_expiry_days{certificate=\"region\"}") < 0.0);
    c.put("notes", "k", 1);
    eventually("a refuses c", || refusals(a, "replication", "expired") > 0.0);
    for (region, peer) in [(a, "c"), (c, "a")] {
        eventually("the link says why", || region.link(peer).to_string().contains("expired"));
    }
    assert!(a.value("notes", "k").is_null());

    issuer.issue("c");
    assert_eq!(cluster.converge().items, 1);
}

#[test]
fn an_unprotected_listener_warns_and_required_security_refuses_it() {
    let issuer = Issuer::new(CLUSTER);
    let mut cluster = LocalCluster::unstarted_alone(&|settings| issuer.equip(settings));
    let a = cluster.at_mut("a");
    // The port admits only members, and this cluster has no others.
    a.replication.set_ip(Ipv4Addr::UNSPECIFIED.into());
    a.change_settings(&|settings| settings.listen.replication = a.replication);
    let output = serve(&a.settings_file, &[("TOMBOLO__SECURITY__REQUIRED", "true")]);
    let reason = refused(&output);
    assert!(reason.contains("listen.replication"), "{reason}");
    assert!(reason.ends_with("set tls.replication = \"required\""), "{reason}");

    a.start();
    let unprotected = || {
        let series = |listener| format!("tombolo_listener_unprotected{{listener=\"{listener}\"}}");
        ["api", "admin", "replication"].map(|listener| a.metric(&series(listener)) > 0.0)
    };
    assert_eq!(unprotected(), [false, false, true]);
    eventually("it warns", || a.log().matches(UNPROTECTED).count() == 1);
    a.change_settings(&|settings| set_modes(settings, TlsMode::Optional));
    logs(a, UNPROTECTED, || a.process().signal(Signal::HUP));
    a.change_settings(&|settings| settings.tls.replication = TlsMode::Required);
    logs(a, RELOADED, || a.process().signal(Signal::HUP));
    assert_eq!(unprotected(), [false; 3]);
}
