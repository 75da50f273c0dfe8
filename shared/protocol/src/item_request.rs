//! A region forwards a client's request on items in this form, whatever protocol the client speaks.
//!
//! It travels as the body of a forwarded request, as a probe does.

use core::time::Duration;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, Session};
use tombolo_datatypes::{Element, Operation, SettleAction, Settlement};
use tombolo_replication::access::Principal;
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, RequestHash, RequestIdentity,
};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Guarantees, ItemWrite, Returns, WriteOptions};
use tombolo_replication::{Consistency, Key, Membership, SpanContext};

use crate::access::{PrincipalV1, principal_from_wire, principal_to_wire};
use crate::definition::decode_consistency;
use crate::envelope::{append, collect_exact, decode_exact, strip_version};
use crate::limits::ITEMS_MAX;
use crate::rules::{at_most, require};
use crate::types::{decode_element, decode_json};
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::{DecodeError, EncodeError, ScanCursor, decode_cursor, encode_cursor};

const VERSION: u8 = 1;
const WHAT: &str = "item request";
const WRITES: &str = "writes of a request";

/// A client's request, with its session and its principal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardedRequest {
    /// The client's writes and reads so far.
    pub session: Session,
    /// The client, if the forwarding region checks tokens.
    pub principal: Option<Arc<Principal>>,
    /// The request.
    pub request: ItemRequest,
}

/// A request on items.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are the arguments of the client's methods")]
pub enum ItemRequest {
    /// Reads one item.
    Get { table: String, key: Key, condition: Option<Condition>, guarantees: Guarantees },
    /// Reads one page of a table.
    Scan { table: String, range: ScanRange, guarantees: Guarantees },
    /// Writes items as one change.
    Write { writes: Vec<ItemWrite>, options: WriteOptions },
}

/// The items that a scan asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScanRange {
    /// The start of every key.
    pub prefix: String,
    /// The first key.
    pub from: String,
    /// The first key beyond the range.
    pub to: Option<String>,
    /// The end of the previous page.
    pub cursor: Option<ScanCursor>,
    /// The most items of the page.
    pub limit: usize,
}

/// The versions that a session has written, and those that it has read.
pub(crate) type SessionV1 = (VectorV1, VectorV1);

/// Read level, staleness in ms, R, W, whether it is global, and the wait and the timeout in ms.
type GuaranteesV1<'a> =
    (Option<&'a str>, Option<u64>, Option<usize>, Option<usize>, bool, u64, u64);

/// The hashes of key and request, and the key of earlier releases.
type IdentityV1 = ([u8; 16], [u8; 16], Option<[u8; 16]>);

#[derive(Serialize, Deserialize)]
enum RequestV1<'a> {
    Get(&'a str, &'a str, Option<ConditionV1>),
    Scan {
        table: &'a str,
        prefix: &'a str,
        from: &'a str,
        to: Option<&'a str>,
        cursor: Option<String>,
        limit: usize,
    },
    Write {
        writes: Vec<(&'a str, &'a str, OperationV1<'a>, Option<ConditionV1>)>,
        identity: Option<IdentityV1>,
        returns_value: bool,
        span: Option<([u8; 16], [u8; 8])>,
    },
}

#[derive(Serialize, Deserialize)]
enum ConditionV1 {
    Absent,
    Present,
    Versions(Vec<VectorV1>),
}

#[derive(Serialize, Deserialize)]
enum OperationV1<'a> {
    Put(&'a str),
    Delete,
    Settle(Option<&'a str>, Dot, ActionV1),
    Increment(i64),
    Elements(Vec<&'a str>, Vec<&'a str>),
    Switch(bool),
}

#[derive(Serialize, Deserialize)]
enum ActionV1 {
    Restore,
    Dismiss,
    Undo,
}

impl ForwardedRequest {
    /// The method of a forwarded request that reads.
    pub const READ: &str = "READ";
    /// The method of a forwarded request that writes.
    pub const WRITE: &str = "WRITE";
    /// The first protocol that reads this format.
    pub const PROTOCOL_MIN: u8 = 4;

    /// Returns the method of the forwarded request that carries this.
    pub fn method(&self) -> &'static str {
        if matches!(self.request, ItemRequest::Write { .. }) { Self::WRITE } else { Self::READ }
    }

    /// Encodes the request.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let (request, guarantees) = match &self.request {
            ItemRequest::Get { table, key, condition, guarantees } => (
                RequestV1::Get(table, key.as_str(), encode_condition(condition.as_ref())?),
                guarantees,
            ),
            ItemRequest::Scan { table, range, guarantees } => {
                let ScanRange { prefix, from, to, cursor, limit } = range;
                let (to, cursor) = (to.as_deref(), cursor.as_ref().map(encode_cursor));
                (RequestV1::Scan { table, prefix, from, to, cursor, limit: *limit }, guarantees)
            }
            ItemRequest::Write { writes, options } => {
                (encode_write(writes, options)?, &options.guarantees)
            }
        };
        let principal = self.principal.as_deref().map(principal_to_wire).transpose()?;
        let session = encode_session(&self.session)?;
        let wire = (session, encode_guarantees(guarantees), request, principal);
        append(WHAT, vec![VERSION], &wire)
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (session, guarantees, request, principal): (_, _, _, Option<PrincipalV1<'_>>) =
            decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        let guarantees = decode_guarantees(guarantees)?;
        let request = match request {
            RequestV1::Get(table, key, condition) => {
                let (key, condition) = (decode_key(key)?, decode_condition(condition)?);
                ItemRequest::Get { table: table.into(), key, condition, guarantees }
            }
            RequestV1::Scan { table, prefix, from, to, cursor, limit } => {
                let cursor = cursor.as_deref().map(decode_cursor).transpose()?;
                let (prefix, from, to) = (prefix.into(), from.into(), to.map(String::from));
                let range = ScanRange { prefix, from, to, cursor, limit };
                ItemRequest::Scan { table: table.into(), range, guarantees }
            }
            RequestV1::Write { writes, identity, returns_value, span } => {
                at_most(WRITES, writes.len(), ITEMS_MAX)?;
                let writes = writes.into_iter().map(|(table, key, operation, condition)| {
                    let (key, condition) = (decode_key(key)?, decode_condition(condition)?);
                    let operation = decode_operation(operation)?;
                    Ok::<_, DecodeError>(ItemWrite {
                        table: table.into(),
                        key,
                        operation,
                        condition,
                    })
                });
                let options = WriteOptions {
                    guarantees,
                    identity: identity.map(decode_identity),
                    returns: if returns_value { Returns::Value } else { Returns::Version },
                    span: span.map(|(trace, span)| SpanContext { trace, span }),
                };
                ItemRequest::Write { writes: collect_exact(writes)?, options }
            }
        };
        let principal = principal.map(principal_from_wire).transpose()?.map(Arc::new);
        Ok(Self { session: decode_session(session)?, principal, request })
    }
}

