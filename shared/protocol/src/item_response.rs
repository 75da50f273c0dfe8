//! A region answers a [forwarded request](crate::ForwardedRequest) in this form.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, HybridTimestamp, RegionId, ReplicaId, Session, VersionVector};
use tombolo_datatypes::{JsonText, WriteId};
use tombolo_replication::request::{
    Bounds, EntryResult, ErrorCode, Failure, Found, Item, ItemValue, RequestOutcome, Shortfall,
    Written, WrittenItem,
};
use tombolo_replication::{ItemKey, Quorum, StartRecords, TableId};

use crate::change::recorded_conflict;
use crate::envelope::{append, collect_exact, decode_exact, strip_version, take};
use crate::item_request::{SessionV1, decode_key, decode_session, encode_session};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::rules::require;
use crate::start::{StartV1, decode_starts, encode_starts};
use crate::types::decode_json;
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::wire::{RecordedConflictV1, WireStamp, raw};
use crate::{DecodeError, EncodeError, ScanCursor, WireTags, decode_cursor, encode_cursor};

const VERSION: u8 = 1;
/// The version that holds the tags of the session and the start records, and then a response of version 1.
const WITH_STARTS: u8 = 2;
const WHAT: &str = "item response";

/// The result of a forwarded request, and what it changed for the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardedResponse {
    /// The session after the request.
    pub session: Session,
    /// The streams whose lost changes the session has dropped, each with its last remaining sequence.
    pub lost: BTreeMap<ReplicaId, u64>,
    /// The starts that wrote the changes which the session and the result name.
    pub starts: StartRecords,
    /// True if conditions were decided for the whole cluster.
    pub is_decided_globally: bool,
    /// The quorums of the request, if they do not overlap. Only their sizes are encoded.
    pub weak_quorum: Option<Quorum>,
    /// The result.
    pub result: Result<ItemResponse, Failure>,
}

/// The result of an [`ItemRequest`](crate::ItemRequest) that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemResponse {
    /// An item was read.
    Found(Found),
    /// A page was read.
    Page(Page),
    /// Items were written.
    Written(Written),
    /// A batch was decided.
    Results(Vec<EntryResult>),
    /// Items were read.
    Items(Vec<Item>),
    /// Redis commands were executed.
    Replies(Vec<u8>),
}

impl ItemResponse {
    /// Visits each version and position that a client may get.
    pub fn visit_vectors(&self, visit: &mut dyn FnMut(&VersionVector)) {
        match self {
            Self::Found(found) => visit(&found.item.version),
            Self::Page(page) => {
                visit(&page.position);
                page.items.iter().for_each(|item| visit(&item.version));
            }
            Self::Written(written) => written.items.iter().for_each(|it| visit(&it.item.version)),
            Self::Results(results) => {
                results.iter().flatten().for_each(|it| visit(&it.item.version));
            }
            Self::Items(items) => items.iter().for_each(|item| visit(&item.version)),
            Self::Replies(_) => {}
        }
    }
}

/// A part of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The items that have a value, in key order.
    pub items: Vec<Item>,
    /// The cursor of the next page, which may be empty. Only the last page has none.
    pub next: Option<ScanCursor>,
    /// The changes that the page shows. The change feed continues from here.
    pub position: VersionVector,
    /// The rows that the page covers, whether or not it lists them.
    pub examined: usize,
    /// The matching items of a count, and 0 in other pages.
    pub count: usize,
}

#[derive(Serialize, Deserialize)]
struct ResponseV1<'a> {
    session: SessionV1,
    lost: BTreeMap<ReplicaId, u64>,
    is_decided_globally: bool,
    /// The request's N, W and R, if its quorums do not overlap.
    weak_quorum: Option<(usize, usize, usize)>,
    #[serde(borrow)]
    result: ResultV1<'a>,
}

