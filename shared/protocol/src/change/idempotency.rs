//! This module encodes the response to an idempotent request, for its change and for the state file.

use std::sync::Arc;

use tombolo_datatypes::{JsonText, RegisterState, Write};
use tombolo_replication::IdempotencyRecord;
use tombolo_replication::idempotency::{
    BatchPlace, IdempotencyKeyHash, IdempotentRequest, RecordedBody, RecordedReplies,
    RecordedResponse, RequestHash,
};
use tombolo_replication::request::{ErrorCode, Failure};
use tombolo_resolvers::Siblings;

use super::recorded_conflict;
use crate::definition::{decode_table, encode_table};
use crate::limits::ITEMS_MAX;
use crate::live::{decode_live, encode_write_id};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::rules::{at_most, require};
use crate::types::decode_json;
use crate::wire::{IdempotencyV1, NoItems, RecordedBodyV1, RecordedItemV1};
use crate::{DecodeError, EncodeError};

const ITEMS: &str = "items of a recorded response";

/// No request is long enough for more commands than this. The bound keeps a damaged count from taking all memory.
const REPLIES_MAX: usize = 1 << 20;

pub(crate) fn encode<'a>(
    record: &'a IdempotencyRecord,
    replicas: &mut ReplicaTable,
) -> Result<IdempotencyV1<'a>, EncodeError> {
    let IdempotencyRecord { request, response, life_s, place } = record;
    require("recorded deadline", response.expires_at_ms.is_none())?;
    let context = replicas.vector(&response.context)?;
    let body = match (encode_body(&response.body, replicas, encode_items)?, *life_s, place) {
        (body, None, None) => body,
        (RecordedBodyV1::Items(items), life_s, Some(BatchPlace { batch, start })) => {
            RecordedBodyV1::SubBatch(batch.0, *start, life_s, items)
        }
        (RecordedBodyV1::Items(items), Some(life_s), None) => {
            RecordedBodyV1::ShortLived(life_s, items)
        }
        _ => return Err(EncodeError::Unencodable { what: "life or place of a record" }),
    };
    Ok(IdempotencyV1 {
        name: request.key.0,
        request_hash: request.hash.0,
        existed: response.existed,
        context,
        body,
    })
}

fn encode_items<'a>(
    items: &'a [RecordedResponse],
    replicas: &mut ReplicaTable,
) -> Result<Vec<RecordedItemV1<'a>>, EncodeError> {
    at_most(ITEMS, items.len(), ITEMS_MAX)?;
    let nested = |_, _: &mut _| Err(EncodeError::Unencodable { what: ITEMS });
    let encode = |item: &'a RecordedResponse| {
        let context = replicas.vector(&item.context)?;
        Ok((item.existed, context, item.expires_at_ms, encode_body(&item.body, replicas, nested)?))
    };
    items.iter().map(encode).collect()
}

fn encode_body<'a, Items>(
    body: &'a RecordedBody,
    replicas: &mut ReplicaTable,
    items: impl FnOnce(&'a [RecordedResponse], &mut ReplicaTable) -> Result<Items, EncodeError>,
) -> Result<RecordedBodyV1<'a, Items>, EncodeError> {
    Ok(match body {
        RecordedBody::Empty => RecordedBodyV1::Nothing,
        RecordedBody::Value(visible) => RecordedBodyV1::Value(visible.as_str()),
        RecordedBody::Settled(conflict) => RecordedBodyV1::Settled(recorded_conflict::encode(
            &conflict.item,
            &conflict.record,
            replicas,
        )?),
        RecordedBody::Table(table) => RecordedBodyV1::Table(encode_table(table, replicas)?),
        RecordedBody::Contested { conflicts, visible } => {
            RecordedBodyV1::Contested(*conflicts, visible.as_ref().map(JsonText::as_str))
        }
        RecordedBody::Clamped(nearest) => RecordedBodyV1::Clamped(*nearest),
        RecordedBody::Siblings(register) => {
            let values = Siblings::new(register).values().map(|(value, written)| {
                let (dot, stamp) = encode_write_id(written, replicas)?;
                Ok((dot, stamp, value.as_str()))
            });
            RecordedBodyV1::Siblings(values.collect::<Result<_, EncodeError>>()?)
        }
        RecordedBody::Omitted { conflicts } => RecordedBodyV1::Omitted(*conflicts),
        RecordedBody::SettledOmitted(conflict) => RecordedBodyV1::SettledOmitted(
            recorded_conflict::encode(&conflict.item, &conflict.record, replicas)?,
        ),
        RecordedBody::Refused(failure) => {
            RecordedBodyV1::Refused(failure.code.name(), &failure.detail)
        }
        RecordedBody::Replies(RecordedReplies { count, encoded }) => {
            RecordedBodyV1::Replies(*count, encoded.as_deref().unwrap_or_default())
        }
        RecordedBody::Items(responses) => RecordedBodyV1::Items(items(responses, replicas)?),
    })
}

