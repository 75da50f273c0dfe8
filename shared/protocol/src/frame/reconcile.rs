//! This module encodes the frames with which two regions compare and repair their data.
//!
//! Rows use their storage format. Decoding validates a peer's JSON like a client's.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_replication::reconciler::{
    Compare, Compared, Comparison, ItemCopy, ItemDigest, Offer, Offered, Span,
};
use tombolo_replication::{Digest, Key, TableId};

use crate::envelope::{append, decode_exact, take};
use crate::limits::{HOLDERS_MAX, LISTED_MAX};
use crate::row::decode_peer_row;
use crate::rules::{FormatViolation, ascending, at_most, require};
use crate::vector::{append_horizon, decode_horizon, decode_vector, encode_vector};
use crate::wire::{CompareV1, ComparedV1, ComparisonV1, ItemCopyV1, OfferV1, OfferedV1, SpanV1};
use crate::{DecodeError, EncodeError, encode_short_row};

const COMPARE: &str = "comparison";
const COMPARED: &str = "comparison response";
const OFFER: &str = "offer";
const OFFERED: &str = "repair response";

pub(super) fn encode_compare(out: Vec<u8>, compare: &Compare) -> Result<Vec<u8>, EncodeError> {
    check_span(&compare.span)?;
    let wire = CompareV1 {
        request: compare.request,
        vector: encode_vector(&compare.vector)?,
        span: span_wire(&compare.span),
        digest: compare.digest.0,
    };
    append(COMPARE, out, &wire)
}

pub(super) fn decode_compare(body: &[u8]) -> Result<Compare, DecodeError> {
    let wire: CompareV1<'_> = decode_exact(COMPARE, body)?;
    let span = decode_span(&wire.span)?;
    let vector = decode_vector(wire.vector)?;
    Ok(Compare { request: wire.request, vector, span, digest: Digest(wire.digest) })
}

pub(super) fn encode_compared(out: Vec<u8>, compared: &Compared) -> Result<Vec<u8>, EncodeError> {
    let answer = match &compared.answer {
        Comparison::Same => ComparisonV1::Same,
        Comparison::NoSuchTable => ComparisonV1::NoSuchTable,
        Comparison::Differs { items, up_to } => {
            check_keys(COMPARED, items.iter().map(|(key, _)| key))?;
            let items = items.iter().map(|(key, digest)| (key.as_str(), digest.0));
            ComparisonV1::Differs(items.collect(), up_to.as_ref().map(Key::as_str))
        }
    };
    let vector = encode_vector(&compared.vector)?;
    append(COMPARED, out, &ComparedV1 { request: compared.request, vector, answer })
}

pub(super) fn decode_compared(body: &[u8]) -> Result<Compared, DecodeError> {
    let wire: ComparedV1<'_> = decode_exact(COMPARED, body)?;
    let answer = match wire.answer {
        ComparisonV1::Same => Comparison::Same,
        ComparisonV1::NoSuchTable => Comparison::NoSuchTable,
        ComparisonV1::Differs(items, up_to) => {
            let listed = |(key, digest)| Ok((decode_key(key)?, Digest(digest)));
            let items: Vec<ItemDigest> =
                items.into_iter().map(listed).collect::<Result<_, DecodeError>>()?;
            check_keys(COMPARED, items.iter().map(|(key, _)| key))?;
            Comparison::Differs { items, up_to: up_to.map(decode_key).transpose()? }
        }
    };
    Ok(Compared { request: wire.request, vector: decode_vector(wire.vector)?, answer })
}

pub(super) fn encode_offer(out: Vec<u8>, offer: &Offer) -> Result<Vec<u8>, EncodeError> {
    at_most("regions in a repair offer", offer.authority.len(), HOLDERS_MAX)?;
    check_keys(OFFER, offer.items.iter().map(|(key, _)| key))?;
    require(OFFER, offer.table.0.seq > 0)?;
    let rows = encode_rows(offer.items.iter().map(|(_, copy)| copy))?;
    let items = offer.items.iter().zip(&rows);
    let wire = OfferV1 {
        request: offer.request,
        vector: encode_vector(&offer.vector)?,
        table: offer.table.0,
        authority: offer.authority.clone(),
        items: items.map(|((key, copy), row)| (key.as_str(), copy_wire(copy, row))).collect(),
    };
    append_horizon(OFFER, append(OFFER, out, &wire)?, &offer.horizon)
}

