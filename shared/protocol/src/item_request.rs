//! A region forwards a client's request on items in this form, whatever protocol the client speaks.
//!
//! It travels as the body of a forwarded request, as a probe does.

mod scans;
mod writes;

use core::num::NonZeroU32;
use core::time::Duration;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Session, StartTags};
use tombolo_replication::access::Principal;
use tombolo_replication::idempotency::{IdempotencyKeyHash, RequestIdentity, Sending};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Guarantees, ItemWrite, Returns, Ttl, WriteOptions};
use tombolo_replication::{Consistency, Key, Membership};

pub use self::scans::{IndexQuery, ScanRange};
use self::scans::{QueryV1, ScanV1, decode_query, decode_scan, encode_scan};
use self::writes::{
    ConditionV1, WritesV1, decode_condition, decode_writes, encode_condition, encode_writes,
};
use crate::access::{PrincipalV1, principal_from_wire, principal_to_wire};
use crate::definition::decode_consistency;
use crate::envelope::{append, collect_exact, decode_exact, strip_version, take};
use crate::limits::ITEMS_MAX;
use crate::rules::{at_most, require};
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::wire::raw;
use crate::{DecodeError, EncodeError, WireTags};

const VERSION: u8 = 1;
/// The version that begins with the life of the request's idempotency key.
const WITH_LIFE: u8 = 2;
/// The version that holds the tags of the session, and then a request of another version.
const WITH_TAGS: u8 = 3;
const WHAT: &str = "item request";
const READS: &str = "reads of a request";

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
    /// Writes and checks items as one change. A refusal names its entry.
    Transact { writes: Vec<ItemWrite>, options: WriteOptions },
    /// Writes entries that succeed or fail alone.
    Batch { writes: Vec<ItemWrite>, options: WriteOptions },
    /// Reads items from one view.
    ReadMany { reads: Vec<(String, Key)>, guarantees: Guarantees },
    /// Executes Redis commands, with the default guarantees. Only commands that write have a `sending`.
    Commands { table: String, body: Vec<u8>, writes: bool, sending: Option<Sending> },
}

impl ItemRequest {
    fn key_life_s(&self) -> Option<NonZeroU32> {
        match self {
            Self::Write { options, .. }
            | Self::Transact { options, .. }
            | Self::Batch { options, .. } => options.identity?.life_s,
            _ => None,
        }
    }

    fn conditions_mut(&mut self) -> Vec<&mut Condition> {
        match self {
            Self::Get { condition, .. } => condition.iter_mut().collect(),
            Self::Write { writes, .. }
            | Self::Transact { writes, .. }
            | Self::Batch { writes, .. } => {
                writes.iter_mut().filter_map(|write| write.condition.as_mut()).collect()
            }
            Self::Scan { .. } | Self::ReadMany { .. } | Self::Commands { .. } => Vec::new(),
        }
    }

    /// Returns the identity of a write with an idempotency key.
    pub fn identity_mut(&mut self) -> Option<&mut RequestIdentity> {
        match self {
            Self::Write { options, .. }
            | Self::Transact { options, .. }
            | Self::Batch { options, .. } => options.identity.as_mut(),
            _ => None,
        }
    }
}

/// The versions that a session has written, and those that it has read.
pub(crate) type SessionV1 = (VectorV1, VectorV1);

