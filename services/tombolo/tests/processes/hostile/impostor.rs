//! A region refuses invalid frames from a fake peer that speaks the replication protocol.

use std::io::Write as _;
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;

use rustix::process::Signal;
use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{
    CellEntry, DataType, ItemState, JsonText, Live, RegisterState, TypeState, WriteId,
};
use tombolo_protocol::{
    BaseVector, BatchFrame, Echo, Frame, Hello, Protocols, Purpose, RefusalCode, encode_frame,
};
use tombolo_replication::reconciler::{Compared, Comparison, ItemCopy, Offer};
use tombolo_replication::state_transfer::{PartSelector, Pull};
use tombolo_replication::{Key, RunningHash, TableId};
use tombolo_simulation::Random;

use super::{assert_healthy, cluster, read_to_the_end, send_raw};
use crate::support::{LocalRegion, connect, dot, eventually, read_frame};

pub(super) fn replica(region: &str) -> ReplicaId {
    ReplicaId::new(RegionId::new(region).unwrap(), Incarnation(0xdead))
}

fn hello_of(cluster: &str, region: &str) -> Hello {
    Hello {
        cluster: cluster.to_owned(),
        region: RegionId::new(region).unwrap(),
        replica: replica(region),
        protocol_min: 1,
        protocol_max: Protocols::SUPPORTED.max,
        vector: VersionVector::new(),
        purpose: Purpose::Replicate,
    }
}

pub(super) fn hello(cluster: &str, region: &str) -> Vec<u8> {
    encode_frame(&Frame::Hello(hello_of(cluster, region))).unwrap()
}

/// The frame at the beginning of `bytes`.
fn decode(mut bytes: &[u8]) -> Frame {
    read_frame(&mut bytes).unwrap()
}

#[test]
fn an_invalid_hello_is_refused_with_a_reason() {
    let cluster = cluster();
    let before = cluster.converge();
    let a = cluster.at("a");
    let peer = || hello_of("tombolo", "b");
    let cases = [
        (hello_of("other", "b"), RefusalCode::WrongCluster),
        (hello_of("", "b"), RefusalCode::WrongCluster),
        (hello_of("tombolo", "stranger"), RefusalCode::UnknownRegion),
        (hello_of("tombolo", "a"), RefusalCode::UnknownRegion),
        (Hello { replica: replica("c"), ..peer() }, RefusalCode::Malformed),
        (Hello { protocol_max: Protocols::SUPPORTED.min - 1, ..peer() }, RefusalCode::Protocol),
        (Hello { protocol_max: Protocols::SUPPORTED.max - 1, ..peer() }, RefusalCode::Protocol),
        (Hello { protocol_min: 8, protocol_max: 9, ..peer() }, RefusalCode::Protocol),
        (Hello { protocol_min: 9, protocol_max: 0, ..peer() }, RefusalCode::Protocol),
    ];
    for (hello, expected) in cases {
        let answer = send_raw(a.replication, &encode_frame(&Frame::Hello(hello)).unwrap());
        let Frame::Refused { code, .. } = decode(&answer) else { panic!("{answer:?}") };
        assert_eq!(code, expected);
    }
    assert_healthy(&cluster, &before);
}

/// Connects to `region` as its peer `b`. The region cannot distinguish the two.
///
/// The real `b` must not run during [`Purpose::Replicate`], because it would reconnect and displace this connection.
pub(super) fn connect_as_b(region: &LocalRegion, purpose: Purpose) -> TcpStream {
    let mut stream = connect(region.replication);
    let hello = Hello { purpose, ..hello_of("tombolo", "b") };
    stream.write_all(&encode_frame(&Frame::Hello(hello)).unwrap()).unwrap();
    assert!(matches!(read_frame(&mut stream).unwrap(), Frame::Welcome(_)));
    if purpose == Purpose::Replicate {
        let padding = Frame::Padding { bytes: 0 };
        stream.write_all(&encode_frame(&padding).unwrap()).unwrap();
        assert_eq!(read_frame(&mut stream).unwrap(), padding);
    }
    stream
}

#[test]
fn invalid_frames_disconnect_a_fake_peer_and_the_real_one_reconnects() {
    let cluster = cluster();
    let before = cluster.converge();
    let a = cluster.at("a");
    let mut random = Random::new(7);
    let batch = |unpacked_bytes, packed| {
        let origin = replica("b");
        let batch =
            BatchFrame { origin, hash_before: RunningHash::default(), unpacked_bytes, packed };
        Frame::RelativeBatch { base: BaseVector::default().id(), batch }
    };
    let echo = Echo { sent_us: u64::MAX, wall_us: u64::MAX };
    let frames = [
        Frame::Hello(hello_of("tombolo", "b")),
        Frame::RequestChanges { origin: replica("a"), after: 0, up_to: u64::MAX },
        Frame::Acknowledge { vector: VersionVector::new(), echo: Some(echo) },
        Frame::TableRefused { request: u64::MAX, code: "a".repeat(1_000) },
        batch(1 << 20, random.bytes(1_000)),
        batch(u32::MAX, random.bytes(1_000)),
        batch(0, Vec::new()),
    ];
    let mut nonsense: Vec<_> = frames.iter().map(|frame| encode_frame(frame).unwrap()).collect();
    // A table request does not end the connection, but the garbage after it does.
    let question = Frame::TableRequest { request: 0, command: vec![0; 1_000] };
    nonsense.push([encode_frame(&question).unwrap(), vec![0xff; 64]].concat());
    nonsense.push(vec![0xff; 64]);
    nonsense.push(random.bytes(100_000));
    nonsense.push(b"GET /livez HTTP/1.1\r\n\r\n".to_vec());
    let b = cluster.at("b").process();
    // Fall silent after the hello, within a header, and after a header with a valid length.
    // A silent connection stays open for a minute, but the real `b` displaces it.
    for bytes in [&[][..], &[0], &[0, 0, 0, 1, 1, 2, 3, 4]] {
        b.suspend();
        let mut stream = connect_as_b(a, Purpose::Replicate);
        stream.write_all(bytes).unwrap();
        b.signal(Signal::CONT);
        read_to_the_end(&mut stream);
        assert_eq!(a.value("notes", "k"), 1);
    }
    b.suspend();
    for bytes in nonsense {
        let mut stream = connect_as_b(a, Purpose::Replicate);
        stream.write_all(&bytes).ok();
        read_to_the_end(&mut stream);
        assert_eq!(a.value("notes", "k"), 1);
    }
    b.signal(Signal::CONT);
    assert_healthy(&cluster, &before);
}

