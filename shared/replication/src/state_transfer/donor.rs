//! The leader needs a description of the donor to merge a part of its state.

use tombolo_causality::{Dot, RegionId, VersionVector};

use super::StateHead;
use crate::reconciler::Span;

/// The region that supplies the state in a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Donor {
    /// Its name.
    pub region: RegionId,
    /// The changes that it had applied at its first part. It may have more by now.
    pub visible: VersionVector,
    /// Its quarantined changes, ascending. Its states exclude their effects.
    pub quarantined: Vec<Dot>,
    /// The key range that a part with items covers.
    pub span: Option<Span>,
}

impl Donor {
    /// Creates a donor that has not reported yet.
    pub fn new(region: RegionId) -> Self {
        Self { region, visible: VersionVector::new(), quarantined: Vec::new(), span: None }
    }

    pub(super) fn record_head(&mut self, head: &StateHead) {
        self.visible = head.streams.vector();
        self.quarantined = head.exceptions.dots().collect();
    }

    pub(super) fn with_span(&self, span: Option<Span>) -> Self {
        Self { span, ..self.clone() }
    }
}
