//! These fixtures cover every frame kind and each of its variants.

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_protocol::{
    BatchFrame, Echo, Forward, Forwarded, Frame, Hello, Publication, Purpose, RefusalCode,
    RegionPosition, Welcome, seal,
};
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::reconciler::{
    Compare, Compared, Comparison, ItemCopy, Offer, Offered, Span,
};
use tombolo_replication::state_transfer::{
    CausalBound, PartContent, PartSelector, Pull, PullAll, Pulled, RecordPosition, StateHead,
    TransferPhase, TransferProgress,
};
use tombolo_replication::{Digest, Key, RunningHash, SealedChange, StreamPosition, TableId};

use super::changes::{ap, eu, put, stamp, us, vector};

fn hello(vector: VersionVector, purpose: Purpose) -> Frame {
    Frame::Hello(Hello {
        cluster: "prod".to_owned(),
        region: us().region,
        replica: us(),
        protocol_min: 1,
        protocol_max: 2,
        vector,
        purpose,
    })
}

fn welcome(horizon: VersionVector, knows_more_members: bool) -> Frame {
    let dialer_position = StreamPosition { seq: 300, hash: RunningHash(*b"0123456789abcdef") };
    let replica = ap();
    let vector = vector();
    Frame::Welcome(Welcome {
        replica,
        protocol: 1,
        vector,
        horizon,
        dialer_position,
        knows_more_members,
    })
}