pub(crate) fn encode_session(session: &Session) -> Result<SessionV1, EncodeError> {
    Ok((encode_vector(session.written())?, encode_vector(session.read())?))
}

pub(crate) fn decode_session((written, read): SessionV1) -> Result<Session, DecodeError> {
    Ok(Session::from_parts(decode_vector(written)?, decode_vector(read)?))
}

pub(crate) fn decode_key(text: &str) -> Result<Key, DecodeError> {
    Key::new(text).map_err(|_| DecodeError::Malformed { what: "key" })
}

fn encode_write<'a>(
    writes: &'a [ItemWrite],
    options: &WriteOptions,
) -> Result<RequestV1<'a>, EncodeError> {
    at_most(WRITES, writes.len(), ITEMS_MAX)?;
    let writes = writes.iter().map(|ItemWrite { table, key, operation, condition }| {
        let condition = encode_condition(condition.as_ref())?;
        Ok::<_, EncodeError>((table.as_str(), key.as_str(), encode_operation(operation), condition))
    });
    let identity = |RequestIdentity { request, legacy_key }| {
        (request.key.0, request.hash.0, legacy_key.map(|key| key.0))
    };
    Ok(RequestV1::Write {
        writes: collect_exact(writes)?,
        identity: options.identity.map(identity),
        returns_value: options.returns == Returns::Value,
        span: options.span.map(|span| (span.trace, span.span)),
    })
}

fn decode_identity((key, hash, legacy_key): IdentityV1) -> RequestIdentity {
    let request = IdempotentRequest { key: IdempotencyKeyHash(key), hash: RequestHash(hash) };
    RequestIdentity { request, legacy_key: legacy_key.map(IdempotencyKeyHash) }
}

fn encode_guarantees(guarantees: &Guarantees) -> GuaranteesV1<'static> {
    let Guarantees { consistency, staleness_ms_max, r, w, is_global, wait, timeout } = *guarantees;
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    (consistency.map(Consistency::name), staleness_ms_max, r, w, is_global, ms(wait), ms(timeout))
}

fn decode_guarantees(wire: GuaranteesV1<'_>) -> Result<Guarantees, DecodeError> {
    let (level, staleness_ms_max, r, w, is_global, wait_ms, timeout_ms) = wire;
    let is_count = |regions| (1..=Membership::MEMBERS_MAX).contains(&regions);
    require("quorum", r.is_none_or(is_count) && w.is_none_or(is_count))?;
    let consistency = level.map(decode_consistency).transpose()?;
    let (wait, timeout) = (Duration::from_millis(wait_ms), Duration::from_millis(timeout_ms));
    Ok(Guarantees { consistency, staleness_ms_max, r, w, is_global, wait, timeout })
}

fn encode_condition(condition: Option<&Condition>) -> Result<Option<ConditionV1>, EncodeError> {
    let encode = |condition: &Condition| match condition {
        Condition::Absent => Ok(ConditionV1::Absent),
        Condition::Present => Ok(ConditionV1::Present),
        Condition::Versions(versions) => {
            collect_exact(versions.iter().map(encode_vector)).map(ConditionV1::Versions)
        }
    };
    condition.map(encode).transpose()
}

fn decode_condition(wire: Option<ConditionV1>) -> Result<Option<Condition>, DecodeError> {
    let decode = |wire| match wire {
        ConditionV1::Absent => Ok(Condition::Absent),
        ConditionV1::Present => Ok(Condition::Present),
        ConditionV1::Versions(versions) => {
            collect_exact(versions.into_iter().map(decode_vector)).map(Condition::Versions)
        }
    };
    wire.map(decode).transpose()
}

fn encode_operation(operation: &Operation) -> OperationV1<'_> {
    fn text(element: &Element) -> &str {
        element.text().as_str()
    }
    match operation {
        Operation::Put(value) => OperationV1::Put(value.as_str()),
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
    }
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
            let element = element.map(decode_element).transpose()?;
            Operation::Settle(Settlement { element, dot, action })
        }
        OperationV1::Increment(by) => Operation::Increment(by),
        OperationV1::Elements(added, removed) => {
            Operation::Elements { added: elements(added)?, removed: elements(removed)? }
        }
        OperationV1::Switch(is_on) => Operation::Switch(is_on),
    })
}
