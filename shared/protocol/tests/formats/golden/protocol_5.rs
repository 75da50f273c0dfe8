//! These fixtures cover the formats of protocol 5, and the messages that carry its number.

use core::num::NonZeroU32;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::redis::{Action, KeyWrite};
use tombolo_datatypes::{DataType, Delta, Fields, Pointer, RedisDelta};
use tombolo_protocol::{Frame, Hello, Purpose, Welcome};
use tombolo_replication::idempotency::{RecordedBody, RecordedResponse};
use tombolo_replication::{
    Body, Catalog, Change, IndexDefinition, ItemDelta, Key, RunningHash, Schema, Strategy,
    StreamPosition, TableId,
};
use tombolo_resolvers::ResolverKind;

use super::changes::{ap, change, idempotent_put, us, vector};

pub(crate) fn upgrade() -> Change {
    change(1, Body::Upgrade(5))
}

pub(crate) fn changes() -> Vec<(&'static str, Change)> {
    vec![
        ("change-named-short-lived", short_lived()),
        ("change-redefine-retention", retention()),
        ("change-document-expiry", super::documents::expired()),
        ("change-redefine-wildcard", wildcard()),
        ("change-redefine-history", history()),
        ("change-redefine-bound", bound()),
        ("change-redefine-fields", added_field()),
        ("change-redis-eviction", eviction()),
        ("change-spaces", super::spaces::changed()),
    ]
}

fn short_lived() -> Change {
    let mut change = idempotent_put(RecordedBody::Items(vec![RecordedResponse::default()]));
    change.idempotency.as_mut().unwrap().life_s = NonZeroU32::new(300);
    change
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = super::protocol_4::catalog();
    catalog.upgrade(5);
    catalog
}

pub(crate) fn frames() -> Vec<(&'static str, Frame)> {
    let hello = Hello {
        cluster: "prod".to_owned(),
        region: us().region,
        replica: us(),
        protocol_min: 1,
        protocol_max: 5,
        vector: VersionVector::new(),
        purpose: Purpose::Agree,
    };
    let welcome = Welcome {
        replica: ap(),
        protocol: 5,
        vector: vector(),
        horizon: VersionVector::new(),
        dialer_position: StreamPosition { seq: 300, hash: RunningHash(*b"0123456789abcdef") },
        knows_more_members: false,
    };
    vec![
        ("frame-hello-erase", Frame::Hello(Hello { purpose: Purpose::Erase, ..hello.clone() })),
        ("frame-hello-protocol-5", Frame::Hello(hello)),
        ("frame-welcome-protocol-5", Frame::Welcome(welcome)),
    ]
}

/// A table whose retention of conflicts has changed from a day to a minute.
fn retention() -> Change {
    let mut table = super::protocol_4::with_schema();
    Arc::make_mut(&mut table.shape.schema).conflict_retention_s = Some(60);
    Arc::make_mut(table.created_schema.as_mut().unwrap()).conflict_retention_s = Some(86_400);
    change(30, Body::Redefine(Box::new(table)))
}

/// A table that has gained an index through an array.
fn wildcard() -> Change {
    let mut table = super::protocol_4::with_schema();
    let index = IndexDefinition { fields: vec![Pointer::parse("/lines/*/sku").unwrap()] };
    Arc::make_mut(&mut table.shape.schema).indexes.insert("by_sku".to_owned(), index);
    change(30, Body::Redefine(Box::new(table)))
}

/// A text table that has begun to keep its history.
fn history() -> Change {
    let mut table = super::protocol_4::with_schema();
    table.shape.data_type = DataType::Text;
    table.shape.resolver = ResolverKind::Merge;
    table.shape.strategy = Strategy::MultiLeader;
    table.shape.schema = Arc::new(Schema { keep_history: true, ..Schema::default() });
    table.created_schema = Some(Arc::default());
    table.created_with = None;
    change(30, Body::Redefine(Box::new(table)))
}

/// A cache whose bound has doubled.
fn bound() -> Change {
    let schema = |bytes| Arc::new(Schema { bytes_max: Some(bytes), ..Schema::default() });
    let mut table = super::protocol_4::with_schema();
    table.shape.data_type = DataType::Redis;
    table.shape.resolver = ResolverKind::Merge;
    table.shape.strategy = Strategy::MultiLeader;
    table.shape.schema = schema(2 << 20);
    table.created_schema = Some(schema(1 << 20));
    table.created_with = None;
    change(30, Body::Redefine(Box::new(table)))
}

/// A document table that has gained a counter.
fn added_field() -> Change {
    let schema =
        |text| Arc::new(Schema { fields: Fields::parse(text).unwrap(), ..Schema::default() });
    let mut table = super::protocol_4::with_schema();
    table.shape.data_type = DataType::Document;
    table.shape.resolver = ResolverKind::Merge;
    table.shape.schema = schema(r#"{"/a":{"type":"set"},"/b":{"type":"counter"}}"#);
    table.created_schema = Some(schema(r#"{"/a":{"type":"set"}}"#));
    change(30, Body::Redefine(Box::new(table)))
}

fn eviction() -> Change {
    let write = KeyWrite {
        action: Action::Evict,
        kind: None,
        deadline: None,
        deleted: HybridTimestamp::ZERO,
    };
    let body = RedisDelta { key: Some(Box::new(write)), ..RedisDelta::default() };
    let delta = Delta::new(vec![Dot::new(us(), 2)], body.into());
    let item = ItemDelta { table: TableId(Dot::new(us(), 1)), key: Key::new("k").unwrap(), delta };
    change(30, Body::Items([item].into_iter().collect()))
}
