//! This module encodes the requests and responses of a state transfer.
//!
//! Positions, catalogs, exceptions, rows and records keep their storage formats and are validated on arrival.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{HybridTimestamp, RegionId};
use tombolo_replication::Catalog;
use tombolo_replication::idempotency::{IdempotencyKeyHash, LedgerRecord};
use tombolo_replication::state_transfer::{
    CausalBound, PartContent, PartSelector, Pull, PullAll, Pulled, RecordPosition, StateHead,
    TransferPhase, TransferProgress,
};

use super::reconcile::{check_keys, check_span, decode_key, decode_span, decode_table, span_wire};
use crate::envelope::{append, decode_exact, take};
use crate::limits::LISTED_MAX;
use crate::row::decode_peer_row;
use crate::rules::{at_most, require};
use crate::vector::{append_horizon, decode_horizon};
use crate::wire::{PartContentV1, PartSelectorV1, PulledV1};
use crate::{
    DecodeError, EncodeError, RegionPosition, decode_catalog, decode_exceptions,
    decode_ledger_record, decode_position, encode_catalog, encode_exceptions, encode_ledger_record,
    encode_position, encode_short_row,
};

const PULL: &str = "pull";
const PULLED: &str = "state transfer response";
const PROGRESS: &str = "state transfer progress";

/// A stream has a selector for each table, and one for the idempotency records.
const SELECTORS: usize = Catalog::TABLES_MAX + 1;

#[derive(Serialize, Deserialize)]
struct ProgressV1 {
    donor: RegionId,
    is_replaying: bool,
    done: u64,
    total: Option<u64>,
    left_ms: Option<u64>,
}

fn encode_selector(part: &PartSelector) -> Result<PartSelectorV1<'_>, EncodeError> {
    Ok(match part {
        PartSelector::StateHead => PartSelectorV1::Head,
        PartSelector::Items(span) => {
            check_span(span)?;
            PartSelectorV1::Items(span_wire(span))
        }
        PartSelector::Requests { after } => {
            PartSelectorV1::Requests(after.map(|after| (after.stamp.to_bits(), after.key.0)))
        }
    })
}

fn decode_selector(part: &PartSelectorV1<'_>) -> Result<PartSelector, DecodeError> {
    Ok(match part {
        PartSelectorV1::Head => PartSelector::StateHead,
        PartSelectorV1::Items(span) => PartSelector::Items(decode_span(span)?),
        PartSelectorV1::Requests(after) => {
            let position = |(stamp, name)| RecordPosition {
                stamp: HybridTimestamp::from_bits(stamp),
                key: IdempotencyKeyHash(name),
            };
            PartSelector::Requests { after: after.map(position) }
        }
    })
}

pub(super) fn encode_pull(out: Vec<u8>, pull: &Pull) -> Result<Vec<u8>, EncodeError> {
    append(PULL, out, &(pull.request, encode_selector(&pull.part)?))
}

