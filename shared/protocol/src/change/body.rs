//! This module encodes each kind of change body.

use tombolo_causality::{Dot, StartId};
use tombolo_replication::{Body, ExpiryTimes, ItemKey, TableId};

use super::items::{decode_items, decode_key, encode_items};
use crate::definition::{
    TableV1, decode_consistency, decode_definition, decode_table, encode_definition, encode_table,
};
use crate::envelope::{append, collect_exact, decode_exact};
use crate::function::{decode_function, decode_function_name, encode_function};
use crate::loss::{decode_loss, encode_loss};
use crate::members::{
    decode_members, decode_members_v2, encode_members, encode_members_v2, fits_version_1,
};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::require;
use crate::space::{SpaceV1, decode_space, encode_space};
use crate::wire::body_kind;
use crate::{DecodeError, EncodeError};

pub(super) fn encode(
    body: &Body,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    Ok(match body {
        Body::Items(items) => {
            let items = items.iter().map(|item| (item.table, &item.key, &item.delta));
            (body_kind::ITEMS, encode_items(items, replicas)?)
        }
        Body::Define(definition) => (body_kind::DEFINE, encode_definition(definition)?),
        Body::Redefine(table) => {
            (body_kind::REDEFINE, append("table", Vec::new(), &encode_table(table, replicas)?)?)
        }
        Body::RedefineMany(tables) => {
            let tables = collect_exact(tables.iter().map(|table| encode_table(table, replicas)))?;
            (body_kind::REDEFINE_MANY, append("tables", Vec::new(), &tables)?)
        }
        Body::Drop(table) => {
            (body_kind::DROP, append("table", Vec::new(), &replicas.dot(table.0)?)?)
        }
        Body::Stub(tables) => {
            let tables = tables.iter().map(|table| replicas.dot(table.0));
            let tables: Vec<_> = tables.collect::<Result<_, _>>()?;
            (body_kind::STUB, append("stub", Vec::new(), &tables)?)
        }
        Body::Members(members) if fits_version_1(members) => {
            let wire = encode_members(members, replicas)?;
            (body_kind::MEMBERS, append("members", Vec::new(), &wire)?)
        }
        Body::Members(members) => {
            let wire = encode_members_v2(members, replicas)?;
            (body_kind::MEMBERS_V2, append("members", Vec::new(), &wire)?)
        }
        Body::Spaces(records) => {
            let wire = collect_exact(records.iter().map(encode_space))?;
            (body_kind::SPACES, append("spaces", Vec::new(), &wire)?)
        }
        Body::Announce(items) => {
            let wire = items.iter().map(|it| Ok((replicas.dot(it.table.0)?, it.key.as_str())));
            let wire = collect_exact::<_, EncodeError>(wire)?;
            (body_kind::ANNOUNCE, append("announcement", Vec::new(), &wire)?)
        }
        Body::Install(function) => {
            (body_kind::INSTALL, append("function", Vec::new(), &encode_function(function)?)?)
        }
        Body::DeleteFunction(name) => {
            (body_kind::DELETE_FUNCTION, append("function", Vec::new(), &name.as_str())?)
        }
        Body::Upgrade(protocol) => (body_kind::UPGRADE, vec![*protocol]),
        Body::ClaimTerm(term) => (body_kind::CLAIM_TERM, append("claim term", Vec::new(), term)?),
        Body::Loss(loss) => (body_kind::LOSS, append("loss", Vec::new(), &encode_loss(*loss))?),
        Body::Start { id, number } => {
            (body_kind::START, append("start", Vec::new(), &(id.0, number))?)
        }
        Body::Collect(horizon, times) if times.announced_ms > 0 => {
            let wire = (replicas.vector(horizon)?, times.announced_ms, times.expired_ms);
            (body_kind::COLLECT_EXPIRED, append("cut", Vec::new(), &wire)?)
        }
        Body::Collect(horizon, _) => {
            (body_kind::COLLECT, append("cut", Vec::new(), &replicas.vector(horizon)?)?)
        }
        Body::Alter { table, consistency } => {
            let wire = (replicas.dot(table.0)?, consistency.name());
            (body_kind::ALTER, append("alteration", Vec::new(), &wire)?)
        }
    })
}

