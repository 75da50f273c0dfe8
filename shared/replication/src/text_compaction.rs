//! These rules say when a region compacts a text, and what it keeps.
//!
//! A compaction ships the whole document. So during edits it waits until they are as large as the rest, or many.
//! The author of the largest update goes first. Other regions wait longer, and so act only if it is away. They
//! never merge compactions alone, so two concurrent ones cannot answer each other for ever.

use core::time::Duration;

use tombolo_causality::RegionId;
use tombolo_datatypes::TextState;
use tombolo_resolvers::DeletedContent;

use crate::TableShape;

/// The number of updates at which a text is compacted during edits.
const BUSY_UPDATES: usize = 2_048;

/// The least size of edits for which a text is compacted during edits, and in a pause.
const BUSY_BYTES: usize = 256 << 10;
const PAUSE_BYTES: usize = 1 << 10;

/// The time without a change after which large edits are compacted, and after which all are.
const PAUSE: Duration = Duration::from_secs(2);
const LONG_PAUSE: Duration = Duration::from_secs(30);

/// The factor by which the other regions' sizes and times exceed those of the first.
const STANDBY_FACTOR: u8 = 3;

/// Returns the fate of deleted content in the texts of a table.
pub fn deleted_content(shape: &TableShape) -> DeletedContent {
    if shape.schema.keep_history { DeletedContent::Kept } else { DeletedContent::Discarded }
}

/// Returns the time without a change after which `own` compacts `text`, or `None` if it never does.
pub fn delay(text: &TextState, own: RegionId, item_bytes_max: usize) -> Option<Duration> {
    let updates = &text.updates;
    let largest = updates.iter().max_by_key(|entry| entry.value.bytes.len())?;
    let is_first = largest.dot.replica.region == own;
    let has_edits = updates.iter().any(|entry| entry.value.merged().is_none());
    if !text.exists() || updates.count() == 1 || !is_first && !has_edits {
        return None;
    }
    let factor = if is_first { 1 } else { STANDBY_FACTOR };
    let base = largest.value.bytes.len();
    let edits = updates.bytes() - base;
    let room = item_bytes_max.saturating_sub(base);
    let busy_bytes = base.max(BUSY_BYTES).min((room / 4).max(base / 64));
    if updates.count() >= BUSY_UPDATES * usize::from(factor)
        || edits >= busy_bytes * usize::from(factor)
    {
        return Some(Duration::ZERO);
    }
    // A small update may free much of a text that is nearly full.
    let is_worthwhile = edits >= (base / 8).max(PAUSE_BYTES) || room < base / 4;
    let pause = if is_worthwhile { PAUSE } else { LONG_PAUSE };
    Some(pause * u32::from(factor))
}

#[cfg(test)]
mod tests {
    use core::iter::repeat_n;

    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, ReplicaId, VersionVector};
    use tombolo_datatypes::{DataType, Delta, ItemState, TextDelta};

    use super::*;

    /// Returns the delays in seconds of the author of `deltas`, and of another region.
    fn delays(deltas: impl IntoIterator<Item = TextDelta>) -> [Option<u64>; 2] {
        let regions = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let mut state = ItemState::new(DataType::Text);
        for (seq, delta) in (1..).zip(deltas) {
            let ctx =
                state.text().unwrap().live.dots(|_| !matches!(delta, TextDelta::Compacted(..)));
            let dot = Dot::new(ReplicaId::new(regions[0], Incarnation(1)), seq);
            state.apply(dot, HybridTimestamp::new(seq, 0), &Delta::new(ctx, delta.into()));
        }
        regions.map(|own| delay(state.text().unwrap(), own, 8 << 20).map(|delay| delay.as_secs()))
    }

    fn edit(bytes: usize) -> TextDelta {
        TextDelta::Edited(vec![1; bytes].into())
    }

    #[test]
    fn larger_edits_are_compacted_sooner_and_other_regions_defer() {
        assert_eq!(delays([edit(1 << 20)]), [None, None]);
        assert_eq!(delays([edit(1 << 20), edit(10)]), [Some(30), Some(90)]);
        assert_eq!(delays([edit(1 << 20), edit(1 << 17)]), [Some(2), Some(6)]);
        assert_eq!(delays([edit(1 << 20), edit(1 << 20)]), [Some(0), Some(6)]);
        assert_eq!(delays(repeat_n(edit(10), BUSY_UPDATES)), [Some(0), Some(6)]);
        assert_eq!(delays([edit(8 << 20), edit(10)]), [Some(2), Some(6)]);
        assert_eq!(delays([edit(10), edit(10), TextDelta::Deleted]), [None, None]);
    }

    #[test]
    fn only_one_region_merges_concurrent_compactions() {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let merger = TextDelta::Compacted([1].into(), VersionVector::from(vec![(replica, 1)]));
        assert_eq!(delays([edit(1), merger.clone(), merger]), [Some(30), None]);
    }
}
