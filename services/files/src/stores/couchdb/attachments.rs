//! Programs spell an attachment differently: couchbackup writes `contentType`, where CouchDB has `content_type`.
//!
//! A region knows only CouchDB's spelling, so this module translates the others.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tombolo_datatypes::JsonText;

use crate::fault::FileFault;
use crate::members::{find, member, members, object, quoted};
use crate::unknown_members::UnknownMembers;

const TYPE: &str = "content_type";
/// The name of the type in couchbackup's dumps, and in Cloudant's libraries.
const CAMEL_CASE_TYPE: &str = "contentType";

/// CouchDB compresses text attachments. These members then describe its stored bytes, and not those in the dump.
const STORAGE_DETAILS: [&str; 4] = ["digest", "encoding", "encoded_length", "encodedLength"];

/// The members that a region reads.
const KNOWN_MEMBERS: [&str; 6] = [TYPE, "data", "revpos", "length", "stub", "follows"];

/// Returns `attachments` as a region takes them. It fails if one lacks its bytes.
pub(super) fn with_data(attachments: &JsonText) -> Result<JsonText, FileFault> {
    let Some(mut all) = members(attachments) else { return Ok(attachments.clone()) };
    for (name, attachment) in &mut all {
        let mut fields = members(attachment).unwrap_or_default();
        let Some((_, data)) = fields.iter_mut().find(|(name, _)| name == "data") else {
            return Err(FileFault::AttachmentStub { name: name.clone() });
        };
        if let Some(bytes) = buffer_bytes(data) {
            *data = quoted(&STANDARD.encode(bytes));
        }
        if find(&fields, TYPE).is_none()
            && let Some((name, _)) = fields.iter_mut().find(|(name, _)| name == CAMEL_CASE_TYPE)
        {
            TYPE.clone_into(name);
        }
        fields.retain(|(name, _)| !STORAGE_DETAILS.contains(&name.as_str()));
        *attachment = object(&fields);
    }
    Ok(object(&all))
}

/// Counts the members of translated `attachments` that a `revisions` table does not keep.
pub(super) fn count_unknown(attachments: &JsonText, unknown: &mut UnknownMembers) {
    for (_, attachment) in members(attachments).unwrap_or_default() {
        unknown.count_others(&members(&attachment).unwrap_or_default(), &KNOWN_MEMBERS);
    }
}

/// PouchDB dumps an attachment as Node.js writes a buffer: `{"type":"Buffer","data":[104,105]}`.
fn buffer_bytes(data: &JsonText) -> Option<Vec<u8>> {
    serde_json::from_str(member(data, "data")?.as_str()).ok()
}
