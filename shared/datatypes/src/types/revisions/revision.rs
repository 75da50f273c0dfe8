//! A revision is one version of a document: its ancestry, its JSON and its attachments.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Blob, RevisionId, RevisionsState};
use crate::JsonText;

/// The encoded size of an attachment, besides its texts and its bytes.
pub(super) const ATTACHMENT_BYTES: usize = 80;
/// The encoded size of a link, besides its two hashes.
const LINK_BYTES: usize = 64;
/// The most that a deletion may be larger than the leaf that it ends, as for the edits that a device made before it.
const DELETION_BYTES_MAX: usize = 2 << 10;

/// A validated revision that is ready to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revision {
    pub(super) id: RevisionId,
    /// The ids of the revision's ancestors, beginning with its parent.
    pub(super) ancestors: Vec<RevisionId>,
    pub(super) body: Arc<RevisionBody>,
}

/// The content of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RevisionBody {
    /// True if the revision ends its branch.
    pub is_deleted: bool,
    /// An object, none of whose names starts with an underscore.
    pub json: JsonText,
    /// The attachments by name.
    pub attachments: BTreeMap<String, Attachment>,
}

/// A file that belongs to a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attachment {
    /// The media type.
    pub content_type: String,
    /// The digest that clients see, such as `md5-…`. The protocol's server computes it.
    pub digest: String,
    /// The generation that last changed the attachment.
    pub revpos: u64,
    /// The bytes.
    pub data: Blob,
}

/// The reason why a revision was not written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RevisionError {
    /// The edit does not continue a leaf.
    #[error("the document has changed since that revision")]
    Conflict,
    /// A stub names an attachment that the document lacks.
    #[error("attachment {name:?} is a stub, but the document has no such attachment")]
    MissingStub {
        /// The start of the attachment's name.
        name: String,
    },
    /// The id is malformed.
    #[error(
        "a revision must be a positive number, a dash and 1 to {} bytes of plain text",
        RevisionId::HASH_BYTES_MAX
    )]
    InvalidId,
    /// The ancestry is empty, or skips a generation.
    #[error("a revision's history must list consecutive generations, the latest first")]
    InvalidPath,
    /// The JSON is of another kind.
    #[error("a document must be a JSON object")]
    NotAnObject,
    /// CouchDB's clients would refuse the document, and stop replicating.
    #[error("field {name:?} is reserved: top-level names cannot start with an underscore")]
    ReservedField {
        /// The start of the field's name.
        name: String,
    },
    /// The key is not for this kind of write.
    #[error(
        "the key is reserved: it cannot start with `_`, except for `_design/`, or name a checkpoint"
    )]
    ReservedKey,
    /// The document takes new attachments again after the next collection of tombstones.
    #[error(
        "the document's replaced attachments would exceed {bytes_max} bytes; they stay until every member has seen \
         them replaced, so retry, and bring back or remove any absent member"
    )]
    AwaitsCollection {
        /// The limit.
        bytes_max: usize,
    },
    /// The item already is as the operation would leave it.
    #[error("the document already has these revisions")]
    Unchanged,
}

impl Revision {
    /// Returns the id.
    pub fn id(&self) -> &RevisionId {
        &self.id
    }

    /// Returns the content.
    pub fn body(&self) -> &RevisionBody {
        &self.body
    }

    /// Estimates what it adds to a change if the document is new.
    pub fn bytes(&self) -> usize {
        self.bytes_with(&self.ancestors)
    }

    /// Returns the live leaf of `tree` that it deletes, if it stores hardly more than that leaf.
    pub(crate) fn deleted_leaf(&self, tree: &RevisionsState) -> Option<&RevisionId> {
        let mut ancestors = self.ancestors.iter().enumerate();
        let (place, leaf) =
            ancestors.find_map(|(place, id)| Some((place, &tree.leaf(id)?.body)))?;
        let is_small =
            self.bytes_with(&self.ancestors[..place]) <= leaf.content_bytes() + DELETION_BYTES_MAX;
        (self.body.is_deleted && !leaf.is_deleted && is_small).then(|| &self.ancestors[place])
    }

    /// Estimates the size of its body, and of the links to `ancestors`.
    fn bytes_with(&self, ancestors: &[RevisionId]) -> usize {
        let ids = ancestors.iter().chain([&self.id]);
        self.body.bytes() + ids.map(|id| LINK_BYTES + 2 * id.hash().len()).sum::<usize>()
    }
}

impl RevisionBody {
    /// Returns the size of the JSON, and of the attachments with their names and media types.
    pub fn content_bytes(&self) -> usize {
        let attachments = self.attachments.iter().map(|(name, attachment)| {
            name.len() + attachment.content_type.len() + attachment.data.length()
        });
        self.json.as_str().len() + attachments.sum::<usize>()
    }

    pub(super) fn blobs(&self) -> impl Iterator<Item = &Blob> {
        self.attachments.values().map(|attachment| &attachment.data)
    }

    /// Estimates the encoded size from above.
    pub(super) fn bytes(&self) -> usize {
        self.text_bytes() + self.blobs().map(Blob::held_bytes).sum::<usize>()
    }

    /// Does [`Self::bytes`] without the blobs.
    pub(super) fn text_bytes(&self) -> usize {
        let attachments = self.attachments.iter().map(|(name, attachment)| {
            ATTACHMENT_BYTES + name.len() + attachment.content_type.len() + attachment.digest.len()
        });
        self.json.as_str().len() + attachments.sum::<usize>()
    }

    /// Passes all that makes two edits different to `part`.
    pub(super) fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        part(&[u8::from(self.is_deleted)]);
        part(self.json.as_str().as_bytes());
        for (name, attachment) in &self.attachments {
            part(name.as_bytes());
            part(attachment.content_type.as_bytes());
            part(attachment.data.hash());
        }
    }
}