#[derive(Serialize, Deserialize)]
enum ResultV1<'a> {
    #[serde(borrow)]
    Failed(FailureV1<'a>),
    Found(ItemV1<'a>, VectorV1),
    /// A page that lists every row that it has examined.
    Page(PageV1<'a>),
    Written {
        dot: Option<Dot>,
        items: Vec<WrittenV1<'a>>,
        holders: Option<Vec<RegionId>>,
        is_repeated: bool,
    },
    Results(Vec<Result<WrittenV1<'a>, FailureV1<'a>>>),
    Items(Vec<ItemV1<'a>>),
    Replies(#[serde(serialize_with = "raw")] &'a [u8]),
    /// A page, its examined rows and its count.
    PageWithTotals(PageV1<'a>, usize, usize),
}

/// The items, the cursor and the position.
type PageV1<'a> = (Vec<ItemV1<'a>>, Option<String>, VectorV1);

#[derive(Serialize, Deserialize)]
struct FailureV1<'a> {
    code: &'a str,
    detail: &'a str,
    outcome: &'a str,
    is_retryable: bool,
    retry_after_ms: u64,
    regions: Option<Vec<RegionId>>,
    shortfall: Option<(usize, Vec<RegionId>, BTreeMap<RegionId, String>)>,
    index: Option<usize>,
    shares: Option<SharesV1>,
}

type SharesV1 = BTreeMap<RegionId, i64>;

/// Table, key, version, the number of conflicts, the value, the deadline, and a floor with its shares.
type ItemV1<'a> =
    (Dot, &'a str, VectorV1, usize, Option<ValueV1<'a>>, Option<u64>, Option<(i64, SharesV1)>);

#[derive(Serialize, Deserialize)]
enum ValueV1<'a> {
    Json(&'a str, WriteIdV1),
    Clamped(i64, WriteIdV1),
    Siblings(Vec<(&'a str, WriteIdV1)>),
}

type WriteIdV1 = (Dot, WireStamp);

#[derive(Serialize, Deserialize)]
struct WrittenV1<'a> {
    #[serde(borrow)]
    item: ItemV1<'a>,
    existed: bool,
    has_current_values: bool,
    settled: Option<Box<(Vec<ReplicaId>, RecordedConflictV1<'a>)>>,
}

impl ForwardedResponse {
    /// Encodes the response.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let result = match &self.result {
            Err(failure) => ResultV1::Failed(encode_failure(failure)),
            Ok(ItemResponse::Found(Found { item, applied })) => {
                ResultV1::Found(encode_item(item)?, encode_vector(applied)?)
            }
            Ok(ItemResponse::Page(page)) => encode_scan_page(page)?,
            Ok(ItemResponse::Results(results)) => {
                let results = results.iter().map(|result| match result {
                    Ok(written) => encode_written(written).map(Ok),
                    Err(failure) => Ok(Err(encode_failure(failure))),
                });
                ResultV1::Results(collect_exact(results)?)
            }
            Ok(ItemResponse::Replies(replies)) => ResultV1::Replies(replies),
            Ok(ItemResponse::Items(items)) => {
                ResultV1::Items(collect_exact(items.iter().map(encode_item))?)
            }
            Ok(ItemResponse::Written(written)) => ResultV1::Written {
                dot: written.dot,
                items: collect_exact(written.items.iter().map(encode_written))?,
                holders: written.holders.clone(),
                is_repeated: written.is_repeated,
            },
        };
        let wire = ResponseV1 {
            session: encode_session(&self.session)?,
            lost: self.lost.clone(),
            is_decided_globally: self.is_decided_globally,
            weak_quorum: self.weak_quorum.map(|Quorum { n, w, r, .. }| (n, w, r)),
            result,
        };
        let mut out = Vec::new();
        if !self.session.tags().is_empty() || !self.starts.is_empty() {
            let tags = WireTags::new(self.session.tags(), &self.session.seen());
            let mut replicas = ReplicaTable::default();
            let starts = encode_starts(&self.starts, &mut replicas)?;
            out = append(WHAT, out, &(WITH_STARTS, tags, replicas.into_replicas(), starts))?;
        }
        append(WHAT, out, &(VERSION, wire))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let [WITH_STARTS, rest @ ..] = bytes else { return Self::decode_untagged(bytes) };
        let ((tags, replicas, starts), rest) =
            take::<(WireTags, Vec<ReplicaId>, Vec<StartV1>)>(WHAT, rest)?;
        let mut decoded = Self::decode_untagged(rest)?;
        decoded.session.set_tags(tags.decode(&decoded.session.seen())?);
        decoded.starts = decode_starts(&starts, ReplicaLookup::new(&replicas)?)?;
        Ok(decoded)
    }

    fn decode_untagged(bytes: &[u8]) -> Result<Self, DecodeError> {
        let wire: ResponseV1<'_> = decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        let result = match wire.result {
            ResultV1::Failed(failure) => Err(decode_failure(failure)),
            ResultV1::Found(item, applied) => {
                let applied = Arc::new(decode_vector(applied)?);
                Ok(ItemResponse::Found(Found { item: decode_item(item)?, applied }))
            }
            ResultV1::Page(page) => Ok(ItemResponse::Page(decode_scan_page(page)?)),
            ResultV1::PageWithTotals(page, examined, count) => {
                Ok(ItemResponse::Page(Page { examined, count, ..decode_scan_page(page)? }))
            }
            ResultV1::Results(results) => {
                let results = results.into_iter().map(|result| match result {
                    Ok(written) => decode_written(written).map(Ok),
                    Err(failure) => Ok(Err(decode_failure(failure))),
                });
                Ok(ItemResponse::Results(collect_exact(results)?))
            }
            ResultV1::Replies(replies) => Ok(ItemResponse::Replies(replies.into())),
            ResultV1::Items(items) => {
                Ok(ItemResponse::Items(collect_exact(items.into_iter().map(decode_item))?))
            }
            ResultV1::Written { dot, items, holders, is_repeated } => {
                let items = collect_exact(items.into_iter().map(decode_written))?;
                Ok(ItemResponse::Written(Written { dot, items, holders, is_repeated }))
            }
        };
        let quorum =
            |(n, w, r)| Quorum { n, w, r, is_ordered: false, preset: None, is_changing: false };
        Ok(Self {
            session: decode_session(wire.session)?,
            lost: wire.lost,
            starts: StartRecords::default(),
            is_decided_globally: wire.is_decided_globally,
            weak_quorum: wire.weak_quorum.map(quorum),
            result,
        })
    }
}

fn encode_scan_page(page: &Page) -> Result<ResultV1<'_>, EncodeError> {
    let items = collect_exact(page.items.iter().map(encode_item))?;
    let next = page.next.as_ref().map(encode_cursor).transpose()?;
    let wire = (items, next, encode_vector(&page.position)?);
    if page.examined == page.items.len() && page.count == 0 {
        return Ok(ResultV1::Page(wire));
    }
    Ok(ResultV1::PageWithTotals(wire, page.examined, page.count))
}

fn decode_scan_page((items, next, position): PageV1<'_>) -> Result<Page, DecodeError> {
    Ok(Page {
        examined: items.len(),
        count: 0,
        position: decode_vector(position)?,
        items: collect_exact(items.into_iter().map(decode_item))?,
        next: next.as_deref().map(decode_cursor).transpose()?,
    })
}

fn encode_failure(failure: &Failure) -> FailureV1<'_> {
    FailureV1 {
        code: failure.code.name(),
        detail: &failure.detail,
        outcome: failure.outcome.name(),
        is_retryable: failure.is_retryable,
        retry_after_ms: failure.retry_after_ms,
        regions: failure.regions.clone(),
        index: failure.index,
        shares: failure.shares.clone(),
        shortfall: failure.shortfall.clone().map(|it| (it.needed, it.received, it.causes)),
    }
}

