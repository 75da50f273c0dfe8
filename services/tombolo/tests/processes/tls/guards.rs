//! A member and a witness refuse, count and log bad connections, and serve the others meanwhile.

use std::io::{ErrorKind, Read as _, Write as _};
use std::time::Duration;

use rustls::version::{TLS12, TLS13};
use serde_json::json;
use tombolo_tls::IssuedFiles;

use super::stranger::{dial, greet_as_b};
use super::{CLUSTER, Issuer, PLAIN_CONNECTIONS, ca_file, refusals, trust, unstarted};
use crate::agreement::wait_for_voters;
use crate::support::{HttpClient, LocalCluster, LocalRegion, NAMES, connect, eventually};

/// Starts the members `a` and `b` and their witness `c`. They also trust `others`.
fn with_witness(issuer: &Issuer, others: &[&Issuer]) -> LocalCluster {
    let mut cluster = unstarted(issuer, &|settings| {
        settings.cluster.witnesses = settings.cluster.regions.split_off(2);
        settings.replication.definition_timeout = Duration::from_secs(1);
        trust(&ca_file(&settings.region.data_dir), &[&[issuer], others].concat());
    });
    cluster.at_mut("c").spawn();
    cluster.start_together(&["a", "b"]);
    wait_for_voters(cluster.at("b"), &NAMES);
    let witness = cluster.at("c");
    eventually("the witness is ready", || {
        let mut client = HttpClient::with(witness.admin, witness.credentials.clone());
        client.call("GET", "/readyz", None).is_ok_and(|reply| reply.status == 200)
    });
    cluster
}

/// Waits until `region` has counted `total` refusals of one kind, and has logged that kind.
#[track_caller]
fn assert_recorded(region: &LocalRegion, listener: &str, reason: &str, total: u8) {
    let what = format!("{} has refused {total} at {listener} as {reason}", region.name);
    let parts =
        ["refused a connection", &format!("listener={listener:?}"), &format!("reason={reason:?}")];
    eventually(&what, || {
        (refusals(region, listener, reason) - f64::from(total)).abs() < 0.5
            && region.log().lines().any(|line| parts.iter().all(|part| line.contains(part)))
    });
}

fn assert_serves(cluster: &LocalCluster, table: &str) {
    let [a, b, _] = cluster.all();
    a.define(table, "register");
    a.put(table, "k?w=2", 1);
    assert_eq!(b.value(table, "k"), 1);
}

#[test]
fn only_a_valid_certificate_of_the_region_in_the_hello_is_admitted() {
    let [issuer, neighbour, unknown] = [CLUSTER, "neighbour", CLUSTER].map(Issuer::new);
    // The regions trust it, and none reads the files that it issues.
    let spare = Issuer::new(CLUSTER);
    let cluster = with_witness(&issuer, &[&neighbour, &spare]);
    for (name, admitted) in [("a", "welcome"), ("c", "belongs to a witness")] {
        let region = cluster.at(name);
        let answers = |own: Option<IssuedFiles>, version, expected: &str| {
            let answer = greet_as_b(dial(region, &issuer.ca(), own.as_ref(), version));
            assert!(answer.contains(expected), "{name}: {answer}");
        };
        let recorded = |reason, total| assert_recorded(region, "replication", reason, total);
        answers(Some(spare.issue("b")), &TLS13, admitted);

        answers(Some(spare.issue("d")), &TLS13, "is from d, but claims to be b");
        recorded("wrong_name", 1);
        // The handshake succeeds, so no alert tells why the connection ends.
        let answer = greet_as_b(dial(region, &issuer.ca(), Some(&neighbour.issue("b")), &TLS13));
        assert!(!answer.contains(admitted), "{answer}");
        recorded("wrong_name", 2);
        answers(Some(unknown.issue("b")), &TLS13, "UnknownCA");
        recorded("untrusted", 1);
        answers(None, &TLS13, "CertificateRequired");
        recorded("untrusted", 2);
        answers(Some(spare.issue_expired("b")), &TLS13, "CertificateExpired");
        recorded("expired", 1);
        answers(Some(spare.issue("b")), &TLS12, "ProtocolVersion");
        recorded("protocol", 1);
        assert!(greet_as_b(connect(region.replication)).contains("this address needs TLS"));
        recorded("plain_text", 1);
    }
    assert_serves(&cluster, "notes");
}

#[test]
fn plain_text_and_stalled_handshakes_are_refused_while_others_are_served() {
    let issuer = Issuer::new(CLUSTER);
    let cluster = with_witness(&issuer, &[]);
    let [a, _, witness] = cluster.all();
    let https = [(a, "api", a.api), (a, "admin", a.admin), (witness, "admin", witness.admin)];
    let peers = [a, witness].map(|region| (region, "replication", region.replication));
    let listeners = [&https[..], &peers].concat();
    // Stall before the first byte, within the first three, and within the first record.
    let starts: [&[u8]; 3] = [&[], &[0x16], &[0x16, 3, 1, 1, 0, 1]];
    let stall = |address, start| {
        let mut stream = connect(address);
        stream.write_all(start).unwrap();
        stream
    };
    let stalled = listeners.iter().flat_map(|(.., address)| starts.map(|it| stall(*address, it)));
    let stalled: Vec<_> = stalled.collect();

    assert_serves(&cluster, "notes");
    for (region, listener, address) in https {
        let reply =
            HttpClient::new(address).call("PUT", "/v1/tables/notes/items/k", Some(&json!(2)));
        assert_eq!(reply.unwrap().body["code"], "tls_required");
        assert_recorded(region, listener, "plain_text", 1);
    }
    assert_eq!(a.value("notes", "k"), 1);

    for mut stream in stalled {
        // A socket that closes with unread bytes resets its connection.
        let ended = stream.read(&mut [0]).map_err(|error| error.kind());
        assert!(matches!(ended, Ok(0) | Err(ErrorKind::ConnectionReset)), "{ended:?}");
    }
    for (region, listener, _) in listeners {
        assert_recorded(region, listener, "timeout", 3);
    }
}

#[test]
fn a_member_and_a_witness_agree_over_tls() {
    let issuer = Issuer::new(CLUSTER);
    let mut cluster = with_witness(&issuer, &[]);
    cluster.at_mut("a").kill();
    let [_, b, witness] = cluster.all();
    eventually("the second agrees with the witness", || {
        let defined = b.call("PUT", "/v1/tables/notes", Some(&json!({"type": "register"})));
        assert!(matches!(defined.status, 200 | 201 | 503), "{defined:?}");
        b.call("GET", "/v1/tables/notes", None).status == 200
    });
    assert!(witness.metric(PLAIN_CONNECTIONS) == 0.0);
}
