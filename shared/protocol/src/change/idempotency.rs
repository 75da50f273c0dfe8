//! This module encodes the response to an idempotent request, for its change and for the state file.

use std::sync::Arc;

use tombolo_datatypes::{JsonText, RegisterState, Write};
use tombolo_replication::IdempotencyRecord;
use tombolo_replication::idempotency::{GivenAnswer, NamedRequest, RequestHash, RequestName, Told};
use tombolo_resolvers::Siblings;

use super::delta::decode_json;
use super::given_record;
use crate::definition::{decode_table, encode_table};
use crate::live::{decode_live, encode_written};
use crate::replica_table::{ReplicaTable, Replicas};
use crate::wire::{IdempotencyV1, ToldV1};
use crate::{DecodeError, EncodeError};

pub(crate) fn encode<'a>(
    record: &'a IdempotencyRecord,
    replicas: &mut ReplicaTable,
) -> Result<IdempotencyV1<'a>, EncodeError> {
    let IdempotencyRecord { request, answer } = record;
    Ok(IdempotencyV1 {
        name: request.name.0,
        request_hash: request.hash.0,
        existed: answer.existed,
        context: replicas.vector(&answer.context)?,
        told: match &answer.told {
            Told::Nothing => ToldV1::Nothing,
            Told::Shown(shown) => ToldV1::Shown(shown.as_str()),
            Told::Settled(given) => ToldV1::Settled(given_record::encode(given, replicas)?),
            Told::Table(table) => ToldV1::Table(encode_table(table, replicas)?),
            Told::Contested { conflicts, shown } => {
                ToldV1::Contested(*conflicts, shown.as_ref().map(JsonText::as_str))
            }
            Told::Clamped(nearest) => ToldV1::Clamped(*nearest),
            Told::Siblings(register) => {
                let values = Siblings::of(register).values().map(|(value, written)| {
                    let (dot, stamp) = encode_written(written, replicas)?;
                    Ok((dot, stamp, value.as_str()))
                });
                ToldV1::Siblings(values.collect::<Result<_, EncodeError>>()?)
            }
        },
    })
}

pub(crate) fn decode(
    wire: &IdempotencyV1<'_>,
    replicas: Replicas<'_>,
) -> Result<IdempotencyRecord, DecodeError> {
    let request =
        NamedRequest { name: RequestName(wire.name), hash: RequestHash(wire.request_hash) };
    let told = match &wire.told {
        ToldV1::Nothing => Told::Nothing,
        ToldV1::Shown(shown) => Told::Shown(decode_json(shown)?),
        ToldV1::Settled(given) => Told::Settled(Box::new(given_record::decode(given, replicas)?)),
        ToldV1::Table(table) => Told::Table(Arc::new(decode_table(table, replicas)?)),
        ToldV1::Contested(conflicts, shown) => {
            Told::Contested { conflicts: *conflicts, shown: shown.map(decode_json).transpose()? }
        }
        ToldV1::Clamped(nearest) => Told::Clamped(*nearest),
        ToldV1::Siblings(values) => {
            let write = |text| decode_json(text).map(|value| Write::from(Some(value)));
            let live = decode_live(values.clone(), replicas, write)?;
            Told::Siblings(Box::new(RegisterState { live, kept: None }))
        }
    };
    let context = replicas.vector(&wire.context)?;
    let answer = GivenAnswer { existed: wire.existed, context, told };
    Ok(IdempotencyRecord { request, answer })
}
