//! A revision lies in a cell of its own, but clients see it as a value of the whole item.

use tombolo_datatypes::{Path, RevisionId};
use tombolo_resolvers::ResolverKind;

use super::ConflictRecord;

impl ConflictRecord {
    /// Returns the losing leaf, if the item is a revision tree.
    pub fn revision(&self) -> Option<RevisionId> {
        revision_at(self.element.as_ref()?, self.resolver)
    }
}

/// True if `cell` is the root, or holds a revision.
pub(super) fn is_whole_item(cell: Option<&Path>, resolver: ResolverKind) -> bool {
    cell.is_none_or(|path| revision_at(path, resolver).is_some())
}

fn revision_at(path: &Path, resolver: ResolverKind) -> Option<RevisionId> {
    // A set's element may look like a revision, but no set has this resolver.
    if resolver == ResolverKind::Merge { RevisionId::of_path(path) } else { None }
}
