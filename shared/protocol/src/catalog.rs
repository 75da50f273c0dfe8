//! The stored catalog holds a region's tables, members and collection horizon.
//!
//! The encoder uses the lowest version that fits: 1 for tables alone, 2 with members, 3 with a horizon.

use tombolo_causality::ReplicaId;
use tombolo_replication::{AgreedHorizon, Catalog};

use crate::definition::{TableV1, decode_table, encode_table};
use crate::envelope::{append, decode_exact, strip_version, take};
use crate::members::{MembersV1, decode_members, encode_members};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{at_most, require};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
/// The version that appends the members to the tables.
const WITH_MEMBERS: u8 = 2;
/// The version that appends optional members and the horizon.
const WITH_HORIZON: u8 = 3;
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
    let members = catalog.members().map(|members| encode_members(members, &mut replicas));
    let members = members.transpose()?;
    if let Some(AgreedHorizon { horizon, by }) = catalog.collected().map(|collected| &**collected) {
        require(WHAT, !horizon.is_empty())?;
        let horizon: HorizonV1 = (replicas.vector(horizon)?, replicas.dot(*by)?);
        return append(
            WHAT,
            vec![WITH_HORIZON],
            &(replicas.into_replicas(), tables, members, horizon),
        );
    }
    match members {
        None => append(WHAT, vec![VERSION], &(replicas.into_replicas(), tables)),
        Some(members) => {
            append(WHAT, vec![WITH_MEMBERS], &(replicas.into_replicas(), tables, members))
        }
    }
}

/// The inverse of [`encode_catalog`].
pub fn decode_catalog(bytes: &[u8]) -> Result<Catalog, DecodeError> {
    let version = *bytes.first().ok_or(DecodeError::EndsEarly)?;
    let known = if matches!(version, WITH_MEMBERS | WITH_HORIZON) { version } else { VERSION };
    let bytes = strip_version(WHAT, known, bytes)?;
    let ((replicas, tables), rest) = take::<TablesV1<'_>>(WHAT, bytes)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    at_most("tables", tables.len(), Catalog::TABLES_MAX)?;
    let mut catalog = Catalog::default();
    for table in &tables {
        catalog.define(decode_table(table, replicas)?);
    }
    match version {
        WITH_MEMBERS => {
            catalog.update_members(decode_members(decode_exact(WHAT, rest)?, replicas)?);
        }
        WITH_HORIZON => {
            let (members, (horizon, by)): (Option<MembersV1>, HorizonV1) =
                decode_exact(WHAT, rest)?;
            if let Some(members) = members {
                catalog.update_members(decode_members(members, replicas)?);
            }
            let (horizon, by) = (replicas.vector(&horizon)?, replicas.dot(by)?);
            require(WHAT, !horizon.is_empty())?;
            catalog.collect(AgreedHorizon { horizon, by });
        }
        _ if !rest.is_empty() => {
            return Err(DecodeError::Trailing { what: WHAT, bytes: rest.len() });
        }
        _ => {}
    }
    // A duplicate id would have overwritten another table.
    require(WHAT, catalog.len() == tables.len())?;
    Ok(catalog)
}
