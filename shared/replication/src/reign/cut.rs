//! A cut voids the tentative writes that a former home made and its successor began without.
//!
//! Agreed changes do not depend on writes, so a void write can arrive long after its cut. A table therefore forgets a
//! cut in two steps. The change that announces a horizon with the fence follows all writes that the cut can void. Once
//! a later horizon includes that change, every member has applied them, and the cut may go.

use tombolo_causality::Dot;

use super::{Holder, Reign, ReignEnd, Takeover};
use crate::AgreedHorizon;

/// The progress of a cut towards being forgotten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// The former home may not know of the cut yet, and may go on writing.
    Open,
    /// This change follows all writes of the former reign. It announced a horizon that includes the fence.
    Closed(Dot),
}

impl ReignEnd {
    /// Returns true if `dot` is void, provided that it is a tentative write of this reign.
    pub(crate) fn voids(&self, dot: Dot) -> bool {
        self.cut.is_some() && self.replica == dot.replica && dot.seq > self.accepted
    }
}

impl Reign {
    /// The most cuts that a table keeps, so that its definition fits an agreed change. With that many, a
    /// failover merges stranded writes.
    pub const CUTS_MAX: usize = 512;

    /// Returns true if the answers of `counted` of the `members` cannot have missed an acknowledged write.
    ///
    /// A cut can need more answers than a takeover: the regions that held a write may have been removed,
    /// and a single copy may have been lost with its directory.
    pub fn may_cut(&self, takeover: Takeover, counted: usize, members: usize) -> bool {
        self.holder.is_some_and(|Holder { redundancy, .. }| {
            !self.may_strand(takeover)
                && redundancy.copies > 1
                && counted + redundancy.copies > members.max(redundancy.members)
        })
    }

    /// Returns true if a cut has voided the tentative write `dot` of `epoch`.
    pub fn has_voided(&self, epoch: u32, dot: Dot) -> bool {
        self.ends.iter().any(|end| end.epoch == epoch && end.voids(dot))
    }

    /// Adds the end of a reign, and forgets old ends that have no cut.
    pub(super) fn record_end(&mut self, mut end: ReignEnd) {
        if self.ends.iter().filter(|end| end.cut.is_some()).count() >= Self::CUTS_MAX {
            end.cut = None;
        }
        self.ends.push(end);
        let old = self.ends.len().saturating_sub(Self::ENDS_MAX);
        self.ends.extract_if(..old, |end| end.cut.is_none()).for_each(drop);
    }

    /// Advances the cuts to the collection horizon, and forgets the old ones that are no longer needed.
    pub fn collect_cuts(&mut self, AgreedHorizon { horizon, by, .. }: &AgreedHorizon) {
        for end in &mut self.ends {
            if end.cut == Some(Cut::Open) && end.fenced_by.is_some_and(|it| horizon.contains(&it)) {
                end.cut = Some(Cut::Closed(*by));
            }
        }
        let old = self.ends.len().saturating_sub(Self::ENDS_MAX);
        let is_applied =
            |end: &mut ReignEnd| matches!(end.cut, Some(Cut::Closed(by)) if horizon.contains(&by));
        for end in self.ends.extract_if(..old, is_applied) {
            self.forgotten = end.epoch;
        }
    }
}