pub(super) fn decode(
    kind: u8,
    bytes: &[u8],
    dot: Dot,
    replicas: ReplicaLookup<'_>,
) -> Result<Body, DecodeError> {
    match kind {
        body_kind::ITEMS => decode_items(bytes, replicas).map(Body::Items),
        body_kind::DEFINE => decode_definition(bytes, dot).map(Box::new).map(Body::Define),
        body_kind::REDEFINE => {
            let table: TableV1<&[u8]> = decode_exact("table", bytes)?;
            Ok(Body::Redefine(Box::new(decode_table(&table, replicas)?)))
        }
        body_kind::REDEFINE_MANY => {
            let tables: Vec<TableV1<&[u8]>> = decode_exact("tables", bytes)?;
            let tables = tables.iter().map(|table| decode_table(table, replicas));
            Ok(Body::RedefineMany(tables.collect::<Result<_, _>>()?))
        }
        body_kind::DROP => Ok(Body::Drop(TableId(replicas.dot(decode_exact("table", bytes)?)?))),
        body_kind::STUB => {
            let tables: Vec<WireDot> = decode_exact("stub", bytes)?;
            Ok(Body::Stub(replicas.dots(&tables)?.into_iter().map(TableId).collect()))
        }
        body_kind::ALTER => {
            let (table, consistency): (WireDot, &str) = decode_exact("alteration", bytes)?;
            let table = TableId(replicas.dot(table)?);
            Ok(Body::Alter { table, consistency: decode_consistency(consistency)? })
        }
        body_kind::MEMBERS => {
            let members = decode_members(decode_exact("members", bytes)?, replicas)?;
            Ok(Body::Members(Box::new(members)))
        }
        body_kind::MEMBERS_V2 => {
            let members = decode_members_v2(decode_exact("members", bytes)?, replicas)?;
            require("members", !fits_version_1(&members))?;
            Ok(Body::Members(Box::new(members)))
        }
        body_kind::SPACES => {
            let wire: Vec<SpaceV1<'_>> = decode_exact("spaces", bytes)?;
            collect_exact(wire.into_iter().map(|space| decode_space(space, dot))).map(Body::Spaces)
        }
        body_kind::ANNOUNCE => {
            let wire: Vec<(WireDot, &str)> = decode_exact("announcement", bytes)?;
            let items = wire.into_iter().map(|(table, key)| {
                Ok(ItemKey { table: TableId(replicas.dot(table)?), key: decode_key(key)? })
            });
            collect_exact(items).map(Body::Announce)
        }
        body_kind::INSTALL => {
            decode_function(decode_exact("function", bytes)?, dot).map(Body::Install)
        }
        body_kind::DELETE_FUNCTION => {
            decode_function_name(decode_exact("function", bytes)?).map(Body::DeleteFunction)
        }
        body_kind::UPGRADE => Ok(Body::Upgrade(decode_exact("protocol", bytes)?)),
        body_kind::CLAIM_TERM => decode_exact("claim term", bytes).map(Body::ClaimTerm),
        body_kind::LOSS => decode_loss(decode_exact("loss", bytes)?).map(Body::Loss),
        body_kind::START => {
            let (id, number) = decode_exact("start", bytes)?;
            Ok(Body::Start { id: StartId(id), number })
        }
        body_kind::COLLECT => {
            let horizon: Vec<WireDot> = decode_exact("cut", bytes)?;
            Ok(Body::Collect(replicas.vector(&horizon)?, ExpiryTimes::default()))
        }
        body_kind::COLLECT_EXPIRED => {
            let (horizon, announced_ms, expired_ms): (Vec<WireDot>, _, _) =
                decode_exact("cut", bytes)?;
            require("cut", announced_ms > 0)?;
            Ok(Body::Collect(replicas.vector(&horizon)?, ExpiryTimes { announced_ms, expired_ms }))
        }
        kind => Err(DecodeError::UnknownKind { what: "change bodies", kind }),
    }
}
