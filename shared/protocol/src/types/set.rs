//! A set's delta lists the touched elements, and its row lists all elements. Both are in ascending order.

use serde::{Deserialize, Serialize};
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{ElementDelta, Live, Path, Presence, SetDelta, SetState};

use super::{Format, RowOrigin, decode_element};
use crate::envelope::{append, decode_exact, take};
use crate::live::{decode_live, encode_live};
use crate::page::{DecodedLeaf, LeafFormat, PAGE};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::wire::EntryV1;
use crate::{DecodeError, EncodeError};

const DELTA: &str = "set delta";
const ROW: &str = "set row";

#[derive(Serialize, Deserialize)]
struct ElementDeltaV1<'a> {
    element: &'a str,
    replaced: Vec<WireDot>,
    presence: u8,
}

#[derive(Serialize, Deserialize)]
struct SetDeltaV1<'a> {
    #[serde(borrow)]
    touched: Vec<ElementDeltaV1<'a>>,
    exists: bool,
}

#[derive(Serialize, Deserialize)]
struct SetRowV1<'a> {
    #[serde(borrow)]
    elements: Vec<(&'a str, Vec<EntryV1<bool>>)>,
    live: Vec<EntryV1<()>>,
}

impl Format for SetState {
    const KIND: u8 = 3;
    const LEAF_FORMAT: Option<LeafFormat<Presence>> =
        Some(LeafFormat { encode: encode_leaf, decode: decode_leaf });

    fn encode_delta(delta: &SetDelta, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let touched = delta.touched.iter().map(|(element, touch)| {
            let presence = match touch.content {
                None => 0,
                Some(Presence::Removed) => 1,
                Some(Presence::Added) => 2,
            };
            let replaced = touch.replaced.iter().map(|dot| replicas.dot(*dot));
            let replaced = replaced.collect::<Result<_, _>>()?;
            Ok(ElementDeltaV1 { element: element.text().as_str(), replaced, presence })
        });
        let touched = touched.collect::<Result<_, EncodeError>>()?;
        append(DELTA, Vec::new(), &SetDeltaV1 { touched, exists: delta.exists })
    }

    fn decode_delta(bytes: &[u8], replicas: ReplicaLookup<'_>) -> Result<SetDelta, DecodeError> {
        let SetDeltaV1 { touched, exists } = decode_exact(DELTA, bytes)?;
        let touched = touched.into_iter().map(|touch| {
            let content = match touch.presence {
                0 => None,
                1 => Some(Presence::Removed),
                2 => Some(Presence::Added),
                _ => return Err(DecodeError::Malformed { what: DELTA }),
            };
            let replaced = replicas.dots(&touch.replaced)?;
            Ok((decode_element(touch.element)?, ElementDelta { replaced, content }))
        });
        let touched: Vec<_> = touched.collect::<Result<_, DecodeError>>()?;
        ascending("elements of a set", touched.iter().map(|(element, _)| element))?;
        Ok(SetDelta { touched: touched.into_iter().collect_few(), exists })
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let elements = self.elements.iter().map(|(element, live)| {
            let live = encode_live(live, replicas, |presence, _| Ok(*presence == Presence::Added))?;
            Ok((element.text().as_str(), live))
        });
        let elements = elements.collect::<Result<_, EncodeError>>()?;
        let live = encode_live(&self.live, replicas, |(), _| Ok(()))?;
        append(ROW, Vec::new(), &SetRowV1 { elements, live })
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        source: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let row: SetRowV1<'_> = decode_exact(ROW, bytes)?;
        let elements = row.elements.into_iter().map(|(element, live)| {
            require(ROW, !live.is_empty())?;
            let presence = |added| Ok(if added { Presence::Added } else { Presence::Removed });
            Ok((source.element(element)?, decode_live(live, replicas, presence)?))
        });
        let elements: Vec<_> = elements.collect::<Result<_, DecodeError>>()?;
        ascending("elements of a set", elements.iter().map(|(element, _)| element))?;
        let live = decode_live(row.live, replicas, Ok)?;
        Ok(Self { elements: Box::new(elements.into_iter().collect()), live })
    }
}

fn encode_leaf(
    out: Vec<u8>,
    path: &Path,
    cell: &Live<Presence>,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let cell = encode_live(cell, replicas, |presence, _| Ok(*presence == Presence::Added))?;
    append(PAGE, out, &(path.text().as_str(), cell))
}

fn decode_leaf<'a>(bytes: &'a [u8], replicas: ReplicaLookup<'_>) -> DecodedLeaf<'a, Presence> {
    let ((element, cell), rest) = take(PAGE, bytes)?;
    let presence = |added| Ok(if added { Presence::Added } else { Presence::Removed });
    Ok((Path::from_checked(element), decode_live(cell, replicas, presence)?, rest))
}