/// A later release may have more codes. Its detail and outcome still reach the client.
fn decode_failure(wire: FailureV1<'_>) -> Failure {
    let known = [RequestOutcome::NotApplied, RequestOutcome::AppliedLocally];
    let outcome = known.into_iter().find(|outcome| outcome.name() == wire.outcome);
    Failure {
        code: ErrorCode::named(wire.code),
        detail: wire.detail.to_owned(),
        outcome: outcome.unwrap_or(RequestOutcome::Unknown),
        is_retryable: wire.is_retryable,
        retry_after_ms: wire.retry_after_ms,
        regions: wire.regions,
        index: wire.index,
        shares: wire.shares,
        shortfall: wire.shortfall.map(|(needed, received, causes)| Shortfall {
            needed,
            received,
            causes,
        }),
    }
}

fn encode_item(
    Item { id, version, conflicts, value, expires_at_ms, bounds }: &Item,
) -> Result<ItemV1<'_>, EncodeError> {
    let write_id = |written: &WriteId| (written.dot, written.stamp.to_wide_bits());
    let value = value.as_ref().map(|value| match value {
        ItemValue::Json(text, written) => ValueV1::Json(text.as_str(), write_id(written)),
        ItemValue::Clamped(nearest, written) => ValueV1::Clamped(*nearest, write_id(written)),
        ItemValue::Siblings(values) => ValueV1::Siblings(
            values.iter().map(|(text, written)| (text.as_str(), write_id(written))).collect(),
        ),
    });
    let bounds = bounds.as_ref().map(|it| (it.floor, it.shares.clone()));
    Ok((
        id.table.0,
        id.key.as_str(),
        encode_vector(version)?,
        *conflicts,
        value,
        *expires_at_ms,
        bounds,
    ))
}

