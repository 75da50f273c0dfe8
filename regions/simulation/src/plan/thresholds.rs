//! The items of a world have a few elements, so none would be stored in pages or joined beside the leader. Nor would
//! a state file be large.
//!
//! Half of the random worlds therefore lower those thresholds. One region in three keeps the usual ones, so that every
//! comparison checks pages against whole rows.

use tombolo_settings::Settings;
use tombolo_storage::{OverlayOptions, StoreOptions};

use super::WorldPlan;
use crate::Random;
use crate::network::RegionIndex;

impl WorldPlan {
    /// Returns the size of a region's pages, from which all thresholds of large items follow.
    pub(crate) fn page_bytes(&self, region: RegionIndex) -> usize {
        const SIZES: [usize; 3] = [2, 8, OverlayOptions::PAGE_BYTES];
        if !self.has_tiny_thresholds {
            return OverlayOptions::PAGE_BYTES;
        }
        // A scenario must know which region has which size.
        let shift =
            if self.scenario.is_some() { 0 } else { Random::new(self.seed).index(SIZES.len()) };
        SIZES[(region + shift) % SIZES.len()]
    }

    /// Returns the multiple of the cache above which a state file is large.
    pub(crate) fn large_file_caches(&self) -> u64 {
        if self.has_tiny_thresholds { 0 } else { StoreOptions::LARGE_FILE_CACHES }
    }

    /// Makes the cache hold only a few items, and every Redis deletion clear by version.
    pub(crate) fn lower_thresholds(&self, settings: &mut Settings) {
        if self.has_tiny_thresholds {
            settings.overlay.collections_bytes_max = 4 << 10;
            settings.items.removal_bytes_max = 0;
        }
    }
}
