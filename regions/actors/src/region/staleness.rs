//! A region's staleness bounds the age of the writes that it may lack.
//!
//! Each link measures it. A peer answers a heartbeat with its version vector. Once this region has applied
//! that vector, it has every write that the peer had acknowledged before the heartbeat was sent. Wall clocks
//! play no part.

use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::read_router::ReadRouter;

use super::Region;
use crate::clock::monotonic_ms;

/// The highest staleness against any member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Staleness {
    /// The member with that staleness, or `None` without peers.
    pub(super) behind: Option<RegionId>,
    /// The age of the oldest write that may be missing, in ms; `u64::MAX` before the member's first answer.
    pub(super) ms: u64,
}

impl Staleness {
    const NONE: Self = Self { behind: None, ms: 0 };
}

impl Region {
    /// Returns the staleness of a view with the given vector, if the request bounds it.
    pub(super) fn staleness(&self, router: &ReadRouter, applied: &VersionVector) -> Staleness {
        if !router.is_bounded() {
            return Staleness::NONE;
        }
        let (own, now_ms) = (self.name(), monotonic_ms());
        let members = self.members();
        let others = members.members().iter().map(|member| member.region);
        let of_others = others.filter(|region| *region != own).map(|region| {
            let ms = self.0.links.get(&region).map_or(u64::MAX, |link| {
                let mut facts = link.facts();
                facts.staleness.record_visible(applied);
                // Add one, because times are truncated to whole ms.
                facts.staleness.at(now_ms).saturating_add(1)
            });
            Staleness { behind: Some(region), ms }
        });
        of_others.max_by_key(|staleness| staleness.ms).unwrap_or(Staleness::NONE)
    }
}
