//! These fixtures cover a cache that evicts only keys with a TTL, and such an eviction.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, RegionId};
use tombolo_datatypes::redis::{Action, KeyWrite, Kind};
use tombolo_datatypes::{DataType, Delta, RedisDelta};
use tombolo_protocol::{decode_change, seal};
use tombolo_replication::{
    Body, Change, EvictionPolicy, HomeDeclaration, ItemDelta, Key, Schema, TableDefinition, TableId,
};
use tombolo_resolvers::ResolverKind;

use super::changes::{change, us};
use super::golden;
use super::strategies::failing_over;

pub(super) const NAMES: [&str; 2] = ["change-redefine-volatile", "change-early-expiry"];

fn cache(policy: EvictionPolicy, first_policy: EvictionPolicy) -> TableDefinition {
    let schema =
        |eviction| Arc::new(Schema { bytes_max: Some(1 << 20), eviction, ..Schema::default() });
    let mut table = TableDefinition { altered: Some(Dot::new(us(), 30)), ..failing_over() };
    table.shape.data_type = DataType::Redis;
    table.shape.resolver = ResolverKind::Merge;
    table.shape.schema = schema(policy);
    table.created_schema = Some(schema(first_policy));
    table
}

fn redefinition(table: TableDefinition) -> Change {
    change(30, Body::Redefine(Box::new(table)))
}

fn early_expiry(deadline: Option<u64>) -> Change {
    let write = KeyWrite {
        action: Action::ExpireEarly(HybridTimestamp::from_bits(7)),
        kind: Some(Kind::String),
        deadline,
        deleted: HybridTimestamp::ZERO,
    };
    let body = RedisDelta { key: Some(Box::new(write)), ..RedisDelta::default() };
    let delta = Delta::new(Vec::new(), body.into());
    let item = ItemDelta { table: TableId(Dot::new(us(), 1)), key: Key::new("k").unwrap(), delta };
    change(30, Body::Items([item].into_iter().collect()))
}

#[test]
fn a_volatile_cache_keeps_its_bytes() {
    let change = redefinition(cache(EvictionPolicy::Volatile, EvictionPolicy::AllKeys));
    assert_eq!(change.protocol_min(), 6);
    assert_eq!(decode_change(&golden(NAMES[0], &seal(change.clone()).unwrap().bytes)), Ok(change));
}

#[test]
fn an_early_expiry_keeps_its_bytes_and_needs_a_deadline() {
    let change = early_expiry(Some(1_000));
    assert_eq!(change.protocol_min(), 6);
    assert_eq!(decode_change(&golden(NAMES[1], &seal(change.clone()).unwrap().bytes)), Ok(change));
    assert!(seal(early_expiry(None)).is_err());
}

#[test]
fn a_cache_keeps_its_first_policy_and_its_declared_home() {
    let mut table = cache(EvictionPolicy::AllKeys, EvictionPolicy::Volatile);
    table.declaration =
        Some(HomeDeclaration { region: RegionId::new("sa-east").unwrap(), since: None });
    let change = redefinition(table);
    assert_eq!(decode_change(&seal(change.clone()).unwrap().bytes), Ok(change));
}
