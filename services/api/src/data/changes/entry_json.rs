//! This module writes an entry of the feed as JSON.
//!
//! The position comes first and is written apart, so that streams can share the rest.

use tombolo_datatypes::WriteId;
use tombolo_region::Region;
use tombolo_replication::TableName;
use tombolo_replication::request::{Item, ItemValue};

use crate::data::form::Form;
use crate::data::item_json;
use crate::data::versions::VersionEncoder;
use crate::http::long_body::JsonBody;
use crate::http::rfc3339;
use crate::problem::Problem;

/// The thing that an entry reports.
#[derive(Clone, Copy)]
pub(super) enum Subject<'a> {
    Item(&'a Item),
    /// An item that fails the consumer's filter.
    Unmatched(&'a Item),
    DroppedTable,
}

/// Opens the object with its position.
pub(super) fn begin(out: &mut Vec<u8>, position: &str) {
    out.extend_from_slice(b"{\"position\":\"");
    out.extend_from_slice(position.as_bytes());
    out.extend_from_slice(b"\",");
}

/// Adds the other members and closes the object.
pub(super) fn finish(
    out: &mut JsonBody,
    region: &Region,
    table: &TableName,
    written: WriteId,
    subject: Subject<'_>,
) -> Result<(), Problem> {
    // Neither name needs escapes.
    let author = written.dot.replica.region;
    out.extend_from_slice(
        format!("\"table\":\"{table}\",\"region\":\"{author}\",\"written_at\":\"").as_bytes(),
    );
    out.extend_from_slice(&rfc3339::format(written.stamp.millis()));
    out.extend_from_slice(b"\",");
    let item = match subject {
        Subject::DroppedTable => {
            out.extend_from_slice(b"\"dropped\":true}");
            return Ok(());
        }
        Subject::Unmatched(item) => {
            out.extend_from_slice(b"\"matches\":false,");
            &Item { version: item.version.clone(), ..Item::absent(item.id.clone()) }
        }
        Subject::Item(item) => {
            match &item.value {
                Some(value) => add_other_author(out, value, written),
                None => out.extend_from_slice(b"\"deleted\":true,"),
            }
            item
        }
    };
    item_json::finish_written(
        out,
        item,
        Form::of_item(region, item),
        &VersionEncoder::local(region).encode(&item.version)?,
    );
    Ok(())
}

/// Names the write that a read shows for `value`, unless it is that of `change`.
fn add_other_author(out: &mut JsonBody, value: &ItemValue, change: WriteId) {
    let shown = match value {
        ItemValue::Json(_, written) | ItemValue::Clamped(_, written) => *written,
        ItemValue::Siblings(siblings) => siblings.last().map_or(change, |(_, written)| *written),
    };
    // The stamps differ if the item keeps the rank of a claim.
    if shown.dot != change.dot {
        let author = shown.dot.replica.region;
        out.extend_from_slice(b"\"value_written_at\":\"");
        out.extend_from_slice(&rfc3339::format(shown.stamp.millis()));
        out.extend_from_slice(format!("\",\"value_written_in\":\"{author}\",").as_bytes());
    }
}
