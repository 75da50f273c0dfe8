//! A region meets peers of earlier releases. The tests play those peers, as far as their first frames.

use std::io::Write as _;
use std::net::{TcpListener, TcpStream};
use std::thread;

use serde_json::json;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{Delta, ItemLimits};
use tombolo_protocol::{Frame, Hello, Protocols, Purpose, RefusalCode, Welcome, encode_frame};
use tombolo_replication::StreamPosition;

use crate::support::{
    Distance, LocalCluster, LocalRegion, RespClient, connect, eventually, listen_for_redis,
    read_frame,
};

const OLDEST: u8 = Protocols::SUPPORTED.min;

fn replica(name: &str) -> ReplicaId {
    ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1))
}

fn send(stream: &mut TcpStream, frame: &Frame) {
    stream.write_all(&encode_frame(frame).unwrap()).unwrap();
}

/// Starts `a` alone. Its settings name the member `b` and the witness `c`.
fn start() -> LocalCluster {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        listen_for_redis(settings);
        settings.replication.identity_check /= 10;
        settings.cluster.witnesses = settings.cluster.regions.split_off(2);
    });
    cluster.at_mut("a").start();
    cluster
}

/// Dials `region` as `b`, whose newest protocol is `protocol`. Returns the connection and the answer.
fn dial_as_b(region: &LocalRegion, protocol: u8) -> (TcpStream, Frame) {
    let hello = Hello {
        cluster: "tombolo".to_owned(),
        region: replica("b").region,
        replica: replica("b"),
        protocol_min: 1,
        protocol_max: protocol,
        vector: VersionVector::new(),
        purpose: Purpose::Replicate,
    };
    let mut stream = connect(region.replication);
    send(&mut stream, &Frame::Hello(hello));
    let answer = read_frame(&mut stream).unwrap();
    (stream, answer)
}

/// Listens in the place of `region`, and welcomes every hello that offers `protocol`.
fn listen_as(region: &LocalRegion, protocol: u8) {
    let listener = TcpListener::bind(region.replication).unwrap();
    let welcome = Frame::Welcome(Welcome {
        replica: replica(&region.name),
        protocol,
        vector: VersionVector::new(),
        horizon: VersionVector::new(),
        dialer_position: StreamPosition::default(),
        knows_more_members: false,
    });
    let welcome = encode_frame(&welcome).unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            if let Ok(Frame::Hello(hello)) = read_frame(&mut stream)
                && hello.protocol_min <= protocol
            {
                // A dialer that has given up dials again.
                stream.write_all(&welcome).ok();
            }
        }
    });
}

/// Returns true if `text` refuses the release of `region`, and names both ways to upgrade.
fn refuses(text: &str, region: &str) -> bool {
    let release = format!("{region} runs release 0.");
    let parts = [release.as_str(), "upgrade the cluster through 0.", "at once"];
    text.lines().any(|line| parts.iter().all(|part| line.contains(part)))
}

#[test]
fn a_peer_that_is_too_old_learns_the_way_to_upgrade() {
    let cluster = start();
    let a = cluster.at("a");
    let (_, answer) = dial_as_b(a, OLDEST - 1);
    let Frame::Refused { code, detail } = answer else { panic!("{answer:?}") };
    assert!(code == RefusalCode::Protocol && refuses(&detail, "b"), "{detail}");
    eventually("the log has the refusal", || refuses(&a.log(), "b"));

    let (_, answer) = dial_as_b(a, OLDEST);
    assert!(matches!(answer, Frame::Welcome(Welcome { protocol: OLDEST, .. })), "{answer:?}");
}

#[test]
fn a_region_names_the_member_and_the_witness_that_are_too_old() {
    let cluster = start();
    let [a, b, witness] = cluster.all();
    listen_as(b, OLDEST - 2);
    listen_as(witness, OLDEST - 1);
    eventually("both need an upgrade", || {
        let members = a.call_admin("GET", "/v1/members").expect(200);
        members["agreement"]["upgrade_needed"] == json!(["b", "c"])
    });
    eventually("the link shows the refusal", || {
        a.link("b")["reason"].as_str().is_some_and(|reason| refuses(reason, "b"))
    });
    eventually("the log has both refusals", || refuses(&a.log(), "b") && refuses(&a.log(), "c"));

    // Both run, so a promotion would split the cluster.
    let refused = a.call_admin("POST", "/v1/promotion").expect(503);
    assert_eq!(refused["regions"], json!(["b", "c"]));
}

#[test]
fn an_empty_region_does_not_serve_beside_a_member_that_is_too_old() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        settings.cluster.witnesses = settings.cluster.regions.split_off(2);
    });
    listen_as(cluster.at("b"), OLDEST - 1);
    let a = cluster.at_mut("a");
    a.start();
    let waiting = a.call("GET", "/v1/tables/notes/items/1", None);
    assert_eq!((waiting.status, &waiting.body["code"]), (503, &json!("catching_up")));
}

#[test]
fn a_volatile_cache_waits_for_a_member_of_an_earlier_release() {
    let cluster = start();
    let a = cluster.at("a");
    let (_link, answer) = dial_as_b(a, Delta::EARLY_EXPIRY_PROTOCOL_MIN - 1);
    assert!(matches!(answer, Frame::Welcome(_)), "{answer:?}");
    let definition = json!({"type": "redis", "bytes_max": 1_000, "eviction": "volatile-lru"});
    let refused = a.call("PUT", "/v1/tables/redis-0", Some(&definition)).expect(503);
    assert_eq!(refused["detail"], "The request needs a newer release in b; upgrade first");
}

#[test]
fn a_long_string_names_the_member_of_an_earlier_release() {
    let cluster = start();
    let a = cluster.at("a");
    let (_link, answer) = dial_as_b(a, ItemLimits::LONG_STRINGS_PROTOCOL_MIN - 1);
    assert!(matches!(answer, Frame::Welcome(_)), "{answer:?}");
    let mut client = RespClient::to(a);
    eventually("a has heard b", || client.ask("GET k") == "nil");
    let write = format!("SET k {}", "x".repeat(2_000_000));
    assert_eq!(
        client.ask(&write),
        "TRYAGAIN the request needs a newer release in b; upgrade first"
    );

    // No upgrade would help a subscriber.
    assert_eq!(client.ask("SUBSCRIBE c"), "[subscribe c 1]");
    let refused = client.ask(&write);
    assert!(refused.starts_with("ERR Can't execute 'set'"), "{refused}");
}

#[test]
fn the_calls_that_an_earlier_release_forwards_are_refused_for_now() {
    let cluster = start();
    let (mut link, _) = dial_as_b(cluster.at("a"), OLDEST);
    let drop = b"\x05notes\x01\0\0".to_vec();
    let remove = b"\x01\x01a".to_vec();
    send(&mut link, &Frame::Sequencer { region: replica("a").region });
    send(&mut link, &Frame::TableRequest { request: 1, command: drop });
    send(&mut link, &Frame::MemberRequest { request: 2, command: remove });

    let frames = std::iter::repeat_with(|| read_frame(&mut link).unwrap());
    let is_reply =
        |frame: &Frame| matches!(frame, Frame::TableRefused { .. } | Frame::MemberRefused { .. });
    let replies: Vec<_> = frames.filter(is_reply).take(2).collect();
    assert_eq!(replies[0], Frame::TableRefused { request: 1, code: "unavailable".into() });
    assert_eq!(replies[1], Frame::MemberRefused { request: 2, code: "membership_pending".into() });
}
