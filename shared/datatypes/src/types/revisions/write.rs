//! The cells of a revision tree hold bodies, links and released blobs.
//!
//! | path | content |
//! |---|---|
//! | `"2-b"` | the body of that revision |
//! | `"^2-b"` | the link to its parent |
//! | `"~{hash}"` | a released blob |
//!
//! A cell has several writes if regions have stored one revision concurrently.

use std::sync::Arc;

use super::{Blob, RevisionBody, RevisionId};
use crate::{Content, Effect, Operation, Path, Presence, VisibleValue, memory};

/// The encoded size of a blob without its bytes.
const STUB_BYTES: usize = 48;

/// One write to a cell of a revision tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RevisionWrite {
    /// A revision and its content.
    Body(RevisionId, Arc<RevisionBody>),
    /// A revision and its parent.
    Link(RevisionId, RevisionId),
    /// The blob of a removed body. A concurrent edit may still name it by a stub, so it stays as a tombstone
    /// until every region has applied the removal.
    Released(Blob),
}

impl RevisionId {
    /// Returns the revision whose body or link lies at `path`.
    pub fn of_path(path: &Path) -> Option<Self> {
        path.text().as_str().trim_matches('"').trim_start_matches('^').parse().ok()
    }

    pub(super) fn body_path(&self) -> Path {
        Path::from_checked(&format!("\"{self}\""))
    }

    pub(super) fn link_path(&self) -> Path {
        Path::from_checked(&format!("\"^{self}\""))
    }
}

impl RevisionWrite {
    /// Returns the path of its cell.
    pub fn path(&self) -> Path {
        match self {
            Self::Body(id, _) => id.body_path(),
            Self::Link(id, _) => id.link_path(),
            Self::Released(blob) => blob.path(),
        }
    }

    /// Returns the blobs that it holds or names.
    pub fn blobs(&self) -> impl Iterator<Item = &Blob> {
        let (body, released) = match self {
            Self::Body(_, body) => (Some(&**body), None),
            Self::Link(..) => (None, None),
            Self::Released(blob) => (None, Some(blob)),
        };
        body.into_iter().flat_map(RevisionBody::blobs).chain(released)
    }

    /// Returns the write with each blob replaced, in the order of [`Self::blobs`].
    pub(super) fn map_blobs(&self, mut map: impl FnMut(&Blob) -> Blob) -> Self {
        match self {
            Self::Body(id, body) if !body.attachments.is_empty() => {
                let mut body = RevisionBody::clone(body);
                body.attachments
                    .values_mut()
                    .for_each(|attachment| attachment.data = map(&attachment.data));
                Self::Body(id.clone(), Arc::new(body))
            }
            Self::Body(..) | Self::Link(..) => self.clone(),
            Self::Released(blob) => Self::Released(map(blob)),
        }
    }

    /// Passes what its path does not tell to `part`.
    pub(super) fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        match self {
            Self::Body(_, body) => body.digest(part),
            Self::Link(_, parent) => part(parent.hash().as_bytes()),
            Self::Released(_) => {}
        }
        self.blobs().for_each(|blob| part(&[u8::from(blob.bytes().is_some())]));
    }
}

impl Content for RevisionWrite {
    /// A conflict is settled by further revisions, never by a decision.
    const CAN_LOSE: bool = false;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, _: Option<&'a Path>) -> Effect<'a> {
        match self {
            Self::Body(_, body) => body.effect(),
            Self::Link(..) => Effect::Part,
            Self::Released(_) => Effect::Removal,
        }
    }

    fn side(&self) -> Presence {
        if matches!(self, Self::Released(_)) { Presence::Removed } else { Presence::Added }
    }

    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        None
    }

    /// Bodies share their blobs, so the index counts those.
    fn heap_bytes(&self) -> usize {
        let of_id = |id: &RevisionId| memory::shared(id.hash().len());
        match self {
            Self::Body(id, body) => {
                let attachments = body.attachments.iter().flat_map(|(name, attachment)| {
                    [name, &attachment.content_type, &attachment.digest]
                });
                let texts: usize = attachments.map(|text| memory::allocated(text.len())).sum();
                of_id(id)
                    + memory::shared(size_of::<RevisionBody>())
                    + body.json.memory_bytes()
                    + memory::of_btree(&body.attachments)
                    + texts
            }
            Self::Link(id, parent) => of_id(id) + of_id(parent),
            Self::Released(blob) => memory::shared(blob.held_bytes()),
        }
    }

    fn json_bytes(&self) -> usize {
        match self {
            Self::Body(_, body) => body.bytes(),
            Self::Link(_, parent) => parent.hash().len(),
            Self::Released(blob) => STUB_BYTES + blob.held_bytes(),
        }
    }

    fn agrees_with(&self, _: &Self) -> bool {
        true
    }
}

impl RevisionBody {
    pub(super) fn effect(&self) -> Effect<'_> {
        if self.is_deleted {
            Effect::Removal
        } else {
            Effect::Value(VisibleValue::Json(&self.json))
        }
    }
}
