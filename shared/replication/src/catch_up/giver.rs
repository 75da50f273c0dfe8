//! The leader needs a description of the donor to merge a part of its state.

use tombolo_causality::{Dot, RegionId, VersionVector};

use super::Head;
use crate::reconciler::Span;

/// The region that supplies the state in a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Giver {
    /// Its name.
    pub region: RegionId,
    /// The changes that it had applied at its first part. It may have more by now.
    pub shows: VersionVector,
    /// Its quarantined changes, ascending. Its states exclude their effects.
    pub set_aside: Vec<Dot>,
    /// The key range that a part with items covers.
    pub span: Option<Span>,
}

impl Giver {
    /// Creates a donor that has not reported yet.
    pub fn new(region: RegionId) -> Self {
        Self { region, shows: VersionVector::new(), set_aside: Vec::new(), span: None }
    }

    /// Records the position that `head` reports.
    pub(super) fn says(&mut self, head: &Head) {
        self.shows = head.streams.vector();
        self.set_aside = head.exceptions.dots().collect();
    }

    /// Returns a copy for a part that covers `span`.
    pub(super) fn of_part(&self, span: Option<Span>) -> Self {
        Self { span, ..self.clone() }
    }
}