fn decode_item(
    (table, key, version, conflicts, value, expires_at_ms, bounds): ItemV1<'_>,
) -> Result<Item, DecodeError> {
    let write_id = |(dot, stamp)| WriteId { dot, stamp: HybridTimestamp::from_wide_bits(stamp) };
    let json = |(text, written)| decode_json(text).map(|text: JsonText| (text, write_id(written)));
    let value = match value {
        None => None,
        Some(ValueV1::Json(text, written)) => {
            Some(ItemValue::Json(decode_json(text)?, write_id(written)))
        }
        Some(ValueV1::Clamped(nearest, written)) => {
            Some(ItemValue::Clamped(nearest, write_id(written)))
        }
        Some(ValueV1::Siblings(values)) => {
            Some(ItemValue::Siblings(collect_exact(values.into_iter().map(json))?))
        }
    };
    let id = ItemKey { table: TableId(table), key: decode_key(key)? };
    let bounds = bounds.map(|(floor, shares)| Box::new(Bounds { floor, shares }));
    Ok(Item { id, version: decode_vector(version)?, conflicts, value, expires_at_ms, bounds })
}

fn encode_written(written: &WrittenItem) -> Result<WrittenV1<'_>, EncodeError> {
    let WrittenItem { item, existed, settled, has_current_values } = written;
    let settled = settled.as_deref().map(|record| {
        let mut replicas = ReplicaTable::default();
        let record = recorded_conflict::encode(&item.id, record, &mut replicas);
        record.map(|record| Box::new((replicas.into_replicas(), record)))
    });
    Ok(WrittenV1 {
        item: encode_item(item)?,
        existed: *existed,
        has_current_values: *has_current_values,
        settled: settled.transpose()?,
    })
}

fn decode_written(wire: WrittenV1<'_>) -> Result<WrittenItem, DecodeError> {
    let WrittenV1 { item, existed, has_current_values, settled } = wire;
    let item = decode_item(item)?;
    let settled = settled.as_deref().map(|(replicas, record)| {
        let conflict = recorded_conflict::decode(record, ReplicaLookup::new(replicas)?)?;
        require("settled conflict", conflict.item == item.id)?;
        Ok::<_, DecodeError>(Box::new(conflict.record))
    });
    let settled = settled.transpose()?;
    Ok(WrittenItem { item, existed, settled, has_current_values })
}