pub(super) fn decode_offer(body: &[u8], has_horizon: bool) -> Result<Offer, DecodeError> {
    let (wire, rest) = take::<OfferV1<'_>>(OFFER, body)?;
    at_most("regions in a repair offer", wire.authority.len(), HOLDERS_MAX)?;
    let items =
        wire.items.into_iter().map(|(key, copy)| Ok((decode_key(key)?, decode_copy(&copy)?)));
    let items: Vec<_> = items.collect::<Result<_, DecodeError>>()?;
    check_keys(OFFER, items.iter().map(|(key, _)| key))?;
    Ok(Offer {
        request: wire.request,
        vector: decode_vector(wire.vector)?,
        horizon: decode_horizon(OFFER, rest, has_horizon)?,
        table: decode_table(wire.table)?,
        authority: wire.authority,
        items,
    })
}

pub(super) fn encode_offered(out: Vec<u8>, offered: &Offered) -> Result<Vec<u8>, EncodeError> {
    at_most(OFFERED, offered.items.len(), LISTED_MAX)?;
    let rows = encode_rows(offered.items.iter())?;
    let items = offered.items.iter().zip(&rows).map(|(copy, row)| copy_wire(copy, row)).collect();
    let vector = encode_vector(&offered.vector)?;
    let out = append(OFFERED, out, &OfferedV1 { request: offered.request, vector, items })?;
    append_horizon(OFFERED, out, &offered.horizon)
}

pub(super) fn decode_offered(body: &[u8], has_horizon: bool) -> Result<Offered, DecodeError> {
    let (wire, rest) = take::<OfferedV1<'_>>(OFFERED, body)?;
    at_most(OFFERED, wire.items.len(), LISTED_MAX)?;
    let items = wire.items.iter().map(decode_copy).collect::<Result<_, _>>()?;
    let vector = decode_vector(wire.vector)?;
    let horizon = decode_horizon(OFFERED, rest, has_horizon)?;
    Ok(Offered { request: wire.request, vector, horizon, items })
}

pub(super) fn span_wire(span: &Span) -> SpanV1<'_> {
    SpanV1 {
        table: span.table.0,
        after: span.after.as_ref().map(Key::as_str),
        to: span.to.as_ref().map(Key::as_str),
    }
}

pub(super) fn decode_span(wire: &SpanV1<'_>) -> Result<Span, DecodeError> {
    let span = Span {
        table: decode_table(wire.table)?,
        after: wire.after.map(decode_key).transpose()?,
        to: wire.to.map(decode_key).transpose()?,
    };
    check_span(&span)?;
    Ok(span)
}

/// Encodes one row per item, in order. An item without a state gets empty bytes.
fn encode_rows<'a>(copy: impl Iterator<Item = &'a ItemCopy>) -> Result<Vec<Vec<u8>>, EncodeError> {
    copy.map(|copy| copy.state().map_or(Ok(Vec::new()), |state| encode_short_row(state))).collect()
}

fn copy_wire<'a>(copy: &ItemCopy, row: &'a [u8]) -> ItemCopyV1<'a> {
    match copy {
        ItemCopy::Absent => ItemCopyV1::Nothing,
        ItemCopy::State(_) => ItemCopyV1::State(row),
        ItemCopy::TooLarge => ItemCopyV1::TooLarge,
    }
}

fn decode_copy(wire: &ItemCopyV1<'_>) -> Result<ItemCopy, DecodeError> {
    Ok(match *wire {
        ItemCopyV1::Nothing => ItemCopy::Absent,
        ItemCopyV1::State(row) => ItemCopy::State(Arc::new(decode_peer_row(row)?)),
        ItemCopyV1::TooLarge => ItemCopy::TooLarge,
    })
}

pub(super) fn decode_key(text: &str) -> Result<Key, DecodeError> {
    Key::stored(text).map_err(|_| DecodeError::Malformed { what: "key" })
}

pub(super) fn decode_table(dot: Dot) -> Result<TableId, DecodeError> {
    require("table", dot.seq > 0)?;
    Ok(TableId(dot))
}

pub(super) fn check_span(span: &Span) -> Result<(), FormatViolation> {
    require(COMPARE, span.table.0.seq > 0)?;
    let (after, to) = (span.after.as_ref(), span.to.as_ref());
    require(COMPARE, after.zip(to).is_none_or(|(after, to)| after < to))
}

pub(super) fn check_keys<'a>(
    what: &'static str,
    keys: impl ExactSizeIterator<Item = &'a Key>,
) -> Result<(), FormatViolation> {
    at_most(what, keys.len(), LISTED_MAX)?;
    ascending(what, keys)
}
