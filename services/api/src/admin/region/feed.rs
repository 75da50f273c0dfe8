//! A region reports how far back its change feed reaches.

use serde::Serialize;
use tombolo_actors::Region;

/// The part of the past that the region's change feed covers.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = FeedExtent))]
pub(super) struct FeedBody {
    /// The age of the oldest position from which the feed continues.
    reach_s: u64,
    /// The value of `changes.retention_s`.
    retention_s: u64,
    /// The size of the journal. It exceeds `bytes_max` while a peer or the state file needs older changes.
    bytes: u64,
    /// The most journal that is kept for the feed now.
    bytes_max: u64,
    /// True if `bytes_max` ends the feed before `retention_s` does. A feed that is still growing is not cut short.
    is_cut_short: bool,
}

impl FeedBody {
    pub(super) fn read(region: &Region) -> Self {
        let extent = region.feed_extent();
        Self {
            reach_s: extent.reach.as_secs(),
            retention_s: region.settings().changes.retention.as_secs(),
            bytes: extent.bytes,
            bytes_max: extent.bytes_max,
            is_cut_short: extent.is_cut_short,
        }
    }
}
