//! The stored catalog holds a region's tables, members and collection horizon.
//!
//! The encoder uses the lowest version that fits: 1 while the members come from the settings, and 2 until the
//! first horizon.

use tombolo_causality::ReplicaId;
use tombolo_replication::{Catalog, Collected};

use crate::definition::{TableV1, decode_table, encode_table};
use crate::envelope::{append, take, versioned, whole};
use crate::members::{MembersV1, decode_members, encode_members};
use crate::replica_table::{ReplicaTable, Replicas, WireDot};
use crate::rules::{at_most, holds};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
/// The version that appends the members to the tables.
const WITH_MEMBERS: u8 = 2;
/// The version that appends optional members and the horizon.
const WITH_CUT: u8 = 3;
const WHAT: &str = "catalog";

/// The replicas, and the tables that refer to them.
type TablesV1<'a> = (Vec<ReplicaId>, Vec<TableV1<&'a [u8]>>);

/// A collection horizon and the change that set it.
type CutV1 = (Vec<WireDot>, WireDot);

/// Encodes a catalog. Equal catalogs have equal bytes.
pub fn encode_catalog(catalog: &Catalog) -> Result<Vec<u8>, EncodeError> {
    at_most("tables", catalog.len(), Catalog::TABLES_MAX)?;
    let mut replicas = ReplicaTable::default();
    let mut tables: Vec<TableV1<Vec<u8>>> = Vec::with_capacity(catalog.len());
    for table in catalog.iter() {
        tables.push(encode_table(table, &mut replicas)?);
    }
    holds(WHAT, tables.len() == catalog.len())?;
    let members = catalog.members().map(|members| encode_members(members, &mut replicas));
    let members = members.transpose()?;
    if let Some(Collected { cut, by }) = catalog.collected().map(|collected| &**collected) {
        holds(WHAT, !cut.is_empty())?;
        let cut: CutV1 = (replicas.vector(cut)?, replicas.dot(*by)?);
        return append(WHAT, vec![WITH_CUT], &(replicas.into_replicas(), tables, members, cut));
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
    let known = if matches!(version, WITH_MEMBERS | WITH_CUT) { version } else { VERSION };
    let bytes = versioned(WHAT, known, bytes)?;
    let ((replicas, tables), rest) = take::<TablesV1<'_>>(WHAT, bytes)?;
    let replicas = Replicas::new(&replicas)?;
    at_most("tables", tables.len(), Catalog::TABLES_MAX)?;
    let mut catalog = Catalog::default();
    for table in &tables {
        catalog.define(decode_table(table, replicas)?);
    }
    match version {
        WITH_MEMBERS => catalog.take_members(decode_members(whole(WHAT, rest)?, replicas)?),
        WITH_CUT => {
            let (members, (cut, by)): (Option<MembersV1>, CutV1) = whole(WHAT, rest)?;
            if let Some(members) = members {
                catalog.take_members(decode_members(members, replicas)?);
            }
            let (cut, by) = (replicas.vector(&cut)?, replicas.dot(by)?);
            holds(WHAT, !cut.is_empty())?;
            catalog.collect(Collected { cut, by });
        }
        _ if !rest.is_empty() => {
            return Err(DecodeError::Trailing { what: WHAT, bytes: rest.len() });
        }
        _ => {}
    }
    // A duplicate id would have overwritten another table.
    holds(WHAT, catalog.len() == tables.len())?;
    Ok(catalog)
}
