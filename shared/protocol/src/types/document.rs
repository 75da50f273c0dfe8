//! A document's delta lists the touched cells, and its row lists all cells. Both are in ascending order.

use serde::{Deserialize, Serialize};
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{
    CellDelta, Crdt, DocumentDelta, DocumentState, FieldKind, FieldWrite, JsonText, Live, Path,
    Step,
};

use super::{Format, RowOrigin};
use crate::envelope::{append, collect_exact, decode_exact, take};
use crate::live::{decode_live, encode_live};
use crate::page::{DecodedLeaf, LeafFormat, PAGE};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::wire::EntryV1;
use crate::{DecodeError, EncodeError};

const DELTA: &str = "document delta";
const ROW: &str = "document row";
const WRITE: &str = "write to a document";
const CELLS: &str = "cells of a document";

#[derive(Serialize, Deserialize)]
enum KindV1<'a> {
    Removal,
    Value(&'a str),
    Max(&'a str),
    Min(&'a str),
    Object,
    Counter,
    Set,
    Share {
        total: i128,
        by: i128,
    },
    /// The path holds the element.
    Element,
    Expiry,
}

/// A kind, and the deletions that the write has seen.
type WriteV1<'a> = (KindV1<'a>, Vec<WireDot>);

#[derive(Serialize, Deserialize)]
struct DocumentDeltaV1<'a> {
    /// Each cell's path, replaced dots and new write.
    #[serde(borrow)]
    touched: Vec<(&'a str, Vec<WireDot>, Option<WriteV1<'a>>)>,
    exists: bool,
}

#[derive(Serialize, Deserialize)]
struct DocumentRowV1<'a> {
    #[serde(borrow)]
    cells: Vec<(&'a str, Vec<EntryV1<WriteV1<'a>>>)>,
    live: Vec<EntryV1<()>>,
}

impl Format for DocumentState {
    const KIND: u8 = 5;
    const LEAF_FORMAT: Option<LeafFormat<FieldWrite>> =
        Some(LeafFormat { encode: encode_leaf, decode: decode_leaf });

    fn encode_delta(
        delta: &DocumentDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        let touched = delta.touched.iter().map(|(path, touch)| {
            let replaced = collect_exact(touch.replaced.iter().map(|dot| replicas.dot(*dot)))?;
            let write = touch.content.as_ref().map(|write| encode_write(path, write, replicas));
            Ok((path.text().as_str(), replaced, write.transpose()?))
        });
        let touched = collect_exact::<_, EncodeError>(touched)?;
        append(DELTA, Vec::new(), &DocumentDeltaV1 { touched, exists: delta.exists })
    }

    fn decode_delta(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
    ) -> Result<DocumentDelta, DecodeError> {
        let DocumentDeltaV1 { touched, exists } = decode_exact(DELTA, bytes)?;
        let touched = touched.into_iter().map(|(path, replaced, write)| {
            let path = decode_field(path)?;
            let content = write.map(|write| decode_write(&path, &write, replicas, RowOrigin::Peer));
            let touch =
                CellDelta { replaced: replicas.dots(&replaced)?, content: content.transpose()? };
            Ok((path, touch))
        });
        let touched = collect_exact::<_, DecodeError>(touched)?;
        ascending(CELLS, touched.iter().map(|(path, _)| path))?;
        Ok(DocumentDelta { touched: touched.into_iter().collect_few(), exists })
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let (live, cells) = self.cells();
        let cells =
            cells.into_iter().flat_map(tombolo_datatypes::CellMap::iter).map(|(path, cell)| {
                let cell = encode_live(cell, replicas, |write, replicas| {
                    encode_write(path, write, replicas)
                });
                Ok((path.text().as_str(), cell?))
            });
        let cells = cells.collect::<Result<_, EncodeError>>()?;
        let live = encode_live(live, replicas, |(), _| Ok(()))?;
        append(ROW, Vec::new(), &DocumentRowV1 { cells, live })
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        source: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let row: DocumentRowV1<'_> = decode_exact(ROW, bytes)?;
        let cells = row.cells.into_iter().map(|(path, cell)| {
            require(ROW, !cell.is_empty())?;
            let path = match source {
                RowOrigin::Store => Path::from_checked(path),
                RowOrigin::Peer => decode_field(path)?,
            };
            let cell =
                decode_live(cell, replicas, |write| decode_write(&path, &write, replicas, source))?;
            Ok((path, cell))
        });
        let cells = collect_exact::<_, DecodeError>(cells)?;
        require(CELLS, cells.iter().all(|(path, _)| path.is_field()))?;
        ascending(CELLS, cells.iter().map(|(path, _)| path))?;
        Ok(Self::from_parts(cells.into_iter().collect(), decode_live(row.live, replicas, Ok)?))
    }
}

