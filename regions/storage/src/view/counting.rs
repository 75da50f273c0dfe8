//! A donor counts its state in steps, so that a recipient can tell its progress. No row is decoded.

use tombolo_replication::index::Direction;
use tombolo_replication::reconciler::Span;
use tombolo_replication::state_transfer::PartSelector;

use super::listing::range;
use super::{ListingLimits, View};
use crate::StorageError;
use crate::keys::item_bytes::{key_of, table_bytes};
use crate::keys::merge::{Source, merge};

impl View {
    /// Counts the first items of `part` within `limits`, or all idempotency records. Returns the selector of the rest.
    pub fn count_part(
        &self,
        part: PartSelector,
        limits: ListingLimits,
    ) -> Result<(u64, Option<PartSelector>), StorageError> {
        match part {
            PartSelector::StateHead => Ok((0, None)),
            PartSelector::Items(span) => self.count_items(span, limits.items_max),
            PartSelector::Requests { .. } => Ok((self.ledger_use().records as u64, None)),
        }
    }

    fn count_items(
        &self,
        mut span: Span,
        items_max: usize,
    ) -> Result<(u64, Option<PartSelector>), StorageError> {
        let keys = range(&span).bytes().under(&table_bytes(&span.table));
        let mut sources: Vec<Source<'_, usize>> = Vec::new();
        for layer in &self.layers {
            sources.push(Box::new(layer.iter(&keys, self.commit).map(|(key, _)| Ok((key, 0)))));
        }
        sources.push(self.snapshot.row_sizes(&keys)?);
        let mut count = 0;
        for row in merge(sources, Direction::Ascending) {
            let (key, _) = row?;
            count += 1;
            if count == items_max as u64 {
                return Ok((count, span.split_after(&key_of(&key)?).map(PartSelector::Items)));
            }
        }
        Ok((count, None))
    }
}
