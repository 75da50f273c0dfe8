//! The stored catalog holds a region's tables, functions, members, spaces and collection horizon.
//!
//! The encoder uses the lowest version that fits: 1 for tables alone, 2 with members, 3 with a horizon, 4
//! with a recorded protocol, 5 with a horizon that has times, 6 with functions.
//!
//! From protocol 5 on it uses version 7, which adds nothing. Release 0.3.0 ignores the recorded protocol but refuses
//! that version, so it opens no state and no backup that may hold later formats. Version 8 adds the spaces, and
//! version 9 the records of starts, losses and claim terms.

use tombolo_causality::ReplicaId;
use tombolo_replication::{AgreedHorizon, Catalog, ExpiryTimes, LossRecords};

use crate::claim_term::{ClaimTermV1, add_claim_terms, encode_claim_terms};
use crate::definition::{TableV1, decode_table, encode_table};
use crate::envelope::{append, decode_exact, strip_version, take};
use crate::function::{FunctionV1, decode_function, encode_function};
use crate::loss::{LossesV1, decode_losses, encode_losses};
use crate::members::{MembersV1, MembersV2, decode_members_v2, encode_members_v2, fits_version_1};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, at_most, require};
use crate::space::{SpaceV1, decode_space, encode_space};
use crate::start::{StartV1, decode_starts, encode_starts};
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
/// The version that appends the functions to version 5.
const WITH_FUNCTIONS: u8 = 6;
/// The version that equals version 6, and that releases before protocol 5 refuse.
const WITH_PROTOCOL_5: u8 = 7;
/// The version that appends the spaces to version 7.
const WITH_SPACES: u8 = 8;
/// The version that appends the records of starts, losses and claim terms to version 8.
const WITH_STARTS: u8 = 9;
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
    let functions =
        catalog.functions().map(|it| Ok((replicas.dot(it.installed_by)?, encode_function(it)?)));
    let functions = functions.collect::<Result<Vec<_>, EncodeError>>()?;
    let mut spaces = Vec::new();
    for record in catalog.space_records() {
        spaces.push((replicas.dot(record.changed_by)?, encode_space(record)?));
    }
    let horizon = horizon.transpose()?;
    let starts = encode_starts(catalog.starts(), &mut replicas)?;
    let losses = encode_losses(catalog.losses(), &mut replicas)?;
    let claim_terms = encode_claim_terms(catalog, &mut replicas)?;
    let tables = (replicas.into_replicas(), tables);
    if let Some(version) = written_version(catalog) {
        let ExpiryTimes { announced_ms, expired_ms } = catalog.expiry_times();
        let out = vec![version];
        let v4 = (tables, members, horizon, catalog.protocol());
        return match version {
            WITH_PROTOCOL => append(WHAT, out, &v4),
            WITH_TIMES => append(WHAT, out, &(v4, announced_ms, expired_ms)),
            WITH_SPACES => append(WHAT, out, &(v4, announced_ms, expired_ms, functions, spaces)),
            WITH_STARTS => append(
                WHAT,
                out,
                &(v4, announced_ms, expired_ms, functions, spaces, starts, losses, claim_terms),
            ),
            _ => append(WHAT, out, &(v4, announced_ms, expired_ms, functions)),
        };
    }
    match (members.map(|(version_1, ..)| version_1), horizon) {
        (None, None) => append(WHAT, vec![VERSION], &tables),
        (Some(members), None) => append(WHAT, vec![WITH_MEMBERS], &(tables, members)),
        (members, Some(horizon)) => append(WHAT, vec![WITH_HORIZON], &(tables, members, horizon)),
    }
}

/// Returns the version to write, if that is 4 or later.
fn written_version(catalog: &Catalog) -> Option<u8> {
    recent_version(catalog).max((catalog.protocol() >= 5).then_some(WITH_PROTOCOL_5))
}

/// Returns the lowest version that holds `catalog`, if that is 4 or later.
fn recent_version(catalog: &Catalog) -> Option<u8> {
    if !catalog.starts().is_empty()
        || *catalog.losses() != LossRecords::default()
        || !catalog.claim_terms().is_empty()
    {
        return Some(WITH_STARTS);
    }
    if !catalog.space_records().is_empty() {
        return Some(WITH_SPACES);
    }
    if catalog.functions().len() > 0 {
        return Some(WITH_FUNCTIONS);
    }
    if catalog.expiry_times().announced_ms > 0 {
        return Some(WITH_TIMES);
    }
    let has_recent_members = catalog.members().is_some_and(|members| !fits_version_1(members));
    (catalog.protocol() > 0 || has_recent_members).then_some(WITH_PROTOCOL)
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
    let known = if matches!(version, WITH_MEMBERS..=WITH_STARTS) { version } else { VERSION };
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
        WITH_FUNCTIONS..=WITH_STARTS => {
            let ((version_4, announced_ms, expired_ms), rest) = take(WHAT, rest)?;
            let (functions, rest) = take::<Vec<(WireDot, FunctionV1<'_>)>>(WHAT, rest)?;
            let (spaces, starts, losses, claim_terms): (
                _,
                Vec<StartV1>,
                LossesV1,
                Vec<ClaimTermV1>,
            ) = match version {
                WITH_STARTS => decode_exact(WHAT, rest)?,
                WITH_SPACES => {
                    (decode_exact(WHAT, rest)?, Vec::new(), LossesV1::default(), Vec::new())
                }
                _ => decode_exact(WHAT, rest).map(|()| Default::default())?,
            };
            catalog = catalog.with_losses(decode_losses(&losses, replicas)?);
            for record in decode_starts(&starts, replicas)?.as_slice() {
                catalog.record_start(*record);
            }
            add_claim_terms(&mut catalog, &claim_terms, replicas)?;
            add_spaces(&mut catalog, spaces, replicas)?;
            times = ExpiryTimes { announced_ms, expired_ms };
            ascending("functions", functions.iter().map(|(_, (name, ..))| name))?;
            for (installed_by, function) in functions {
                catalog.install(decode_function(function, replicas.dot(installed_by)?)?);
            }
            version_4
        }
        _ if rest.is_empty() => (None, None, 0),
        _ => return Err(DecodeError::Trailing { what: WHAT, bytes: rest.len() }),
    };
    if let Some(members) = members {
        catalog.update_members(decode_members_v2(members, replicas)?);
    }
    if let Some((horizon, by)) = horizon {
        let horizon = replicas.vector(&horizon)?;
        let by = replicas.dot(by)?;
        require(WHAT, !horizon.is_empty())?;
        catalog.collect(AgreedHorizon { horizon, by, times });
    }
    catalog.upgrade(protocol);
    require(
        WHAT,
        catalog.expiry_times() == times && (times.announced_ms > 0 || times.expired_ms == 0),
    )?;
    let found = Some(version).filter(|version| *version >= WITH_PROTOCOL);
    require(WHAT, found == written_version(&catalog) || found == recent_version(&catalog))?;
    // A duplicate id would have overwritten another table.
    require(WHAT, catalog.len() == tables.len())?;
    Ok(catalog)
}

fn add_spaces(
    catalog: &mut Catalog,
    wire: Vec<(WireDot, SpaceV1<'_>)>,
    replicas: ReplicaLookup<'_>,
) -> Result<(), DecodeError> {
    let records = wire.into_iter().map(|(by, space)| decode_space(space, replicas.dot(by)?));
    let records = records.collect::<Result<Vec<_>, _>>()?;
    catalog.record_spaces(&records);
    // The catalog would have mended a wrong order or a duplicate.
    Ok(require(WHAT, catalog.space_records() == records)?)
}
