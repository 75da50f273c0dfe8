//! These fixtures cover the formats of protocol 6: start records, the tokens with their ids, and losses.

use tombolo_causality::{
    Dot, Incarnation, ReplicaId, Session, StartId, StartTag, StartTags, TaggedVector, VersionVector,
};
use tombolo_protocol::{
    ForwardedRequest, ForwardedResponse, ItemRequest, ItemResponse, SessionKey, decode_catalog,
    decode_change, decode_feed_position, decode_session, decode_tagged, encode_catalog,
    encode_feed_position, encode_session, encode_tagged, encode_version, seal,
};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::Guarantees;
use tombolo_replication::{
    Body, Key, Loss, LossCause, LossRecord, LossRecords, StartRecord, StartRecords,
};

use super::changes::{change, us, vector};
use super::golden;

pub(crate) const NAMES: [&str; 9] = [
    "change-start",
    "catalog-with-starts",
    "version-with-ids",
    "session-with-ids",
    "item-request-with-tags",
    "item-response-with-starts",
    "change-loss",
    "catalog-with-losses",
    "position-with-stranded",
];

fn record() -> StartRecord {
    StartRecord { dot: Dot::new(us(), 2), id: StartId::from_random(0x0123_4567), number: 300 }
}

fn starts() -> StartRecords {
    [record()].into_iter().collect()
}

/// Returns a vector of which only one entry follows a start record.
fn version() -> TaggedVector {
    let mut vector = vector();
    vector.raise(us(), 300);
    TaggedVector { tags: starts().tags(&vector), vector }
}

fn session() -> Session {
    let mut session = Session::from_parts([(us(), 3)].into_iter().collect(), version().vector);
    session.set_tags(version().tags);
    session
}

fn request() -> ForwardedRequest {
    let request = ItemRequest::Get {
        table: "users".to_owned(),
        key: Key::new("ann").unwrap(),
        condition: Some(Condition::Versions(vec![version()])),
        guarantees: Guarantees::default(),
    };
    ForwardedRequest { session: session(), principal: None, request }
}

#[test]
fn start_records_keep_their_bytes() {
    let change = change(2, Body::Start { id: record().id, number: record().number });
    assert_eq!(change.protocol_min(), 6);
    let bytes = golden(NAMES[0], &seal(change.clone()).unwrap().bytes);
    assert_eq!(decode_change(&bytes), Ok(change));

    let mut catalog = super::protocol_5::catalog();
    catalog.upgrade(6);
    catalog.record_start(record());
    assert_eq!(decode_catalog(&golden(NAMES[1], &encode_catalog(&catalog).unwrap())), Ok(catalog));
}

#[test]
fn loss_records_keep_their_bytes() {
    let loss = |cause| Loss { at_ms: 1_700_000_000_000, region: us().region, cause };
    let change = change(3, Body::Loss(loss(LossCause::Empty)));
    assert_eq!(change.protocol_min(), 6);
    let bytes = golden(NAMES[6], &seal(change.clone()).unwrap().bytes);
    assert_eq!(decode_change(&bytes), Ok(change));

    let mut catalog = super::protocol_5::catalog().with_losses(LossRecords::after_import(vector()));
    catalog.upgrade(6);
    let causes =
        [LossCause::Restored, LossCause::Outdated, LossCause::RolledBack, LossCause::Removed];
    for (seq, cause) in (1..).zip(causes) {
        let last = [(us(), 300)].into_iter().collect();
        catalog.record_loss(LossRecord { loss: loss(cause), dot: Dot::new(us(), seq), last });
    }
    assert_eq!(decode_catalog(&golden(NAMES[7], &encode_catalog(&catalog).unwrap())), Ok(catalog));
}

#[test]
fn tokens_with_ids_keep_their_bytes() {
    let text = encode_tagged(&version().vector, &version().tags).unwrap();
    golden(NAMES[2], text.as_bytes());
    assert_eq!(decode_tagged(&text), Ok(version()));

    let key = SessionKey::derive("prod", "secret");
    let token = encode_session(&key, &session(), VersionVector::new).unwrap();
    assert_eq!(decode_session(&key, &golden(NAMES[3], token.text.as_bytes())), Ok(session()));
}

#[test]
fn a_position_with_stranded_changes_keeps_its_bytes_and_is_no_version() {
    let mut position = version();
    let plain = encode_feed_position(&position.vector, &position.tags).unwrap();
    assert_eq!(decode_tagged(&plain), Ok(version()));
    assert_eq!(decode_feed_position(&plain), Ok(version()));

    let unknown = ReplicaId { incarnation: Incarnation(u64::MAX), ..us() };
    position.tags.add(StartTag { dot: Dot::new(us(), 302), start: Some(record().id) });
    position.tags.add(StartTag { dot: Dot::new(unknown, 2), start: None });
    let text = encode_feed_position(&position.vector, &position.tags).unwrap();
    golden(NAMES[8], text.as_bytes());
    assert_eq!(decode_feed_position(&text), Ok(position));
    assert!(decode_tagged(&text).is_err());
}

#[test]
fn forwarded_ids_keep_their_bytes() {
    let bytes = golden(NAMES[4], &request().encode().unwrap());
    assert_eq!(ForwardedRequest::decode(&bytes), Ok(request()));

    let response = ForwardedResponse {
        session: session(),
        lost: [].into(),
        starts: starts(),
        is_decided_globally: false,
        weak_quorum: None,
        result: Ok(ItemResponse::Items(Vec::new())),
    };
    let bytes = golden(NAMES[5], &response.encode().unwrap());
    assert_eq!(ForwardedResponse::decode(&bytes), Ok(response));
}

#[test]
fn a_token_without_ids_has_the_format_of_earlier_releases() {
    let tags = StartTags::without_ids(&vector());
    let text = encode_version(&vector()).unwrap();
    assert_eq!(encode_tagged(&vector(), &tags).as_ref(), Ok(&text));
    let version = decode_tagged(&text).unwrap();
    assert_eq!(version.tags, tags);

    let mut session = Session::from_parts(VersionVector::new(), vector());
    session.set_tags(tags);
    let mut request = ForwardedRequest { session, ..request() };
    let ItemRequest::Get { condition, .. } = &mut request.request else { unreachable!() };
    *condition = Some(Condition::Versions(vec![version]));
    request.drop_tags_without_ids();
    assert_eq!(request.encode().unwrap()[0], 1);
    let ItemRequest::Get { condition, .. } = request.request else { unreachable!() };
    assert_eq!(condition, Some(Condition::version(vector())));
}
