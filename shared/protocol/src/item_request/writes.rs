//! This module encodes the writes of a forwarded request: their operations, conditions and options.

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, TaggedVector};
use tombolo_datatypes::{Element, Operation, SettleAction, Settlement, TextEdit, TextOperation};
use tombolo_replication::SpanContext;
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, RequestHash, RequestIdentity,
};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Guarantees, ItemWrite, Returns, Ttl, WriteOptions};

use super::{decode_key, decode_returns};
use crate::envelope::collect_exact;
use crate::limits::ITEMS_MAX;
use crate::rules::at_most;
use crate::types::{decode_element, decode_json, decode_path};
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::wire::raw;
use crate::{DecodeError, EncodeError, WireTags};

const WRITES: &str = "writes of a request";

/// Table, key, operation, condition and lifetime.
type WriteV1<'a> = (&'a str, &'a str, OperationV1<'a>, Option<ConditionV1>, LifetimeV1);

/// The hashes of key and request, and the key of earlier releases.
type IdentityV1 = ([u8; 16], [u8; 16], Option<[u8; 16]>);

#[derive(Serialize, Deserialize)]
pub(super) struct WritesV1<'a> {
    #[serde(borrow)]
    writes: Vec<WriteV1<'a>>,
    identity: Option<IdentityV1>,
    returns_value: bool,
    span: Option<([u8; 16], [u8; 8])>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum ConditionV1 {
    Absent,
    Present,
    Versions(Vec<VectorV1>),
    TaggedVersions(Vec<(VectorV1, WireTags)>),
}

#[derive(Serialize, Deserialize)]
enum LifetimeV1 {
    Unnamed,
    /// The time to live in ms, if the item expires.
    Named(Option<u64>),
    At(u64),
}