pub(super) fn decode_pull(body: &[u8]) -> Result<Pull, DecodeError> {
    let (request, part): (u64, PartSelectorV1<'_>) = decode_exact(PULL, body)?;
    Ok(Pull { request, part: decode_selector(&part)? })
}

pub(super) fn encode_pull_all(out: Vec<u8>, pulls: &PullAll) -> Result<Vec<u8>, EncodeError> {
    at_most(PULL, pulls.parts.len(), SELECTORS)?;
    let parts: Vec<_> = pulls.parts.iter().map(encode_selector).collect::<Result<_, _>>()?;
    append(PULL, out, &(pulls.request, parts))
}

pub(super) fn decode_pull_all(body: &[u8]) -> Result<PullAll, DecodeError> {
    let ((request, count), mut rest) = take::<(u64, usize)>(PULL, body)?;
    at_most(PULL, count, SELECTORS)?;
    let mut parts = Vec::new();
    for _ in 0..count {
        let (part, after) = take(PULL, rest)?;
        parts.push(decode_selector(&part)?);
        rest = after;
    }
    decode_exact::<()>(PULL, rest)?;
    Ok(PullAll { request, parts })
}

pub(super) fn encode_progress(
    out: Vec<u8>,
    progress: Option<TransferProgress>,
) -> Result<Vec<u8>, EncodeError> {
    let wire = progress.map(|TransferProgress { donor, phase, done, total, left_ms }| ProgressV1 {
        donor,
        is_replaying: phase == TransferPhase::Replaying,
        done,
        total,
        left_ms,
    });
    append(PROGRESS, out, &wire)
}

pub(super) fn decode_progress(body: &[u8]) -> Result<Option<TransferProgress>, DecodeError> {
    let wire: Option<ProgressV1> = decode_exact(PROGRESS, body)?;
    Ok(wire.map(|ProgressV1 { donor, is_replaying, done, total, left_ms }| {
        let phase = if is_replaying { TransferPhase::Replaying } else { TransferPhase::Copying };
        TransferProgress { donor, phase, done, total, left_ms }
    }))
}

pub(super) fn encode_pulled(out: Vec<u8>, pulled: &Pulled) -> Result<Vec<u8>, EncodeError> {
    let Pulled { request, until: CausalBound { streams, stamp_floor }, is_last, .. } = pulled;
    let until = RegionPosition { streams: streams.clone(), stamp_floor: *stamp_floor };
    let until = encode_position(&until)?;
    let request = *request;
    let until = &*until;
    let is_last = *is_last;
    let wire = |content| PulledV1 { request, until, is_last, content };
    match &pulled.content {
        PartContent::StateHead(head) => {
            let StateHead { streams, stamp_floor, catalog, exceptions } = head;
            let streams = streams.clone();
            let stamp_floor = *stamp_floor;
            let position = encode_position(&RegionPosition { streams, stamp_floor })?;
            let catalog = encode_catalog(catalog)?;
            let exceptions = encode_exceptions(exceptions)?;
            append(PULLED, out, &wire(PartContentV1::Head(&position, &catalog, &exceptions)))
        }
        PartContent::Items { table, horizon, items } => {
            check_keys(PULLED, items.iter().map(|(key, _)| key))?;
            require(PULLED, table.0.seq > 0)?;
            let rows = items.iter().map(|(_, state)| encode_short_row(state));
            let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
            let items = items.iter().zip(&rows).map(|((key, _), row)| (key.as_str(), &**row));
            let out = append(PULLED, out, &wire(PartContentV1::Items(table.0, items.collect())))?;
            append_horizon(PULLED, out, horizon)
        }
        PartContent::NoSuchTable => append(PULLED, out, &wire(PartContentV1::NoSuchTable)),
        PartContent::Requests(records) => {
            at_most(PULLED, records.len(), LISTED_MAX)?;
            let records: Vec<_> =
                records.iter().map(encode_ledger_record).collect::<Result<_, _>>()?;
            let records = records.iter().map(|record| &**record).collect();
            append(PULLED, out, &wire(PartContentV1::Requests(records)))
        }
    }
}

pub(super) fn decode_pulled(body: &[u8], has_horizon: bool) -> Result<Pulled, DecodeError> {
    let (PulledV1 { request, until, is_last, content }, rest) = take(PULLED, body)?;
    let horizon = decode_horizon(PULLED, rest, has_horizon)?;
    require(PULLED, !has_horizon || matches!(content, PartContentV1::Items(..)))?;
    let content = match content {
        PartContentV1::Head(position, catalog, exceptions) => {
            let RegionPosition { streams, stamp_floor } = decode_position(position)?;
            let catalog = Arc::new(decode_catalog(catalog)?);
            let exceptions = Arc::new(decode_exceptions(exceptions)?);
            PartContent::StateHead(StateHead { streams, stamp_floor, catalog, exceptions })
        }
        PartContentV1::Items(table, items) => {
            let item = |(key, row)| Ok((decode_key(key)?, Arc::new(decode_peer_row(row)?)));
            let items: Vec<_> = items.into_iter().map(item).collect::<Result<_, DecodeError>>()?;
            check_keys(PULLED, items.iter().map(|(key, _)| key))?;
            PartContent::Items { table: decode_table(table)?, horizon, items }
        }
        PartContentV1::NoSuchTable => PartContent::NoSuchTable,
        PartContentV1::Requests(records) => {
            at_most(PULLED, records.len(), LISTED_MAX)?;
            let records = records.into_iter().map(decode_ledger_record);
            PartContent::Requests(records.collect::<Result<Vec<LedgerRecord>, _>>()?)
        }
    };
    let RegionPosition { streams, stamp_floor } = decode_position(until)?;
    Ok(Pulled { request, until: CausalBound { streams, stamp_floor }, content, is_last })
}
