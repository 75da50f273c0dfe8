//! A text's delta holds at most one update, and its row lists its root's writes and its updates.
//!
//! Updates are opaque bytes here. The engine validates each before it reads it.

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{TextDelta, TextState, TextUpdate, TextWrite, UpdateKind};

use super::{Format, RowOrigin};
use crate::envelope::{append, decode_exact};
use crate::live::{decode_live, encode_live};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::wire::{EntryV1, raw};
use crate::{DecodeError, EncodeError};

const DELTA: &str = "text delta";
const ROW: &str = "text row";

#[derive(Serialize, Deserialize)]
enum DeltaV1<'a> {
    Edited(#[serde(serialize_with = "raw")] &'a [u8]),
    Created(#[serde(serialize_with = "raw")] &'a [u8], Vec<WireDot>),
    Compacted(#[serde(serialize_with = "raw")] &'a [u8], Vec<WireDot>),
    Deleted,
}

#[derive(Serialize, Deserialize)]
struct UpdateV1<'a>(KindV1, #[serde(serialize_with = "raw")] &'a [u8]);

#[derive(Serialize, Deserialize)]
enum KindV1 {
    Edit,
    Creation,
    Compaction(Vec<WireDot>),
}

impl Format for TextState {
    const KIND: u8 = 7;

    fn encode_delta(
        delta: &TextDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        let wire = match delta {
            TextDelta::Edited(update) => DeltaV1::Edited(update),
            TextDelta::Created(update, replaced) => {
                DeltaV1::Created(update, replicas.vector(replaced)?)
            }
            TextDelta::Compacted(update, merged) => {
                DeltaV1::Compacted(update, replicas.vector(merged)?)
            }
            TextDelta::Deleted => DeltaV1::Deleted,
        };
        append(DELTA, Vec::new(), &wire)
    }

    fn decode_delta(bytes: &[u8], replicas: ReplicaLookup<'_>) -> Result<TextDelta, DecodeError> {
        Ok(match decode_exact(DELTA, bytes)? {
            DeltaV1::Edited(update) => TextDelta::Edited(update.into()),
            DeltaV1::Created(update, replaced) => {
                TextDelta::Created(update.into(), replicas.vector(&replaced)?)
            }
            DeltaV1::Compacted(update, merged) => {
                TextDelta::Compacted(update.into(), replicas.vector(&merged)?)
            }
            DeltaV1::Deleted => TextDelta::Deleted,
        })
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let live = encode_live(&self.live, replicas, |write, _| Ok(*write == TextWrite::Edit))?;
        let updates = self.updates.to_cell();
        let updates = encode_live(&updates, replicas, |update, replicas| {
            let kind = match &update.kind {
                UpdateKind::Edit => KindV1::Edit,
                UpdateKind::Creation => KindV1::Creation,
                UpdateKind::Compaction(merged) => KindV1::Compaction(replicas.vector(merged)?),
            };
            Ok(UpdateV1(kind, &update.bytes))
        })?;
        append(ROW, Vec::new(), &(live, updates))
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        _: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let (live, updates): (Vec<EntryV1<bool>>, _) = decode_exact(ROW, bytes)?;
        let write = |is_edit| Ok(if is_edit { TextWrite::Edit } else { TextWrite::Deletion });
        let updates = decode_live(updates, replicas, |UpdateV1(kind, bytes)| {
            let kind = match kind {
                KindV1::Edit => UpdateKind::Edit,
                KindV1::Creation => UpdateKind::Creation,
                KindV1::Compaction(merged) => {
                    UpdateKind::Compaction(replicas.vector(&merged)?.into())
                }
            };
            Ok(TextUpdate { bytes: bytes.into(), kind })
        })?;
        let updates = updates.all().cloned().collect();
        Ok(Self { live: decode_live(live, replicas, write)?, updates })
    }
}
