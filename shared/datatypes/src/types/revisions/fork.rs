//! A change that is reauthored after a fork carries the bytes behind its stubs.
//!
//! The other regions did not wait for it, so they may have removed and collected them.

use std::collections::BTreeSet;

use tombolo_causality::CollectFew as _;

use super::{Blob, RevisionWrite, RevisionsState};
use crate::{Delta, DeltaBody};

impl RevisionsState {
    /// Replaces the stubs of those bodies in `delta` that this state still has. `admit` decides on each blob once.
    pub fn embed_blobs(&self, delta: &mut Delta, mut admit: impl FnMut(&Blob) -> bool) {
        let DeltaBody::Revisions(delta) = &mut delta.body else { return };
        let writes = delta.touched.values().filter_map(|touch| touch.content.as_ref());
        let kept = writes
            .filter(|write| matches!(write, RevisionWrite::Body(id, _) if self.body(id).is_some()));
        let mut needed: BTreeSet<_> =
            kept.flat_map(RevisionWrite::blobs).map(|blob| *blob.hash()).collect_few();
        for write in delta.touched.values_mut().filter_map(|touch| touch.content.as_mut()) {
            *write = write.map_blobs(|blob| {
                let is_missing = needed.remove(blob.hash()) && blob.bytes().is_none();
                match self.index.blob(blob) {
                    Some(whole) if is_missing && admit(whole) => whole.clone(),
                    _ => blob.clone(),
                }
            });
        }
    }
}
