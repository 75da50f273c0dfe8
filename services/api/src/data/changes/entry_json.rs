//! This module writes an entry of the feed as JSON.
//!
//! The position comes first and is written apart, so that streams can share the rest.

use tombolo_actors::Region;
use tombolo_datatypes::WriteId;
use tombolo_protocol::encode_version;
use tombolo_replication::TableName;
use tombolo_replication::request::Item;

use crate::data::form::Form;
use crate::data::item_json;
use crate::http::long_body::JsonBody;
use crate::http::rfc3339;
use crate::problem::Problem;

/// Opens the object with its position.
pub(super) fn begin(out: &mut Vec<u8>, position: &str) {
    out.extend_from_slice(b"{\"position\":\"");
    out.extend_from_slice(position.as_bytes());
    out.extend_from_slice(b"\",");
}

/// Adds the other members and closes the object. An entry without an item reports a dropped table.
pub(super) fn finish(
    out: &mut JsonBody,
    region: &Region,
    table: &TableName,
    written: WriteId,
    item: Option<&Item>,
) -> Result<(), Problem> {
    // Neither name needs escapes.
    let author = written.dot.replica.region;
    out.extend_from_slice(
        format!("\"table\":\"{table}\",\"region\":\"{author}\",\"written_at\":\"").as_bytes(),
    );
    out.extend_from_slice(&rfc3339::format(written.stamp.millis()));
    let Some(item) = item else {
        out.extend_from_slice(b"\",\"dropped\":true}");
        return Ok(());
    };
    out.extend_from_slice(if item.value.is_some() { b"\"," } else { b"\",\"deleted\":true," });
    item_json::finish_written(
        out,
        item,
        Form::of_item(region, item),
        &encode_version(&item.version)?,
    );
    Ok(())
}
