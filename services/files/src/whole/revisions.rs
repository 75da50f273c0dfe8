//! A revision tree has a line for each revision with a body, and each line names the revision's ancestors.
//!
//! A load merges them as a device's push does. Checkpoints have no line: they name places in the feed of the old table.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest as _, Md5};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{
    Attachment, Blob, DataType, DraftAttachment, JsonText, Revision, RevisionBody, RevisionDraft,
    RevisionId, RevisionsState,
};
use tombolo_replication::Key;

use crate::whole::bytes::Base64Bytes;
use crate::whole::line::{LineError, LineJson};
use crate::whole::page::{EXPORT_ITEM_BYTES_MAX, ExportCursor, ExportError, ExportPage};

pub(crate) const DATA_TYPE: DataType = DataType::Revisions;

/// Each page searches the ancestors of this many leaves for the bodies of replaced revisions.
const SEARCHED_LEAVES: usize = 100;
/// The longest name or content type, as below `/couch`.
const LABEL_BYTES: usize = 1 << 10;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RevisionJson<'a> {
    /// The revision's id, and then those of its ancestors.
    path: Vec<String>,
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    deleted: bool,
    #[serde(borrow)]
    body: &'a RawValue,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    attachments: BTreeMap<String, AttachmentJson>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct AttachmentJson {
    content_type: String,
    digest: String,
    revpos: u64,
    data: Base64Bytes,
}

impl ExportPage {
    /// Adds revisions by rising id. So a parent precedes its child, and an edit between two pages is not missed.
    pub(crate) fn add_revisions(
        &mut self,
        key: &Key,
        tree: &RevisionsState,
        first: Option<&str>,
    ) -> Result<Option<ExportCursor>, ExportError> {
        let first: Option<RevisionId> = first.and_then(|id| id.parse().ok());
        let leaves = tree.leaves().map(|leaf| (leaf.id.clone(), &leaf.body));
        let mut bodies: BTreeMap<_, _> = leaves.collect_few();
        if tree.has_replaced_bodies() {
            // A replaced revision that no line names as an ancestor would return as a conflict.
            let ids = tree.leaves().take(SEARCHED_LEAVES).flat_map(|leaf| tree.ancestry(&leaf.id));
            bodies.extend(ids.filter_map(|id| tree.body(&id).map(|body| (id, body))));
        }
        let end_bytes = self.bytes + EXPORT_ITEM_BYTES_MAX;
        for (id, body) in bodies.iter().filter(|(id, _)| Some(*id) >= first.as_ref()) {
            if self.bytes >= end_bytes {
                let revision = Some(id.to_string());
                return Ok(Some(ExportCursor { revision, ..ExportCursor::before(key) }));
            }
            self.add_revision(key, &tree.ancestry(id), body)?;
        }
        Ok(None)
    }

    fn add_revision(
        &mut self,
        key: &Key,
        path: &[RevisionId],
        body: &RevisionBody,
    ) -> Result<(), ExportError> {
        let mut bytes = body.json.as_str().len();
        let mut attachments = BTreeMap::new();
        for (name, attachment) in &body.attachments {
            let Attachment { content_type, digest, revpos, data } = attachment.clone();
            let Some(data) = data.bytes().map(Arc::clone).map(Base64Bytes) else {
                return Err(ExportError::DamagedAttachment { key: key.as_str().to_owned() });
            };
            bytes += size_of::<AttachmentJson>() + name.len() + content_type.len() + data.0.len();
            self.reserve(bytes)?;
            attachments.insert(name.clone(), AttachmentJson { content_type, digest, revpos, data });
        }
        let revision = RevisionJson {
            path: path.iter().map(RevisionId::to_string).collect(),
            deleted: body.is_deleted,
            body: serde_json::from_str(body.json.as_str())?,
            attachments,
        };
        self.push(key, LineJson { revision: Some(revision), ..LineJson::default() }, bytes)
    }
}

impl RevisionJson<'_> {
    pub(crate) fn parse(self) -> Result<Revision, LineError> {
        let path = self.path.iter().map(|id| id.parse()).collect::<Result<_, _>>()?;
        let mut draft = RevisionDraft::new(JsonText::parse(self.body.get().as_bytes())?);
        draft.is_deleted = self.deleted;
        for (name, attachment) in self.attachments {
            if name.is_empty() || name.starts_with('_') || name.len() > LABEL_BYTES {
                return Err(LineError::Malformed("an attachment has an invalid name"));
            }
            draft.attachments.insert(name, DraftAttachment::Inline(attachment.parse()?));
        }
        Ok(RevisionsState::default().replicated(path, draft)?)
    }
}

impl AttachmentJson {
    fn parse(self) -> Result<Attachment, LineError> {
        let Self { content_type, digest, revpos, data: Base64Bytes(data) } = self;
        if content_type.len() > LABEL_BYTES || content_type.contains(char::is_control) {
            return Err(LineError::Malformed("an attachment has an invalid content type"));
        }
        if digest != format!("md5-{}", BASE64_STANDARD.encode(Md5::digest(&data))) {
            return Err(LineError::Malformed("an attachment does not match its digest"));
        }
        Ok(Attachment { content_type, digest, revpos, data: Blob::new(data) })
    }
}