pub(crate) fn batched() -> Vec<SealedChange> {
    [put(1, "1"), put(2, r#"{"two":2}"#)].map(|change| seal(change).unwrap()).to_vec()
}

/// Builds an uncompressed zstd frame: compressor output varies by release, but RFC 8878 fixes the format.
pub(crate) fn uncompressed<'a>(changes: impl Iterator<Item = &'a [u8]>) -> BatchFrame {
    let mut plain = Vec::new();
    for bytes in changes {
        plain.extend_from_slice(&u32::try_from(bytes.len()).unwrap().to_le_bytes());
        plain.extend_from_slice(bytes);
    }
    let unpacked_bytes = u32::try_from(plain.len()).unwrap();
    let content_bytes = u8::try_from(plain.len()).unwrap();
    let last_raw_block = (unpacked_bytes << 3 | 1).to_le_bytes();
    // The magic number, a single segment with a one-byte size, and one block.
    let mut packed = vec![0x28, 0xb5, 0x2f, 0xfd, 0x20, content_bytes];
    packed.extend_from_slice(&last_raw_block[..3]);
    packed.extend_from_slice(&plain);
    let hash_before = RunningHash([0xab; 16]);
    BatchFrame { origin: us(), hash_before, unpacked_bytes, packed }
}

pub(crate) fn batch() -> Frame {
    Frame::Batch(uncompressed(batched().iter().map(|sealed| &*sealed.bytes)))
}

fn refused(code: RefusalCode, detail: &str) -> Frame {
    Frame::Refused { code, detail: detail.to_owned() }
}

fn refusals() -> Vec<(&'static str, Frame)> {
    vec![
        ("frame-refused-paused", refused(RefusalCode::Paused, "")),
        ("frame-refused-wrong-cluster", refused(RefusalCode::WrongCluster, "not \"prod\"")),
        ("frame-refused-unknown-region", refused(RefusalCode::UnknownRegion, "é")),
        ("frame-refused-protocol", refused(RefusalCode::Protocol, "")),
        ("frame-refused-forked", refused(RefusalCode::Forked, "")),
        ("frame-refused-clock-ahead", refused(RefusalCode::ClockAhead, "")),
        ("frame-refused-malformed", refused(RefusalCode::Malformed, "")),
        ("frame-refused-unknown-kind", refused(RefusalCode::UnknownKind, "")),
        ("frame-refused-unavailable", refused(RefusalCode::Unavailable, "")),
        ("frame-refused-too-many-exceptions", refused(RefusalCode::TooManyExceptions, "")),
        ("frame-refused-removed", refused(RefusalCode::Removed, "")),
        ("frame-refused-newcomer", refused(RefusalCode::Newcomer, "")),
        ("frame-refused-before-the-cut", refused(RefusalCode::BeforeTheCut, "")),
        ("frame-refused-running", refused(RefusalCode::Running, "")),
    ]
}

fn catalog_calls() -> Vec<(&'static str, Frame)> {
    let drop = Frame::TableRequest { request: 300, command: b"\x05users\x01\0\0".to_vec() };
    let remove = Frame::MemberRequest { request: 300, command: b"\x01\x08ap-south".to_vec() };
    let request = u64::MAX;
    vec![
        ("frame-table-drop", drop),
        ("frame-table-refused", Frame::TableRefused { request, code: "table_exists".into() }),
        ("frame-member-remove", remove),
        ("frame-member-refused", Frame::MemberRefused { request, code: "no_such_member".into() }),
    ]
}

fn heartbeat(others: Vec<(ReplicaId, VersionVector)>) -> Frame {
    Frame::Heartbeat { sent_us: 1_000_000, watermark: vector(), others }
}

fn forwards() -> Vec<(&'static str, Frame)> {
    let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let forward = Forward {
        request: 300,
        timeout_ms: 5_000,
        method: "PUT".to_owned(),
        target: "/v1/tables/users/items/alice?w=2".to_owned(),
        headers: vec![header("content-type", "application/json")],
        body: b"{\"n\":1}".to_vec(),
    };
    let headers = vec![header("etag", "\"AQ\""), header("tombolo-served-by", "eu-west")];
    let answer = Forwarded { request: 300, status: 201, headers, body: b"{}".to_vec() };
    vec![("frame-forward", Frame::Forward(forward)), ("frame-forwarded", Frame::Forwarded(answer))]
}

fn comparisons() -> Vec<(&'static str, Frame)> {
    let key = |text| Key::new(text).unwrap();
    let table = TableId(Dot::new(us(), 7));
    let span = Span { table, after: Some(key("a")), to: Some(key("b/é")) };
    let all = Span::of(table);
    let digest = Digest(*b"0123456789abcdef");
    let other = Digest([0xcd; 16]);
    let compare = |span| Frame::Compare(Compare { request: 1, vector: vector(), span, digest });
    let compared = |answer| Frame::Compared(Compared { request: 300, vector: vector(), answer });
    let items = vec![(key("a1"), digest), (key("b"), other)];
    let part = Comparison::Differs { items: items.clone(), up_to: Some(key("b")) };
    let rows = super::rows::all();
    let (_, state) = rows.iter().find(|(name, _)| *name == "row-register").unwrap();
    let row = || ItemCopy::State(Arc::new(state.clone()));
    let offer = Offer {
        request: 2,
        vector: vector(),
        horizon: VersionVector::new(),
        table,
        authority: vec![us().region, ap().region],
        items: vec![
            (key("a"), ItemCopy::Absent),
            (key("b"), row()),
            (key("c"), ItemCopy::TooLarge),
        ],
    };
    let vector = VersionVector::new();
    let horizon = VersionVector::new();
    let copies = vec![row(), ItemCopy::Absent, ItemCopy::TooLarge];
    let offered = Offered { request: 2, vector, horizon, items: copies };
    let offer_with_horizon = Offer { horizon: super::changes::horizon(), ..offer.clone() };
    let offered_with_horizon = Offered { horizon: super::changes::horizon(), ..offered.clone() };
    vec![
        ("frame-compare", compare(span)),
        ("frame-compare-all", compare(all)),
        ("frame-compared-same", compared(Comparison::Same)),
        ("frame-compared-differs", compared(Comparison::Differs { items, up_to: None })),
        ("frame-compared-differs-in-part", compared(part)),
        ("frame-compared-no-such-table", compared(Comparison::NoSuchTable)),
        ("frame-offer", Frame::Offer(offer)),
        ("frame-offer-with-cut", Frame::Offer(offer_with_horizon)),
        ("frame-offered", Frame::Offered(offered)),
        ("frame-offered-with-cut", Frame::Offered(offered_with_horizon)),
    ]
}

fn state_transfer() -> Vec<(&'static str, Frame)> {
    let table = TableId(Dot::new(us(), 7));
    let span = Span { table, after: Some(Key::new("a").unwrap()), to: None };
    let position =
        RecordPosition { stamp: stamp(3), key: IdempotencyKeyHash(*b"fedcba9876543210") };
    let pull = |part| Frame::Pull(Pull { request: 300, part });
    let RegionPosition { streams, stamp_floor } = super::stored::position();
    let until = CausalBound { streams: streams.clone(), stamp_floor };
    let pulled = |content, is_last| {
        Frame::Pulled(Pulled { request: 300, until: until.clone(), content, is_last })
    };
    let catalog = Arc::new(super::stored::catalog());
    let exceptions = Arc::new(super::stored::exceptions());
    let head = StateHead { streams, stamp_floor, catalog, exceptions };
    let rows = super::rows::all();
    let (_, state) = rows.iter().find(|(name, _)| *name == "row-register").unwrap();
    let items = vec![(Key::new("b/é").unwrap(), Arc::new(state.clone()))];
    let of_items = |horizon| PartContent::Items { table, horizon, items: items.clone() };
    let record = super::stored::ledger_record();
    let parts = vec![PartSelector::Items(span.clone()), PartSelector::Requests { after: None }];
    let progress = TransferProgress {
        donor: eu().region,
        phase: TransferPhase::Replaying,
        done: 3,
        total: Some(300),
        left_ms: None,
    };
    vec![
        ("frame-pull-all", Frame::PullAll(PullAll { request: 300, parts })),
        ("frame-follow", Frame::Follow { after: vector() }),
        ("frame-counted", Frame::Counted { items: Some(300) }),
        ("frame-transfer-progress", Frame::TransferProgress(Some(progress))),
        ("frame-pull-head", pull(PartSelector::StateHead)),
        ("frame-pull-items", pull(PartSelector::Items(span))),
        ("frame-pull-requests", pull(PartSelector::Requests { after: None })),
        ("frame-pull-requests-after", pull(PartSelector::Requests { after: Some(position) })),
        ("frame-pulled-head", pulled(PartContent::StateHead(head), true)),
        ("frame-pulled-items", pulled(of_items(VersionVector::new()), false)),
        ("frame-pulled-items-with-cut", pulled(of_items(super::changes::horizon()), false)),
        ("frame-pulled-no-such-table", pulled(PartContent::NoSuchTable, true)),
        ("frame-pulled-requests", pulled(PartContent::Requests(vec![record]), true)),
        ("frame-out-of-log", Frame::OutOfLog { origin: eu(), after: 300 }),
    ]
}

pub(crate) fn all() -> Vec<(&'static str, Frame)> {
    let echo = Echo { sent_us: 1_000_000, wall_us: 1_764_000_000_000_000 };
    let mut all = vec![
        ("frame-hello-replicate", hello(vector(), Purpose::Replicate)),
        ("frame-hello-identify", hello(VersionVector::new(), Purpose::Identify)),
        ("frame-hello-forward", hello(VersionVector::new(), Purpose::Forward)),
        ("frame-hello-verify", hello(VersionVector::new(), Purpose::Verify)),
        ("frame-hello-catch-up", hello(VersionVector::new(), Purpose::CatchUp)),
        ("frame-hello-history", hello(VersionVector::new(), Purpose::History)),
        ("frame-hello-agree", hello(VersionVector::new(), Purpose::Agree)),
        ("frame-welcome", welcome(VersionVector::new(), false)),
        ("frame-welcome-with-cut", welcome(super::changes::horizon(), false)),
        ("frame-welcome-of-more", welcome(VersionVector::new(), true)),
        ("frame-welcome-of-more-with-cut", welcome(super::changes::horizon(), true)),
        ("frame-batch", batch()),
        ("frame-ask", Frame::RequestChanges { origin: eu(), after: 0, up_to: 300 }),
        ("frame-heartbeat", heartbeat(vec![])),
        (
            "frame-heartbeat-of-others",
            heartbeat(vec![(ap(), vector()), (eu(), VersionVector::new())]),
        ),
        (
            "frame-publication",
            Frame::Publication(Publication { channel: b"yjs/a/b".to_vec(), payload: vec![3] }),
        ),
        ("frame-collection-hold", Frame::CollectionHold { is_held: true }),
        ("frame-padding", Frame::Padding { bytes: 3 }),
        ("frame-orderer", Frame::Sequencer { region: eu().region }),
        ("frame-acknowledge", Frame::Acknowledge { vector: vector(), echo: None }),
        (
            "frame-acknowledge-with-echo",
            Frame::Acknowledge { vector: VersionVector::new(), echo: Some(echo) },
        ),
    ];
    let dots = vec![Dot::new(ap(), 300), Dot::new(us(), 7), Dot::new(us(), u64::MAX)];
    all.push(("frame-set-aside", Frame::Quarantined { dots }));
    all.push(("frame-ask-history", Frame::RequestHistory { origin: eu(), seq: 300 }));
    let hash = RunningHash([7; 16]);
    all.push(("frame-history", Frame::History { seq: 300, hash: Some(hash) }));
    all.push(("frame-history-untold", Frame::History { seq: u64::MAX, hash: None }));
    all.push(("frame-ask-starts", Frame::RequestStarts));
    let start = (Dot::new(eu(), 300), tombolo_causality::StartId::from_random(7));
    all.push(("frame-starts", Frame::Starts([start].into())));
    all.extend(super::agreement::frames());
    all.extend(super::protocol_5::frames());
    all.extend(refusals());
    all.extend(catalog_calls());
    all.extend(forwards());
    all.extend(comparisons());
    all.extend(state_transfer());
    all
}
