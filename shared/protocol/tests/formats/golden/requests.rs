//! These fixtures cover forwarded requests on items, their responses, and records without values.

use core::num::NonZeroU32;
use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, Session};
use tombolo_datatypes::{
    Element, Operation, Projection, Selector, SettleAction, Settlement, WriteId,
};
use tombolo_protocol::{
    ForwardedRequest, ForwardedResponse, ItemRequest, ItemResponse, Page, ScanCursor, ScanRange,
};
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, RecordedBody, RecordedConflict, RecordedResponse, RequestIdentity,
};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{
    Bounds, ErrorCode, Failure, Found, Guarantees, Item, ItemValue, ItemWrite, Returns, Shortfall,
    WriteOptions, Written, WrittenItem,
};
use tombolo_replication::{Change, Consistency, ItemKey, Key, Quorum, SpanContext};

use super::changes::{
    eu, idempotent_put, idempotent_request, idempotent_restore, json, stamp, us, vector,
};

fn query() -> ItemRequest {
    let range = ScanRange {
        filter: Some(Selector::parse(r#"{"a":1}"#).unwrap()),
        fields: Projection::parse(&["/b"]).unwrap(),
        is_count: true,
        ..ScanRange::default()
    };
    ItemRequest::Scan { table: "t".into(), range, guarantees: Guarantees::default() }
}

fn count() -> Page {
    let position = tombolo_causality::VersionVector::new();
    Page { items: Vec::new(), next: None, position, examined: 300, count: 7 }
}

fn key(text: &str) -> Key {
    Key::new(text).unwrap()
}

fn conflict() -> RecordedConflict {
    idempotent_restore().idempotency.unwrap().response.body.settled().unwrap().clone()
}

fn cursor() -> ScanCursor {
    ScanCursor::between(&conflict().item.table, &key("a"), &key("b"))
}

fn session() -> Session {
    Session::from_parts([(us(), 3)].into_iter().collect(), vector())
}

pub(crate) fn changes() -> Vec<(&'static str, Change)> {
    let omitted = RecordedBody::Omitted { conflicts: 2 };
    let item =
        |body| RecordedResponse { existed: true, context: vector(), expires_at_ms: Some(9), body };
    let refused =
        RecordedBody::Refused(Box::new(Failure::new(ErrorCode::VersionMismatch, "no".to_owned())));
    let items = vec![item(RecordedBody::Value(json("[1]"))), item(omitted.clone()), item(refused)];
    vec![
        ("change-named-omitted", idempotent_put(omitted)),
        (
            "change-named-settled-omitted",
            idempotent_put(RecordedBody::SettledOmitted(conflict().into())),
        ),
        ("change-named-items", idempotent_put(RecordedBody::Items(items))),
    ]
}

pub(crate) fn requests() -> Vec<(&'static str, ForwardedRequest)> {
    let guarantees = Guarantees {
        consistency: Some(Consistency::Strong),
        staleness_ms_max: Some(500),
        r: Some(2),
        w: Some(3),
        is_global: true,
        wait: Duration::from_millis(10),
        timeout: Duration::from_millis(20),
    };
    let table = String::from("users");
    let condition = Some(Condition::version(vector()));
    let get = ItemRequest::Get { table: table.clone(), key: key("é"), condition, guarantees };
    let prefix = "p".into();
    let from = "pa".into();
    let to = Some("pz".into());
    let range = ScanRange {
        prefix,
        from,
        to,
        cursor: Some(cursor()),
        limit: 100,
        index: None,
        is_reverse: false,
        returns: Returns::Value,
        ..ScanRange::default()
    };
    let scan = ItemRequest::Scan { table: table.clone(), range, guarantees: Guarantees::default() };

    let element = |text| Element::new(&json(text)).unwrap();
    let settle = |action| {
        Operation::Settle(Settlement {
            element: Some(element("1")),
            dot: Dot::new(eu(), 4),
            action,
        })
    };
    let operations = [
        (Operation::Put(json("{\"a\":1.0}")), Some(Condition::Absent)),
        (Operation::Delete, Some(Condition::Present)),
        (Operation::Increment(-5), None),
        (Operation::Elements { added: vec![element("\"x\"")], removed: vec![element("2")] }, None),
        (Operation::Switch(true), None),
        (settle(SettleAction::Restore), None),
        (settle(SettleAction::Dismiss), None),
        (settle(SettleAction::Undo), None),
    ];
    let write = |(operation, condition)| ItemWrite {
        table: table.clone(),
        key: key("k"),
        operation,
        condition,
        ttl: tombolo_replication::request::Ttl::Unnamed,
    };
    let legacy_key = Some(IdempotencyKeyHash([9; 16]));
    let options = WriteOptions {
        guarantees,
        identity: Some(RequestIdentity { request: idempotent_request(), legacy_key, life_s: None }),
        returns: Returns::Version,
        span: Some(SpanContext { trace: [1; 16], span: [2; 8] }),
    };
    let life_s = NonZeroU32::new(300);
    let identity = Some(RequestIdentity { life_s, ..idempotent_request().into() });
    let with_life = WriteOptions { identity, ..options };
    let entries =
        || vec![write((Operation::Check, None)), write((Operation::Patch(json("{}")), None))];
    let reads = vec![(table.clone(), key("k"))];
    [
        ("item-request-get", get),
        ("item-request-scan", scan),
        ("item-request-query", query()),
        (
            "item-request-commands",
            ItemRequest::Commands {
                table: "redis-0".into(),
                body: b"*1\r\n$4\r\nPING\r\n".into(),
                writes: true,
                sending: None,
            },
        ),
        (
            "item-request-write",
            ItemRequest::Write { writes: operations.map(write).into(), options },
        ),
        ("item-request-transact", ItemRequest::Transact { writes: entries(), options }),
        ("item-request-batch", ItemRequest::Batch { writes: entries(), options }),
        (
            "item-request-with-key-life",
            ItemRequest::Batch { writes: entries(), options: with_life },
        ),
        ("item-request-read-many", ItemRequest::ReadMany { reads, guarantees }),
    ]
    .map(|(name, request)| {
        let is_write = matches!(request, ItemRequest::Write { .. });
        let principal = is_write.then(|| Arc::new(super::access::principal()));
        (name, ForwardedRequest { session: session(), principal, request })
    })
    .into()
}

pub(crate) fn responses() -> Vec<(&'static str, ForwardedResponse)> {
    let RecordedConflict { item: id, record } = conflict();
    let written = WriteId { dot: Dot::new(us(), 2), stamp: stamp(3) };
    let item = |value| Item {
        id: ItemKey::clone(&id),
        version: vector(),
        conflicts: 1,
        value,
        expires_at_ms: None,
        bounds: None,
    };
    let shares = BTreeMap::from([(eu().region, 7)]);
    let bounds = Some(Box::new(Bounds { floor: -16, shares: shares.clone() }));
    let found = Found {
        item: item(Some(ItemValue::Json(json("1.0"), written))),
        applied: Arc::new(vector()),
    };
    let siblings = ItemValue::Siblings(vec![(json("1"), written), (json("2"), written)]);
    let items =
        vec![item(Some(siblings)), Item { bounds, ..item(Some(ItemValue::Clamped(-9, written))) }];
    let settled = Some(Box::new(record));
    let written = Written {
        dot: Some(written.dot),
        items: vec![WrittenItem {
            item: item(None),
            existed: true,
            settled,
            has_current_values: true,
        }],
        holders: Some(vec![us().region, eu().region]),
        is_repeated: true,
    };
    let causes = [(eu().region, "the link is paused".to_owned())].into();
    let failure = Failure {
        retry_after_ms: 1_500,
        shares: Some(shares),
        regions: Some(vec![eu().region]),
        shortfall: Some(Shortfall { needed: 2, received: vec![us().region], causes }),
        ..Failure::new(ErrorCode::WriteConcernUnmet, "too few".to_owned())
    };
    let entries = vec![Ok(written.items[0].clone()), Err(failure.clone())];
    let results = [
        ("item-response-results", Ok(ItemResponse::Results(entries))),
        ("item-response-items", Ok(ItemResponse::Items(items.clone()))),
        ("item-response-found", Ok(ItemResponse::Found(found))),
        (
            "item-response-page",
            Ok(ItemResponse::Page(Page {
                examined: items.len(),
                count: 0,
                items,
                next: Some(cursor()),
                position: tombolo_causality::VersionVector::new(),
            })),
        ),
        ("item-response-count", Ok(ItemResponse::Page(count()))),
        ("item-response-written", Ok(ItemResponse::Written(written))),
        ("item-response-replies", Ok(ItemResponse::Replies(b"+PONG\r\n".into()))),
        ("item-response-failed", Err(failure)),
    ];
    let response = |result| ForwardedResponse {
        session: session(),
        lost: [(eu(), 7)].into(),
        starts: tombolo_replication::StartRecords::default(),
        is_decided_globally: true,
        weak_quorum: Some(Quorum {
            n: 3,
            w: 1,
            r: 2,
            is_ordered: false,
            preset: None,
            is_changing: false,
        }),
        result,
    };
    results.map(|(name, result)| (name, response(result))).into()
}