#[derive(Serialize, Deserialize)]
enum OperationV1<'a> {
    Put(&'a str),
    Delete,
    Settle(Option<&'a str>, Dot, ActionV1),
    Increment(i64),
    Elements(Vec<&'a str>, Vec<&'a str>),
    Switch(bool),
    Patch(&'a str),
    Check,
    Text(#[serde(borrow)] TextV1<'a>),
}

#[derive(Serialize, Deserialize)]
enum TextV1<'a> {
    Patch(Option<(u32, u32)>, #[serde(borrow)] Option<(u32, &'a str)>),
    Create(#[serde(serialize_with = "raw")] &'a [u8]),
    Append(#[serde(serialize_with = "raw")] &'a [u8]),
}

#[derive(Serialize, Deserialize)]
enum ActionV1 {
    Restore,
    Dismiss,
    Undo,
}

pub(super) fn encode_writes<'a>(
    writes: &'a [ItemWrite],
    options: &WriteOptions,
) -> Result<WritesV1<'a>, EncodeError> {
    at_most(WRITES, writes.len(), ITEMS_MAX)?;
    let writes = writes.iter().map(|ItemWrite { table, key, operation, condition, ttl }| {
        let ttl = match *ttl {
            Ttl::Unnamed => LifetimeV1::Unnamed,
            Ttl::Never => LifetimeV1::Named(None),
            Ttl::After(ms) => LifetimeV1::Named(Some(ms)),
            Ttl::At(at_ms) => LifetimeV1::At(at_ms),
        };
        let condition = encode_condition(condition.as_ref())?;
        Ok::<_, EncodeError>((
            table.as_str(),
            key.as_str(),
            encode_operation(operation)?,
            condition,
            ttl,
        ))
    });
    let identity = |RequestIdentity { request, legacy_key, .. }| {
        (request.key.0, request.hash.0, legacy_key.map(|key| key.0))
    };
    Ok(WritesV1 {
        writes: collect_exact(writes)?,
        identity: options.identity.map(identity),
        returns_value: options.returns == Returns::Value,
        span: options.span.map(|span| (span.trace, span.span)),
    })
}

pub(super) fn decode_writes(
    WritesV1 { writes, identity, returns_value, span }: WritesV1<'_>,
    guarantees: Guarantees,
) -> Result<(Vec<ItemWrite>, WriteOptions), DecodeError> {
    at_most(WRITES, writes.len(), ITEMS_MAX)?;
    let writes = writes.into_iter().map(|(table, key, operation, condition, ttl)| {
        let key = decode_key(key)?;
        let condition = decode_condition(condition)?;
        let operation = decode_operation(operation)?;
        let ttl = match ttl {
            LifetimeV1::Unnamed => Ttl::Unnamed,
            LifetimeV1::Named(ms) => ms.map_or(Ttl::Never, Ttl::After),
            LifetimeV1::At(at_ms) => Ttl::At(at_ms),
        };
        Ok::<_, DecodeError>(ItemWrite { table: table.into(), key, operation, condition, ttl })
    });
    let options = WriteOptions {
        guarantees,
        identity: identity.map(decode_identity),
        returns: decode_returns(returns_value),
        span: span.map(|(trace, span)| SpanContext { trace, span }),
    };
    Ok((collect_exact(writes)?, options))
}

fn decode_identity((key, hash, legacy_key): IdentityV1) -> RequestIdentity {
    let request = IdempotentRequest { key: IdempotencyKeyHash(key), hash: RequestHash(hash) };
    RequestIdentity { request, legacy_key: legacy_key.map(IdempotencyKeyHash), life_s: None }
}

pub(super) fn encode_condition(
    condition: Option<&Condition>,
) -> Result<Option<ConditionV1>, EncodeError> {
    let encode = |condition: &Condition| match condition {
        Condition::Absent => Ok(ConditionV1::Absent),
        Condition::Present => Ok(ConditionV1::Present),
        Condition::Versions(versions) if versions.iter().all(|it| it.tags.is_empty()) => {
            collect_exact(versions.iter().map(|it| encode_vector(&it.vector)))
                .map(ConditionV1::Versions)
        }
        Condition::Versions(versions) => {
            let tagged = versions.iter().map(|TaggedVector { vector, tags }| {
                Ok((encode_vector(vector)?, WireTags::new(tags, vector)))
            });
            collect_exact(tagged).map(ConditionV1::TaggedVersions)
        }
    };
    condition.map(encode).transpose()
}

pub(super) fn decode_condition(
    wire: Option<ConditionV1>,
) -> Result<Option<Condition>, DecodeError> {
    let decode = |wire| match wire {
        ConditionV1::Absent => Ok(Condition::Absent),
        ConditionV1::Present => Ok(Condition::Present),
        ConditionV1::Versions(versions) => {
            let untagged = versions.into_iter().map(|it| decode_vector(it).map(TaggedVector::from));
            collect_exact(untagged).map(Condition::Versions)
        }
        ConditionV1::TaggedVersions(versions) => {
            let tagged = versions.into_iter().map(|(vector, tags)| {
                let vector = decode_vector(vector)?;
                Ok(TaggedVector { tags: tags.decode(&vector)?, vector })
            });
            collect_exact(tagged).map(Condition::Versions)
        }
    };
    wire.map(decode).transpose()
}

/// Encodes what a client can ask for. The region that executes it derives the other operations.
fn encode_text(operation: &TextOperation) -> Result<TextV1<'_>, EncodeError> {
    match operation {
        TextOperation::Edit(edit) if let TextEdit::Patch { delete, insert } = &**edit => {
            Ok(TextV1::Patch(*delete, insert.as_ref().map(|(at, text)| (*at, text.as_str()))))
        }
        TextOperation::Create(update) => Ok(TextV1::Create(update)),
        TextOperation::Append(update) => Ok(TextV1::Append(update)),
        _ => Err(EncodeError::Malformed { what: "operation" }),
    }
}

fn decode_text(wire: &TextV1<'_>) -> TextOperation {
    match *wire {
        TextV1::Patch(delete, insert) => {
            let insert = insert.map(|(at, text)| (at, text.to_owned()));
            TextOperation::Edit(TextEdit::Patch { delete, insert }.into())
        }
        TextV1::Create(update) => TextOperation::Create(update.into()),
        TextV1::Append(update) => TextOperation::Append(update.into()),
    }
}

fn encode_operation(operation: &Operation) -> Result<OperationV1<'_>, EncodeError> {
    fn text(element: &Element) -> &str {
        element.text().as_str()
    }
    Ok(match operation {
        // An import runs at the home. If that moves meanwhile, the new one refuses a value that does not fit.
        Operation::Put(value) | Operation::Load(value) => OperationV1::Put(value.as_str()),
        Operation::Delete => OperationV1::Delete,
        Operation::Settle(Settlement { element, dot, action }) => {
            let action = match action {
                SettleAction::Restore => ActionV1::Restore,
                SettleAction::Dismiss => ActionV1::Dismiss,
                SettleAction::Undo => ActionV1::Undo,
            };
            OperationV1::Settle(element.as_ref().map(text), *dot, action)
        }
        Operation::Increment(by) => OperationV1::Increment(*by),
        Operation::Elements { added, removed } => OperationV1::Elements(
            added.iter().map(text).collect(),
            removed.iter().map(text).collect(),
        ),
        Operation::Switch(is_on) => OperationV1::Switch(*is_on),
        Operation::Text(operation) => OperationV1::Text(encode_text(operation)?),
        Operation::Patch(patch) => OperationV1::Patch(patch.as_str()),
        Operation::Check => OperationV1::Check,
        Operation::Revise(_) | Operation::Redis(_) | Operation::Transfer(_) => {
            return Err(EncodeError::Malformed { what: "operation" });
        }
    })
}

fn decode_operation(wire: OperationV1<'_>) -> Result<Operation, DecodeError> {
    let elements = |texts: Vec<&str>| collect_exact(texts.into_iter().map(decode_element));
    Ok(match wire {
        OperationV1::Put(value) => Operation::Put(decode_json(value)?),
        OperationV1::Delete => Operation::Delete,
        OperationV1::Settle(element, dot, action) => {
            let action = match action {
                ActionV1::Restore => SettleAction::Restore,
                ActionV1::Dismiss => SettleAction::Dismiss,
                ActionV1::Undo => SettleAction::Undo,
            };
            let element = element.map(decode_path).transpose()?;
            Operation::Settle(Settlement { element, dot, action })
        }
        OperationV1::Increment(by) => Operation::Increment(by),
        OperationV1::Elements(added, removed) => {
            Operation::Elements { added: elements(added)?, removed: elements(removed)? }
        }
        OperationV1::Switch(is_on) => Operation::Switch(is_on),
        OperationV1::Text(wire) => Operation::Text(decode_text(&wire)),
        OperationV1::Patch(patch) => Operation::Patch(decode_json(patch)?),
        OperationV1::Check => Operation::Check,
    })
}
