//! Two regions each add to a cart that has expired. Each first deletes the old cart, and ordinary deletions would
//! hide the other's additions. So the tombstone of such a deletion is an *expiry*, and a write need only have seen one.
//!
//! A write that has seen none builds on the old cart, and its share of a counter includes the old total. It is hidden.
//!
//! A region that has collected the old cart writes no expiry, but creates the document. Such a creation turns the
//! expiries off, because collection has waited for every write to the old cart. A region that never had the cart
//! looks the same, and a late write to the old cart then shows. To tell the two apart, every field of every document
//! would have to name its creation.
//!
//! Beside an explicit deletion or a claim, an expiry counts as an ordinary deletion.

use super::field::Field;
use super::{FieldKind, FieldWrite, Tree};
use crate::{CellEntry, Delta, DeltaBody, Live, Path};

impl Delta {
    /// Turns the deletion of an expired document into an expiry. The deletions of other types stay as they are.
    pub fn mark_as_expiry(&mut self) {
        if let DeltaBody::Document(delta) = &mut self.body
            && let Some(touch) = delta.touched.get_mut(&Path::document().deletions())
            && let Some(tombstone) = &mut touch.content
        {
            tombstone.kind = FieldKind::Expiry;
        }
    }
}

impl Live<FieldWrite> {
    /// True if no tombstone of this cell is an explicit deletion.
    pub(super) fn has_only_expiries(&self) -> bool {
        self.all().all(|tombstone| tombstone.value.kind == FieldKind::Expiry)
    }
}

impl Tree {
    /// Returns the expiries of which a write must have seen one, or `None` if they hide nothing.
    pub(super) fn expiries(&self) -> Option<&Live<FieldWrite>> {
        if !self.cells.has_tombstones() {
            return None;
        }
        let document = Path::document();
        let expiries = self.tombstones(&document).filter(|cell| cell.has_only_expiries())?;
        let markers = self.cells.get(&document).into_iter().flat_map(Live::all);
        let mut creations = markers.filter(|marker| marker.is_in_effect());
        creations.all(|creation| has_seen_any(creation, expiries)).then_some(expiries)
    }
}

impl Field<'_> {
    /// True if `entry` was written to the document that has expired.
    pub(super) fn is_expired(&self, entry: &CellEntry<FieldWrite>) -> bool {
        self.expiries.is_some_and(|expiries| !has_seen_any(entry, expiries))
    }
}

fn has_seen_any(entry: &CellEntry<FieldWrite>, expiries: &Live<FieldWrite>) -> bool {
    expiries.all().any(|expiry| entry.has_seen(&expiry.dot))
}
