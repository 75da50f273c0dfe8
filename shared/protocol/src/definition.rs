//! This module encodes table definitions for changes and catalogs. Options are written by name.
//!
//! Version 2 appends the strategy and reign. A multi-leader table that never had a home stays in version 1.
//! Versions 3 to 10 each append an extension, and are written only if that is not empty.

mod bound;
mod eviction;
mod extension;
mod first_fields;
mod history;
mod retention;
mod schema;
mod strategy;

use tombolo_causality::{Dot, RegionId};
use tombolo_replication::{
    Consistency, HomeDeclaration, Reign, Strategy, TableDefinition, TableId, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;

use self::bound::ExtensionV7;
use self::eviction::ExtensionV10;
use self::extension::ExtensionV3;
use self::first_fields::ExtensionV8;
use self::history::ExtensionV6;
use self::retention::ExtensionV5;
use self::schema::ExtensionV4;
use crate::envelope::{append, decode_exact, strip_version, take};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{FormatViolation, require};
use crate::wire::DefinitionV1;
use crate::{DecodeError, EncodeError};

const WHAT: &str = "definition";
const WITH_STRATEGY: u8 = 2;
const WITH_EXTENSION: u8 = 3;
const WITH_SCHEMA: u8 = 4;
const WITH_RETENTION: u8 = 5;
const WITH_HISTORY: u8 = 6;
const WITH_BOUND: u8 = 7;
const WITH_FIRST_FIELDS: u8 = 8;
const WITH_DECLARATION: u8 = 9;
const WITH_EVICTION: u8 = 10;

/// The declared home of a table that is away, and the change that added that region.
type DeclarationV9 = (RegionId, Option<Dot>);

/// Encodes a definition without its id and its last change.
pub fn encode_definition(definition: &TableDefinition) -> Result<Vec<u8>, EncodeError> {
    check(definition)?;
    let wire = DefinitionV1 {
        name: definition.defined_name().as_str(),
        data_type: definition.shape.data_type.name(),
        resolver: definition.shape.resolver.name(),
        strategy: definition.shape.strategy.mode(),
        consistency: definition.shape.consistency.name(),
        regions: Vec::new(),
    };
    let out = append(WHAT, Vec::new(), &wire)?;
    let v3 = ExtensionV3::of(definition)?;
    let v4 = ExtensionV4::of(definition);
    let v5 = ExtensionV5::of(definition);
    let v6 = ExtensionV6::of(definition);
    let v7 = ExtensionV7::of(definition);
    let v8 = ExtensionV8::of(definition);
    let Some(version) = version_of(definition, &v3, &v4, &v5, v6) else { return Ok(out) };
    let v2 = strategy::encode(definition)?;
    let v9: Option<DeclarationV9> = definition.declaration.map(|it| (it.region, it.since));
    if version == WITH_EVICTION {
        let v10 = ExtensionV10::of(definition);
        return append(WHAT, out, &(version, v2, v3, v4, v5, v6, v7, v8, v9, v10));
    }
    if let Some(v9) = v9 {
        return append(WHAT, out, &(version, v2, v3, v4, v5, v6, v7, v8, v9));
    }
    match version {
        WITH_STRATEGY => append(WHAT, out, &(version, v2)),
        WITH_EXTENSION => append(WHAT, out, &(version, v2, v3)),
        WITH_SCHEMA => append(WHAT, out, &(version, v2, v3, v4)),
        WITH_RETENTION => append(WHAT, out, &(version, v2, v3, v4, v5)),
        WITH_HISTORY => append(WHAT, out, &(version, v2, v3, v4, v5, v6)),
        WITH_BOUND => append(WHAT, out, &(version, v2, v3, v4, v5, v6, v7)),
        _ => append(WHAT, out, &(version, v2, v3, v4, v5, v6, v7, v8)),
    }
}

/// Returns the lowest version that holds `table`, or `None` for version 1, which has no version byte.
fn version_of(
    table: &TableDefinition,
    v3: &ExtensionV3,
    v4: &ExtensionV4,
    v5: &ExtensionV5,
    v6: ExtensionV6,
) -> Option<u8> {
    if ExtensionV10::of(table) != ExtensionV10::default() {
        return Some(WITH_EVICTION);
    }
    if table.declaration.is_some() {
        return Some(WITH_DECLARATION);
    }
    if table.first_fields().is_some() {
        return Some(WITH_FIRST_FIELDS);
    }
    if ExtensionV7::of(table) != ExtensionV7::default() {
        return Some(WITH_BOUND);
    }
    if v6 != ExtensionV6::default() {
        return Some(WITH_HISTORY);
    }
    if *v5 != ExtensionV5::default() {
        return Some(WITH_RETENTION);
    }
    if *v4 != ExtensionV4::default() {
        return Some(WITH_SCHEMA);
    }
    if *v3 != ExtensionV3::default() {
        return Some(WITH_EXTENSION);
    }
    let is_plain = table.shape.strategy == Strategy::MultiLeader && table.reign == Reign::default();
    (!is_plain).then_some(WITH_STRATEGY)
}

/// Decodes the definition created by change `id`. The dot of its last alteration is stored separately.
pub(crate) fn decode_definition(bytes: &[u8], id: Dot) -> Result<TableDefinition, DecodeError> {
    let (wire, rest) = take::<DefinitionV1<'_>>(WHAT, bytes)?;
    let version = rest.first().copied();
    let mut v5 = ExtensionV5::default();
    let mut v6 = ExtensionV6::default();
    let mut v7 = ExtensionV7::default();
    let mut v8 = ExtensionV8::default();
    let mut v9: Option<DeclarationV9> = None;
    let mut v10 = ExtensionV10::default();
    let ((strategy, reign), v3, v4) = match version {
        None => Default::default(),
        Some(WITH_EVICTION) => {
            let (v2, v3, v4);
            (v2, v3, v4, v5, v6, v7, v8, v9, v10) = decode_exact(WHAT, &rest[1..])?;
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_DECLARATION) => {
            let (v2, v3, v4, retention, history, bound, fields, declared) =
                decode_exact(WHAT, &rest[1..])?;
            v5 = retention;
            v6 = history;
            v7 = bound;
            v8 = fields;
            v9 = Some(declared);
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_FIRST_FIELDS) => {
            let (v2, v3, v4, retention, history, bound, fields) = decode_exact(WHAT, &rest[1..])?;
            v5 = retention;
            v6 = history;
            v7 = bound;
            v8 = fields;
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_BOUND) => {
            let (v2, v3, v4, retention, history, bound) = decode_exact(WHAT, &rest[1..])?;
            v5 = retention;
            v6 = history;
            v7 = bound;
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_HISTORY) => {
            let (v2, v3, v4, retention, history) = decode_exact(WHAT, &rest[1..])?;
            v5 = retention;
            v6 = history;
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_RETENTION) => {
            let (v2, v3, v4, retention) = decode_exact(WHAT, &rest[1..])?;
            v5 = retention;
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_SCHEMA) => {
            let (v2, v3, v4) = decode_exact(WHAT, &rest[1..])?;
            (strategy::decode(v2)?, v3, v4)
        }
        Some(WITH_EXTENSION) => {
            let (v2, v3) = decode_exact(WHAT, &rest[1..])?;
            (strategy::decode(v2)?, v3, ExtensionV4::default())
        }
        Some(_) => {
            let v2 = decode_exact(WHAT, strip_version(WHAT, WITH_STRATEGY, rest)?)?;
            (strategy::decode(v2)?, ExtensionV3::default(), ExtensionV4::default())
        }
    };
    let name = TableName::new(wire.name).map_err(|_| DecodeError::Malformed { what: WHAT })?;
    let shape = decode_shape(&wire, strategy)?;
    let declaration = v9.map(|(region, since)| HomeDeclaration { region, since });
    let mut table =
        TableDefinition { reign, declaration, ..TableDefinition::new(TableId(id), name, shape) };
    v3.apply(&mut table)?;
    v4.apply(&mut table)?;
    v5.apply(&mut table);
    v6.apply(&mut table);
    v7.apply(&mut table);
    v8.apply(&mut table)?;
    v10.apply(&mut table);
    check(&table)?;
    // Equal tables have equal bytes, so the table must hold exactly these extensions.
    require(WHAT, ExtensionV3::of(&table)? == v3 && ExtensionV4::of(&table) == v4)?;
    require(WHAT, ExtensionV5::of(&table) == v5 && ExtensionV6::of(&table) == v6)?;
    require(WHAT, ExtensionV7::of(&table) == v7 && ExtensionV8::of(&table) == v8)?;
    require(WHAT, ExtensionV10::of(&table) == v10)?;
    require(WHAT, version_of(&table, &v3, &v4, &v5, v6) == version)?;
    Ok(table)
}

/// Decodes the shape without its schema.
fn decode_shape(wire: &DefinitionV1<'_>, strategy: Strategy) -> Result<TableShape, DecodeError> {
    let unknown = |what| DecodeError::UnknownName { what };
    let data_type = wire.data_type.parse().map_err(|()| unknown("data type"))?;
    let resolver = wire.resolver.parse().map_err(|_| unknown("resolver"))?;
    if wire.strategy != strategy.mode() {
        return Err(unknown("replication strategy"));
    }
    if !wire.regions.is_empty() {
        return Err(unknown("table placement"));
    }
    let consistency = decode_consistency(wire.consistency)?;
    Ok(TableShape { data_type, resolver, strategy, consistency, schema: std::sync::Arc::default() })
}

/// A table's id, the change that altered it last, and its definition.
pub(crate) type TableV1<Bytes> = (WireDot, Option<WireDot>, Bytes);

pub(crate) fn encode_table(
    table: &TableDefinition,
    replicas: &mut ReplicaTable,
) -> Result<TableV1<Vec<u8>>, EncodeError> {
    let id = replicas.dot(table.id.0)?;
    let altered = table.altered.map(|dot| replicas.dot(dot)).transpose()?;
    Ok((id, altered, encode_definition(table)?))
}

pub(crate) fn decode_table(
    (id, altered, definition): &TableV1<impl AsRef<[u8]>>,
    replicas: ReplicaLookup<'_>,
) -> Result<TableDefinition, DecodeError> {
    let altered = altered.map(|dot| replicas.dot(dot)).transpose()?;
    let defined = decode_definition(definition.as_ref(), replicas.dot(*id)?)?;
    Ok(TableDefinition { altered, ..defined })
}

pub(crate) fn decode_consistency(name: &str) -> Result<Consistency, DecodeError> {
    let unknown = |_| DecodeError::UnknownName { what: "default consistency" };
    name.parse().map_err(unknown)
}

/// Rejects a resolver of another data type, which would hide every write, and a schema that does not fit.
fn check(table: &TableDefinition) -> Result<(), FormatViolation> {
    let shape = &table.shape;
    require(WHAT, ResolverKind::for_type(shape.data_type).contains(&shape.resolver))?;
    // Only a move to `custom` changes a resolver, and that changes the schema too.
    let has_moved = |from: ResolverKind| {
        from.takes_function() && from != shape.resolver && shape.resolver == ResolverKind::Custom
    };
    let is_away = |it: HomeDeclaration| shape.strategy.home().is_some_and(|home| home != it.region);
    require(WHAT, table.declaration.is_none_or(is_away))?;
    require(WHAT, table.created_resolver.is_none_or(has_moved))?;
    require(WHAT, table.first_fields().is_none_or(|first| shape.schema.fields.includes(first)))?;
    require(WHAT, [shape, &table.original()].iter().all(|it| it.schema.check(it).is_ok()))
}
