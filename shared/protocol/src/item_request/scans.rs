//! A scan's range travels as it did before filters. A query adds its own fields in another variant, which an earlier
//! release cannot mistake for a plain scan.

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{JsonText, Pointer, Projection, Selector};
use tombolo_replication::request::Returns;

use super::{RequestV1, decode_returns};
use crate::envelope::collect_exact;
use crate::rules::require;
use crate::types::decode_json;
use crate::{DecodeError, EncodeError, ScanCursor, decode_cursor, encode_cursor};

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
    /// True if the page runs from the last key to the first.
    pub is_reverse: bool,
    /// The content of the items. Without values, the page still lists only items that have one.
    pub returns: Returns,
    /// The index that selects and orders the items.
    pub index: Option<IndexQuery>,
    /// The condition on the items' values.
    pub filter: Option<Selector>,
    /// The parts of the values that the page shows.
    pub fields: Option<Projection>,
    /// True if the page counts its items and lists none. `limit` then has no effect.
    pub is_count: bool,
}

impl ScanRange {
    /// True if it has a filter or fields, or is a count.
    #[inline]
    pub fn is_query(&self) -> bool {
        self.filter.is_some() || self.fields.is_some() || self.is_count
    }
}

/// The entries of an index that a scan asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexQuery {
    /// The index's name.
    pub name: String,
    /// The values of its leading fields.
    pub equal: Vec<JsonText>,
    /// The first value of the next field.
    pub from: Option<JsonText>,
    /// The first value of the next field beyond the range.
    pub to: Option<JsonText>,
}

/// Name, equal values, and the bounds of the next field.
type IndexQueryV1<'a> = (&'a str, Vec<&'a str>, Option<&'a str>, Option<&'a str>);

#[derive(Serialize, Deserialize)]
pub(super) struct ScanV1<'a> {
    pub(super) table: &'a str,
    prefix: &'a str,
    from: &'a str,
    to: Option<&'a str>,
    cursor: Option<String>,
    limit: usize,
    is_reverse: bool,
    returns_value: bool,
    index: Option<IndexQueryV1<'a>>,
}

/// The filter, the fields, and whether the page is a count.
pub(super) type QueryV1<'a> = (Option<&'a str>, Vec<&'a str>, bool);

pub(super) fn encode_scan<'a>(
    table: &'a str,
    range: &'a ScanRange,
) -> Result<RequestV1<'a>, EncodeError> {
    let ScanRange {
        prefix,
        from,
        to,
        cursor,
        limit,
        is_reverse,
        returns,
        index,
        filter,
        fields,
        is_count,
    } = range;
    let bound = |bound: &'a Option<JsonText>| bound.as_ref().map(JsonText::as_str);
    let index = index.as_ref().map(|IndexQuery { name, equal, from, to }| {
        (name.as_str(), equal.iter().map(JsonText::as_str).collect(), bound(from), bound(to))
    });
    let scan = ScanV1 {
        table,
        prefix,
        from,
        to: to.as_deref(),
        cursor: cursor.as_ref().map(encode_cursor).transpose()?,
        limit: *limit,
        is_reverse: *is_reverse,
        returns_value: *returns == Returns::Value,
        index,
    };
    if !range.is_query() {
        return Ok(RequestV1::Scan(scan));
    }
    let fields = fields.iter().flat_map(Projection::pointers).map(Pointer::as_str).collect();
    Ok(RequestV1::Query(scan, (filter.as_ref().map(Selector::as_str), fields, *is_count)))
}

pub(super) fn decode_scan(wire: ScanV1<'_>) -> Result<ScanRange, DecodeError> {
    Ok(ScanRange {
        prefix: wire.prefix.into(),
        from: wire.from.into(),
        to: wire.to.map(String::from),
        cursor: wire.cursor.as_deref().map(decode_cursor).transpose()?,
        limit: wire.limit,
        is_reverse: wire.is_reverse,
        returns: decode_returns(wire.returns_value),
        index: wire.index.map(decode_index).transpose()?,
        ..ScanRange::default()
    })
}

pub(super) fn decode_query(
    scan: ScanV1<'_>,
    (filter, fields, is_count): QueryV1<'_>,
) -> Result<ScanRange, DecodeError> {
    let filter = filter.map(Selector::parse).transpose();
    let filter = filter.map_err(|_| DecodeError::Malformed { what: "filter" })?;
    let fields =
        Projection::parse(&fields).map_err(|_| DecodeError::Malformed { what: "fields" })?;
    let range = ScanRange { filter, fields, is_count, ..decode_scan(scan)? };
    require("query", range.is_query())?;
    Ok(range)
}

fn decode_index((name, equal, from, to): IndexQueryV1<'_>) -> Result<IndexQuery, DecodeError> {
    Ok(IndexQuery {
        name: name.into(),
        equal: collect_exact(equal.into_iter().map(decode_json))?,
        from: from.map(decode_json).transpose()?,
        to: to.map(decode_json).transpose()?,
    })
}
