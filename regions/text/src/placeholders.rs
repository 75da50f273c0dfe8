//! yrs cannot read all that Yjs writes, such as half an emoji in an attribute, or an XML hook.
//!
//! It needs only strings and the places of other content. So it gets a placeholder for each other value. Nothing
//! that yrs has read is ever stored.

use crate::InvalidUpdate;
use crate::lib0::{Reader, write_bytes};
use crate::update_reader::UpdateReader;
use crate::update_writer::UpdateWriter;
use crate::validate::ContentRules;
use crate::validate::content::{
    BINARY, EMBED, FORMAT, JSON_VALUES, SUBDOCUMENT, TYPE, VALUES, shared_type,
};
use crate::validate::value::tag;

/// Returns the update of a [`Difference`](crate::Difference) with placeholders for its values.
pub fn with_placeholders(update: &[u8]) -> Result<Vec<u8>, InvalidUpdate> {
    let mut reader = UpdateReader::new(update, ContentRules::Extent)?;
    let mut writer = UpdateWriter::default();
    while let Some(block) = reader.next_block()? {
        match block.kind {
            VALUES | JSON_VALUES | BINARY | SUBDOCUMENT => {
                let nulls: Vec<_> = (0..block.count()).map(|_| tag::NULL).collect();
                writer.push(&block.with_content(VALUES, &nulls));
            }
            EMBED => writer.push(&block.with_content(EMBED, b"\x04true")),
            TYPE => writer.push(&block.with_content(TYPE, &[shared_type::MAP])),
            FORMAT => writer.push(&block.with_content(FORMAT, &quoted_format(block.content)?)),
            _ => writer.push(&block),
        }
    }
    Ok(writer.finish(reader.rest()))
}

/// A deletion removes the formats that it leaves without effect. For that yrs compares their values, and knows that
/// `null` ends a format. Every other value becomes a string.
fn quoted_format(content: &[u8]) -> Result<Vec<u8>, InvalidUpdate> {
    let mut reader = Reader(content);
    let attribute = reader.bytes()?;
    let json = reader.string()?.trim();
    let value = serde_json::Value::from((json != "null").then_some(json));
    let mut out = Vec::new();
    write_bytes(&mut out, attribute);
    write_bytes(&mut out, value.to_string().as_bytes());
    Ok(out)
}
