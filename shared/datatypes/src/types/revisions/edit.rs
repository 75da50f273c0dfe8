//! A caller builds a revision on the state that it has read, and so knows the id before it writes.
//!
//! The result holds the bytes of all its stubs, so it stays whole whatever the item drops meanwhile. The leader
//! only checks the parent again.

use core::cell::LazyCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::CollectFew as _;

use super::{
    Attachment, Revise, Revision, RevisionBody, RevisionError, RevisionId, RevisionsState,
};
use crate::{JsonText, json};

/// An error quotes this much of a name.
const QUOTED_CHARS: usize = 80;

/// The content of a revision, as a client sends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RevisionDraft {
    /// True if the revision ends its branch.
    pub is_deleted: bool,
    /// An object, none of whose names starts with an underscore.
    pub json: JsonText,
    /// The attachments by name.
    pub attachments: BTreeMap<String, DraftAttachment>,
}

/// An attachment, as a client sends it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DraftAttachment {
    /// It comes with its bytes. A `revpos` of 0 means this revision, and a local edit ignores any other.
    Inline(Attachment),
    /// The nearest ancestor with a body has it under this name, or some revision has its digest.
    Stub {
        /// The digest, if the client names one.
        digest: Option<String>,
    },
}

impl RevisionDraft {
    /// Returns a live revision without attachments.
    pub fn new(json: JsonText) -> Self {
        Self { is_deleted: false, json, attachments: BTreeMap::new() }
    }

    /// Returns a deletion without content.
    pub fn deletion() -> Self {
        Self { is_deleted: true, ..Self::new(JsonText::from_checked("{}")) }
    }
}

impl RevisionBody {
    /// Returns the same content for a child, with each attachment as a stub.
    pub fn to_draft(&self) -> RevisionDraft {
        let stub = |name: &String| (name.clone(), DraftAttachment::Stub { digest: None });
        let attachments = self.attachments.keys().map(stub).collect_few();
        RevisionDraft { is_deleted: self.is_deleted, json: self.json.clone(), attachments }
    }
}

impl RevisionsState {
    /// The most ids of a replicated path that count. Those beyond the tree's depth only find the leaf that it continues.
    pub const PATH_IDS_MAX: usize = 10_000;

    /// Builds a local edit of the leaf `parent`. Without one, it creates the document, or continues a deleted one.
    pub fn edit(
        &self,
        parent: Option<&RevisionId>,
        draft: RevisionDraft,
    ) -> Result<(RevisionId, Revise), RevisionError> {
        if let Some(parent) = parent {
            let leaf = self.leaf(parent).ok_or(RevisionError::Conflict)?;
            let revision = self.child(Some(&leaf.id), draft)?;
            return Ok((revision.id.clone(), Revise::Edit(revision)));
        }
        if self.live_winner().is_some() {
            return Err(RevisionError::Conflict);
        }
        let revision = self.on_winner(draft)?;
        Ok((revision.id.clone(), Revise::Create(revision)))
    }

    /// Builds a revision that another replica has made. `path` lists its id, then its ancestors.
    pub fn replicated(
        &self,
        mut path: Vec<RevisionId>,
        draft: RevisionDraft,
    ) -> Result<Revision, RevisionError> {
        path.truncate(Self::PATH_IDS_MAX);
        let is_consecutive =
            path.is_sorted_by(|child, parent| child.generation() == parent.generation() + 1);
        if path.is_empty() || !is_consecutive {
            return Err(RevisionError::InvalidPath);
        }
        let id = path.remove(0);
        let revpos =
            |sent| if (1..id.generation()).contains(&sent) { sent } else { id.generation() };
        let body = self.resolve(draft, &path, revpos)?;
        Ok(Revision { id, ancestors: path, body })
    }

    /// Builds a local edit, without checking `parent`.
    pub(super) fn child(
        &self,
        parent: Option<&RevisionId>,
        draft: RevisionDraft,
    ) -> Result<Revision, RevisionError> {
        let ancestors = Vec::from_iter(parent.cloned());
        let body = self.resolve(draft, &ancestors, |_| RevisionId::generation_after(parent))?;
        Ok(Revision { id: RevisionId::of_edit(parent, &body)?, ancestors, body })
    }

    /// Validates a draft, and replaces its stubs. `revpos` corrects that of an attachment which is not inherited.
    fn resolve(
        &self,
        RevisionDraft { is_deleted, json, attachments }: RevisionDraft,
        ancestors: &[RevisionId],
        revpos: impl Fn(u64) -> u64,
    ) -> Result<Arc<RevisionBody>, RevisionError> {
        check_fields(&json)?;
        let base = LazyCell::new(|| ancestors.iter().find_map(|id| self.body(id)));
        let by_digest = LazyCell::new(|| {
            let all = self.index.bodies().flat_map(|revision| revision.body.attachments.values());
            all.map(|attachment| (&attachment.digest, attachment))
                .collect_few::<BTreeMap<&String, &Attachment>>()
        });
        let find = |name: &str, digest: Option<String>| {
            if let Some(inherited) = base.and_then(|body| body.attachments.get(name))
                && digest.as_ref().is_none_or(|sent| *sent == inherited.digest)
            {
                return Some(inherited.clone());
            }
            let other = *by_digest.get(&digest?)?;
            Some(Attachment { revpos: revpos(0), ..other.clone() })
        };
        let mut resolved = BTreeMap::new();
        for (name, sent) in attachments {
            let attachment = match sent {
                DraftAttachment::Inline(inline) => {
                    Attachment { revpos: revpos(inline.revpos), ..inline }
                }
                DraftAttachment::Stub { digest } => find(&name, digest)
                    .ok_or_else(|| RevisionError::MissingStub { name: shortened(&name) })?,
            };
            resolved.insert(name, attachment);
        }
        Ok(Arc::new(RevisionBody { is_deleted, json, attachments: resolved }))
    }
}

fn check_fields(json: &JsonText) -> Result<(), RevisionError> {
    let mut fields = json::members(json.as_str()).ok_or(RevisionError::NotAnObject)?;
    match fields.find(|(name, _)| name.starts_with('_')) {
        Some((name, _)) => Err(RevisionError::ReservedField { name: shortened(&name) }),
        None => Ok(()),
    }
}

fn shortened(name: &str) -> String {
    name.chars().take(QUOTED_CHARS).collect()
}