/// Decodes the path of a document's cell, which must be canonical.
pub(super) fn decode_field(text: &str) -> Result<Path, DecodeError> {
    Path::parse_field(text).ok_or(DecodeError::Malformed { what: "path of a field" })
}

fn encode_write<'a>(
    path: &Path,
    FieldWrite { kind, seen }: &'a FieldWrite,
    replicas: &mut ReplicaTable,
) -> Result<WriteV1<'a>, EncodeError> {
    require(WRITE, kind.fits(path))?;
    ascending(WRITE, seen.iter())?;
    let kind = match kind {
        FieldKind::Removal => KindV1::Removal,
        FieldKind::Value(value) => KindV1::Value(value.as_str()),
        FieldKind::Max(value) => KindV1::Max(value.as_str()),
        FieldKind::Min(value) => KindV1::Min(value.as_str()),
        FieldKind::Object => KindV1::Object,
        FieldKind::Counter => KindV1::Counter,
        FieldKind::Set => KindV1::Set,
        FieldKind::Share { total, by } => KindV1::Share { total: *total, by: *by },
        FieldKind::Element(_) => KindV1::Element,
        FieldKind::Expiry => KindV1::Expiry,
    };
    Ok((kind, collect_exact(seen.iter().map(|dot| replicas.dot(*dot)))?))
}

fn decode_write(
    path: &Path,
    (kind, seen): &WriteV1<'_>,
    replicas: ReplicaLookup<'_>,
    source: RowOrigin,
) -> Result<FieldWrite, DecodeError> {
    let kind = match *kind {
        KindV1::Removal => FieldKind::Removal,
        KindV1::Expiry => FieldKind::Expiry,
        KindV1::Value(value) => FieldKind::Value(source.json(value)?),
        KindV1::Max(value) => FieldKind::Max(source.json(value)?),
        KindV1::Min(value) => FieldKind::Min(source.json(value)?),
        KindV1::Object => FieldKind::Object,
        KindV1::Counter => FieldKind::Counter,
        KindV1::Set => FieldKind::Set,
        KindV1::Share { total, by } => FieldKind::Share { total, by },
        KindV1::Element => match path.last_step() {
            Some(Step::Element(element)) => FieldKind::Element(JsonText::from_checked(element)),
            _ => return Err(DecodeError::Malformed { what: WRITE }),
        },
    };
    require(WRITE, kind.fits(path))?;
    let seen = replicas.dots(seen)?;
    ascending(WRITE, &seen)?;
    let seen = if seen.is_empty() { std::sync::Arc::default() } else { seen.into() };
    Ok(FieldWrite { kind, seen })
}

fn encode_leaf(
    out: Vec<u8>,
    path: &Path,
    cell: &Live<FieldWrite>,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let cell = encode_live(cell, replicas, |write, replicas| encode_write(path, write, replicas))?;
    append(PAGE, out, &(path.text().as_str(), cell))
}

fn decode_leaf<'a>(bytes: &'a [u8], replicas: ReplicaLookup<'_>) -> DecodedLeaf<'a, FieldWrite> {
    let ((path, cell), rest) = take(PAGE, bytes)?;
    let path = Path::from_checked(path);
    require(CELLS, path.is_field())?;
    let cell = decode_live(cell, replicas, |write| {
        decode_write(&path, &write, replicas, RowOrigin::Store)
    })?;
    Ok((path, cell, rest))
}
