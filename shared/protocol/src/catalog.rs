//! The stored catalog holds a region's tables, members and collection horizon.
//!
//! The encoder uses the lowest version that fits: 1 for tables alone, 2 with members, 3 with a horizon, 4
//! with a recorded protocol, 5 with a horizon that has times.

use tombolo_causality::ReplicaId;
use tombolo_replication::{AgreedHorizon, Catalog, ExpiryTimes};

use crate::definition::{TableV1, decode_table, encode_table};
use crate::envelope::{append, decode_exact, strip_version, take};
use crate::members::{MembersV1, MembersV2, decode_members_v2, encode_members_v2, fits_version_1};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{at_most, require};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
/// The version that appends the members to the tables.
const WITH_MEMBERS: u8 = 2;
/// The version that appends optional members and the horizon.
const WITH_HORIZON: u8 = 3;
/// The version that appends optional members of version 2, an optional horizon and the protocol.
const WITH_PROTOCOL: u8 = 4;
/// The version that appends the times of the horizon to version 4.
const WITH_TIMES: u8 = 5;
const WHAT: &str = "catalog";

/// The replicas, and the tables that refer to them.
type TablesV1<'a> = (Vec<ReplicaId>, Vec<TableV1<&'a [u8]>>);

/// A collection horizon and the change that set it.
type HorizonV1 = (Vec<WireDot>, WireDot);

/// Encodes a catalog. Equal catalogs have equal bytes.
pub fn encode_catalog(catalog: &Catalog) -> Result<Vec<u8>, EncodeError> {
    at_most("tables", catalog.len(), Catalog::TABLES_MAX)?;
    let mut replicas = ReplicaTable::default();
    let mut tables: Vec<TableV1<Vec<u8>>> = Vec::with_capacity(catalog.len());
    for table in catalog.iter() {
        tables.push(encode_table(table, &mut replicas)?);
    }
    require(WHAT, tables.len() == catalog.len())?;
    let members = catalog.members().map(|members| encode_members_v2(members, &mut replicas));
    let members = members.transpose()?;
    let horizon = catalog.collected().map(|collected| encode_horizon(collected, &mut replicas));
    let (horizon, tables) = (horizon.transpose()?, (replicas.into_replicas(), tables));
    if let ExpiryTimes { announced_ms: announced_ms @ 1.., expired_ms } = catalog.expiry_times() {
        let wire = (tables, members, horizon, catalog.protocol(), announced_ms, expired_ms);
        return append(WHAT, vec![WITH_TIMES], &wire);
    }
    if needs_version_4(catalog) {
        return append(WHAT, vec![WITH_PROTOCOL], &(tables, members, horizon, catalog.protocol()));
    }
    match (members.map(|(version_1, ..)| version_1), horizon) {
        (None, None) => append(WHAT, vec![VERSION], &tables),
        (Some(members), None) => append(WHAT, vec![WITH_MEMBERS], &(tables, members)),
        (members, Some(horizon)) => append(WHAT, vec![WITH_HORIZON], &(tables, members, horizon)),
    }
}

fn needs_version_4(catalog: &Catalog) -> bool {
    catalog.protocol() > 0 || catalog.members().is_some_and(|members| !fits_version_1(members))
}

fn encode_horizon(
    AgreedHorizon { horizon, by, .. }: &AgreedHorizon,
    replicas: &mut ReplicaTable,
) -> Result<HorizonV1, EncodeError> {
    require(WHAT, !horizon.is_empty())?;
    Ok((replicas.vector(horizon)?, replicas.dot(*by)?))
}

/// The inverse of [`encode_catalog`].
pub fn decode_catalog(bytes: &[u8]) -> Result<Catalog, DecodeError> {
    let version = *bytes.first().ok_or(DecodeError::EndsEarly)?;
    let known = if matches!(version, WITH_MEMBERS..=WITH_TIMES) { version } else { VERSION };
    let bytes = strip_version(WHAT, known, bytes)?;
    let ((replicas, tables), rest) = take::<TablesV1<'_>>(WHAT, bytes)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    at_most("tables", tables.len(), Catalog::TABLES_MAX)?;
    let mut catalog = Catalog::default();
    for table in &tables {
        catalog.define(decode_table(table, replicas)?);
    }
    let mut times = ExpiryTimes::default();
    let widen = |members: MembersV1| (members, 0, 0);
    let (members, horizon, protocol): (Option<MembersV2>, Option<HorizonV1>, u8) = match version {
        WITH_MEMBERS => (Some(widen(decode_exact(WHAT, rest)?)), None, 0),
        WITH_HORIZON => {
            let (members, horizon): (Option<MembersV1>, HorizonV1) = decode_exact(WHAT, rest)?;
            (members.map(widen), Some(horizon), 0)
        }
        WITH_PROTOCOL => decode_exact(WHAT, rest)?,
        WITH_TIMES => {
            let (version_4, announced_ms, expired_ms) = decode_exact(WHAT, rest)?;
            times = ExpiryTimes { announced_ms, expired_ms };
            version_4
        }
        _ if rest.is_empty() => (None, None, 0),
        _ => return Err(DecodeError::Trailing { what: WHAT, bytes: rest.len() }),
    };
    if let Some(members) = members {
        catalog.update_members(decode_members_v2(members, replicas)?);
    }
    if let Some((horizon, by)) = horizon {
        let (horizon, by) = (replicas.vector(&horizon)?, replicas.dot(by)?);
        require(WHAT, !horizon.is_empty())?;
        catalog.collect(AgreedHorizon { horizon, by, times });
    }
    catalog.upgrade(protocol);
    let has_times = catalog.expiry_times().announced_ms > 0;
    require(WHAT, has_times == (version == WITH_TIMES))?;
    require(WHAT, has_times || needs_version_4(&catalog) == (version == WITH_PROTOCOL))?;
    // A duplicate id would have overwritten another table.
    require(WHAT, catalog.len() == tables.len())?;
    Ok(catalog)
}