/// The state of a register that replica `of` has written as its change `seq`.
fn written(of: ReplicaId, seq: u64, stamp_ms: u64) -> ItemCopy {
    let dot = Dot::new(of, seq);
    let value = Some(JsonText::from(2)).into();
    let entry = CellEntry::new(WriteId { stamp: HybridTimestamp::new(stamp_ms, 0), dot }, value);
    let live = Live::from_entries(vec![entry]);
    let state = TypeState::Register(RegisterState { live, kept: None });
    ItemCopy::State(Arc::new(ItemState::from_parts([(of, seq)].into_iter().collect(), state)))
}

#[test]
fn invalid_states_disconnect_a_peer_and_change_nothing() {
    let cluster = cluster();
    let a = cluster.at("a");
    let before = cluster.converge();
    let mut random = Random::new(8);
    let vector = VersionVector::new();
    let request = 1;
    let table = TableId(table(a));
    let own = ReplicaId::new(table.0.replica.region, table.0.replica.incarnation);
    let offer = |key, held| {
        let items = vec![(Key::new(key).unwrap(), held)];
        let authority = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap()).to_vec();
        let vector = [(own, 1), (table.0.replica, 1)].into_iter().collect();
        let horizon = VersionVector::new();
        Frame::Offer(Offer { request, vector, horizon, table, authority, items })
    };
    let flag = ItemState::new(DataType::Flag).value().clone();
    let flag =
        ItemCopy::State(Arc::new(ItemState::from_parts([(own, 1)].into_iter().collect(), flag)));
    for (purpose, frame) in [
        // Offer a state of the wrong type, and a change of `a` with a forged stamp.
        (Purpose::Verify, offer("other", flag)),
        (Purpose::Verify, offer("other", written(own, 1, u64::MAX >> 20))),
        (Purpose::Verify, Frame::Pull(Pull { request, part: PartSelector::StateHead })),
        (Purpose::Verify, Frame::Compared(Compared { request, vector, answer: Comparison::Same })),
        (Purpose::CatchUp, offer("k", ItemCopy::Absent)),
    ] {
        let mut stream = connect_as_b(a, purpose);
        stream.write_all(&encode_frame(&frame).unwrap()).unwrap();
        let Frame::Refused { code, .. } = decode(&read_to_the_end(&mut stream)) else {
            panic!("{frame:?} is taken");
        };
        assert_eq!(code, RefusalCode::Malformed, "{frame:?}");
    }
    for purpose in [Purpose::Verify, Purpose::CatchUp] {
        for bytes in [random.bytes(100_000), vec![0xff; 64], vec![0, 0, 0, 1, 1, 2, 3, 4]] {
            let mut stream = connect_as_b(a, purpose);
            stream.write_all(&bytes).ok();
            // Half-close, so that the region does not wait for more.
            stream.shutdown(Shutdown::Write).ok();
            read_to_the_end(&mut stream);
        }
    }
    assert!(a.metric("tombolo_states_refused_total") >= 2.0);
    assert_eq!(cluster.converge(), before);

    // `a` joins no state with changes that it has not applied, and replies with its own.
    let mut stream = connect_as_b(a, Purpose::Verify);
    let ahead = offer("other", written(replica("c"), 9, 1));
    stream.write_all(&encode_frame(&ahead).unwrap()).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    let answer = decode(&read_to_the_end(&mut stream));
    assert!(matches!(answer, Frame::Offered(_)), "{answer:?}");
    assert_eq!(cluster.converge(), before);

    // A forged `OutOfLog` frame does not stop replication from the real `b`.
    let b = cluster.at("b").process();
    b.suspend();
    let mut stream = connect_as_b(a, Purpose::Replicate);
    let end = Frame::OutOfLog { origin: replica("b"), after: u64::MAX };
    stream.write_all(&encode_frame(&end).unwrap()).unwrap();
    b.signal(Signal::CONT);
    cluster.at("b").put("notes", "k", 3);
    eventually("a has it", || a.value("notes", "k") == 3);
    cluster.at("b").put("notes", "k", 1);
    cluster.converge();
    assert!(!a.log().contains("state transfer started"), "{}", a.log());
}

/// The dot by which the table of the cluster was defined.
fn table(region: &LocalRegion) -> Dot {
    let table = region.get("/v1/tables/notes");
    dot(table["id"].as_str().unwrap())
}