/// Read level, staleness in ms, R, W, whether it is global, and the wait and the timeout in ms.
type GuaranteesV1<'a> =
    (Option<&'a str>, Option<u64>, Option<usize>, Option<usize>, bool, u64, u64);

#[derive(Serialize, Deserialize)]
enum RequestV1<'a> {
    Get(&'a str, &'a str, Option<ConditionV1>),
    Scan(ScanV1<'a>),
    Write(WritesV1<'a>),
    Transact(WritesV1<'a>),
    Batch(WritesV1<'a>),
    ReadMany(Vec<(&'a str, &'a str)>),
    Commands(&'a str, #[serde(serialize_with = "raw")] &'a [u8], bool),
    Query(ScanV1<'a>, QueryV1<'a>),
    /// Commands that write, with the key, the number and the epoch of their sending.
    KeyedCommands(&'a str, #[serde(serialize_with = "raw")] &'a [u8], [u8; 16], u32, u32),
}

impl ForwardedRequest {
    /// The method of a forwarded request that reads.
    pub const READ: &str = "READ";
    /// The method of a forwarded request that writes.
    pub const WRITE: &str = "WRITE";

    /// The target of a forwarded request with [`ItemRequest::Commands`].
    pub const COMMANDS: &str = "redis";

    /// Returns the method of the forwarded request that carries this.
    pub fn method(&self) -> &'static str {
        use ItemRequest as R;
        match self.request {
            R::Get { .. }
            | R::Scan { .. }
            | R::ReadMany { .. }
            | R::Commands { writes: false, .. } => Self::READ,
            R::Write { .. } | R::Transact { .. } | R::Batch { .. } | R::Commands { .. } => {
                Self::WRITE
            }
        }
    }

    /// Returns the target of the forwarded request that carries this.
    pub fn target(&self) -> &'static str {
        if matches!(self.request, ItemRequest::Commands { .. }) { Self::COMMANDS } else { "" }
    }

    /// Drops the tags that an older member could not read. A token with a start id proves that no member is older.
    pub fn drop_tags_without_ids(&mut self) {
        if !self.session.tags().has_id() {
            self.session.set_tags(StartTags::new());
        }
        for condition in self.request.conditions_mut() {
            if let Condition::Versions(versions) = condition {
                let without_ids = versions.iter_mut().filter(|version| !version.tags.has_id());
                without_ids.for_each(|version| version.tags = StartTags::new());
            }
        }
    }

    /// Turns each deadline into the time that is left at `now_ms`, which an older member can read.
    pub fn count_deadlines_from(&mut self, now_ms: u64) {
        let (ItemRequest::Write { writes, .. }
        | ItemRequest::Transact { writes, .. }
        | ItemRequest::Batch { writes, .. }) = &mut self.request
        else {
            return;
        };
        for write in writes {
            if let Ttl::At(at_ms) = write.ttl {
                write.ttl = Ttl::After(at_ms.saturating_sub(now_ms).clamp(1, Ttl::MS_MAX));
            }
        }
    }

    /// Encodes the request.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let (request, guarantees) = match &self.request {
            ItemRequest::Get { table, key, condition, guarantees } => (
                RequestV1::Get(table, key.as_str(), encode_condition(condition.as_ref())?),
                guarantees,
            ),
            ItemRequest::Scan { table, range, guarantees } => {
                (encode_scan(table, range)?, guarantees)
            }
            ItemRequest::Write { writes, options } => {
                (RequestV1::Write(encode_writes(writes, options)?), &options.guarantees)
            }
            ItemRequest::Transact { writes, options } => {
                (RequestV1::Transact(encode_writes(writes, options)?), &options.guarantees)
            }
            ItemRequest::Batch { writes, options } => {
                (RequestV1::Batch(encode_writes(writes, options)?), &options.guarantees)
            }
            ItemRequest::Commands { table, body, sending: Some(sending), .. } => {
                let Sending { key, number, epoch } = *sending;
                (
                    RequestV1::KeyedCommands(table, body, key.0, number, epoch),
                    &Guarantees::default(),
                )
            }
            ItemRequest::Commands { table, body, writes, sending: None } => {
                (RequestV1::Commands(table, body, *writes), &Guarantees::default())
            }
            ItemRequest::ReadMany { reads, guarantees } => {
                at_most(READS, reads.len(), ITEMS_MAX)?;
                let reads = reads.iter().map(|(table, key)| (table.as_str(), key.as_str()));
                (RequestV1::ReadMany(reads.collect()), guarantees)
            }
        };
        let principal = self.principal.as_deref().map(principal_to_wire).transpose()?;
        let session = encode_session(&self.session)?;
        let wire = (session, encode_guarantees(guarantees), request, principal);
        let mut out = Vec::new();
        if !self.session.tags().is_empty() {
            let tags = WireTags::new(self.session.tags(), &self.session.seen());
            out = append(WHAT, out, &(WITH_TAGS, tags))?;
        }
        match self.request.key_life_s() {
            None => append(WHAT, out, &(VERSION, wire)),
            Some(life_s) => append(WHAT, out, &(WITH_LIFE, life_s, wire)),
        }
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let [WITH_TAGS, rest @ ..] = bytes else { return Self::decode_untagged(bytes) };
        let (tags, rest) = take::<WireTags>(WHAT, rest)?;
        let mut decoded = Self::decode_untagged(rest)?;
        decoded.session.set_tags(tags.decode(&decoded.session.seen())?);
        Ok(decoded)
    }

    fn decode_untagged(bytes: &[u8]) -> Result<Self, DecodeError> {
        let [WITH_LIFE, rest @ ..] = bytes else {
            return Self::decode_fields(strip_version(WHAT, VERSION, bytes)?);
        };
        let (life_s, fields) = take(WHAT, rest)?;
        let mut decoded = Self::decode_fields(fields)?;
        let identity = decoded.request.identity_mut();
        identity.ok_or(DecodeError::Malformed { what: "life of a key" })?.life_s = Some(life_s);
        Ok(decoded)
    }

    fn decode_fields(fields: &[u8]) -> Result<Self, DecodeError> {
        let (session, guarantees, request, principal): (_, _, _, Option<PrincipalV1<'_>>) =
            decode_exact(WHAT, fields)?;
        let guarantees = decode_guarantees(guarantees)?;
        let request = match request {
            RequestV1::Get(table, key, condition) => {
                let key = decode_key(key)?;
                let condition = decode_condition(condition)?;
                ItemRequest::Get { table: table.into(), key, condition, guarantees }
            }
            RequestV1::Scan(scan) => ItemRequest::Scan {
                table: scan.table.into(),
                range: decode_scan(scan)?,
                guarantees,
            },
            RequestV1::Query(scan, query) => ItemRequest::Scan {
                table: scan.table.into(),
                range: decode_query(scan, query)?,
                guarantees,
            },
            RequestV1::Write(wire) => {
                let (writes, options) = decode_writes(wire, guarantees)?;
                ItemRequest::Write { writes, options }
            }
            RequestV1::Transact(wire) => {
                let (writes, options) = decode_writes(wire, guarantees)?;
                ItemRequest::Transact { writes, options }
            }
            RequestV1::Batch(wire) => {
                let (writes, options) = decode_writes(wire, guarantees)?;
                ItemRequest::Batch { writes, options }
            }
            RequestV1::Commands(table, body, writes) => ItemRequest::Commands {
                table: table.into(),
                body: body.into(),
                writes,
                sending: None,
            },
            RequestV1::KeyedCommands(table, body, key, number, epoch) => {
                let sending = Some(Sending { key: IdempotencyKeyHash(key), number, epoch });
                ItemRequest::Commands {
                    table: table.into(),
                    body: body.into(),
                    writes: true,
                    sending,
                }
            }
            RequestV1::ReadMany(reads) => {
                at_most(READS, reads.len(), ITEMS_MAX)?;
                let read = |(table, key): (&str, _)| decode_key(key).map(|key| (table.into(), key));
                let reads = collect_exact(reads.into_iter().map(read))?;
                ItemRequest::ReadMany { reads, guarantees }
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
    Key::stored(text).map_err(|_| DecodeError::Malformed { what: "key" })
}

fn decode_returns(returns_value: bool) -> Returns {
    if returns_value { Returns::Value } else { Returns::Version }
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