pub(crate) fn decode(
    wire: &IdempotencyV1<'_>,
    replicas: ReplicaLookup<'_>,
) -> Result<IdempotencyRecord, DecodeError> {
    let request = IdempotentRequest {
        key: IdempotencyKeyHash(wire.name),
        hash: RequestHash(wire.request_hash),
    };
    let body = decode_body(&wire.body, replicas, |items| decode_items(items, replicas))?;
    let context = replicas.vector(&wire.context)?;
    let response = RecordedResponse { existed: wire.existed, context, expires_at_ms: None, body };
    let mut record = IdempotencyRecord { request, response, life_s: None, place: None };
    match wire.body {
        RecordedBodyV1::ShortLived(life_s, _) => record.life_s = Some(life_s),
        RecordedBodyV1::SubBatch(batch, start, life_s, _) => {
            record.life_s = life_s;
            record.place = Some(BatchPlace { batch: IdempotencyKeyHash(batch), start });
        }
        _ => {}
    }
    Ok(record)
}

fn decode_items(
    items: &[RecordedItemV1<'_>],
    replicas: ReplicaLookup<'_>,
) -> Result<Vec<RecordedResponse>, DecodeError> {
    at_most(ITEMS, items.len(), ITEMS_MAX)?;
    let decode = |(existed, context, expires_at_ms, body): &RecordedItemV1<'_>| {
        let body = decode_body(body, replicas, |nested: &NoItems| match *nested {})?;
        let context = replicas.vector(context)?;
        Ok(RecordedResponse { existed: *existed, context, expires_at_ms: *expires_at_ms, body })
    };
    items.iter().map(decode).collect()
}

fn decode_body<Items>(
    wire: &RecordedBodyV1<'_, Items>,
    replicas: ReplicaLookup<'_>,
    items: impl FnOnce(&Items) -> Result<Vec<RecordedResponse>, DecodeError>,
) -> Result<RecordedBody, DecodeError> {
    Ok(match wire {
        RecordedBodyV1::Nothing => RecordedBody::Empty,
        RecordedBodyV1::Value(visible) => RecordedBody::Value(decode_json(visible)?),
        RecordedBodyV1::Settled(conflict) => {
            RecordedBody::Settled(Box::new(recorded_conflict::decode(conflict, replicas)?))
        }
        RecordedBodyV1::Table(table) => {
            RecordedBody::Table(Arc::new(decode_table(table, replicas)?))
        }
        RecordedBodyV1::Contested(conflicts, visible) => RecordedBody::Contested {
            conflicts: *conflicts,
            visible: visible.map(decode_json).transpose()?,
        },
        RecordedBodyV1::Clamped(nearest) => RecordedBody::Clamped(*nearest),
        RecordedBodyV1::Siblings(values) => {
            let write = |text| decode_json(text).map(|value| Write::from(Some(value)));
            let live = decode_live(values.clone(), replicas, write)?;
            RecordedBody::Siblings(Box::new(RegisterState { live, kept: None }))
        }
        RecordedBodyV1::Omitted(conflicts) => RecordedBody::Omitted { conflicts: *conflicts },
        RecordedBodyV1::SettledOmitted(conflict) => {
            RecordedBody::SettledOmitted(Box::new(recorded_conflict::decode(conflict, replicas)?))
        }
        RecordedBodyV1::Refused(code, detail) => RecordedBody::Refused(Box::new(Failure::new(
            ErrorCode::named(code),
            (*detail).to_owned(),
        ))),
        RecordedBodyV1::Replies(count, encoded) => {
            at_most("recorded replies", *count, REPLIES_MAX)?;
            let encoded = (!encoded.is_empty()).then(|| Arc::from(*encoded));
            RecordedBody::Replies(RecordedReplies { count: *count, encoded })
        }
        RecordedBodyV1::Items(responses)
        | RecordedBodyV1::ShortLived(_, responses)
        | RecordedBodyV1::SubBatch(.., responses) => RecordedBody::Items(items(responses)?),
    })
}
