//! A put on an outdated version is answered with the item's siblings. A batch of 10 kB can so return gigabytes.
//!
//! So a batch reserves those items before its first slice. It writes only as many entries as fit half the budget, and
//! its client must send the others again. No item is read for any other kind of entry.

use std::collections::BTreeSet;

use tokio::task::yield_now;
use tombolo_actors::RequestError;
use tombolo_actors::host::reads::{fetch_items, read_head};
use tombolo_causality::TaggedVector;
use tombolo_datatypes::Operation;
use tombolo_memory::{Purpose, Reservation, SMALL_BYTES};
use tombolo_replication::leader::{Condition, ItemCommand};

use super::TableEntries;
use crate::client::call::ClientCall;

/// The memory for the siblings in a batch's results.
pub(super) struct SiblingReservation {
    /// The number of leading entries that it covers, if not all.
    pub(super) entries: Option<usize>,
    pub(super) reservation: Reservation,
}

impl ClientCall<'_> {
    /// Reserves the siblings that `tables` will return. Returns `None` if they count as part of the connection.
    pub(super) async fn reserve_siblings(
        &mut self,
        tables: &[TableEntries],
    ) -> Result<Option<SiblingReservation>, RequestError> {
        let budget = self.region.memory();
        let bytes_max = self.region.settings().memory_shares().budget_bytes / 2;
        let view = self.region.data().view();
        let puts = versioned_puts(tables);
        fetch_items(&view, puts.iter().map(|(_, entry, _)| &entry.item)).await?;
        let mut counted = BTreeSet::new();
        let mut bytes = 0;
        let mut entries = None;
        for (place, ItemCommand { item, .. }, versions) in puts {
            if counted.contains(item) {
                continue;
            }
            let Some(head) = read_head(&view, item).await? else { continue };
            if head.memory_bytes > SMALL_BYTES {
                // Decoding a large row may have taken long, so let this worker's other tasks run.
                yield_now().await;
            }
            if versions.iter().any(|version| version.vector.descends(&head.context)) {
                continue;
            }
            if bytes > SMALL_BYTES && bytes + head.memory_bytes > bytes_max {
                entries = Some(place);
                break;
            }
            counted.insert(item);
            bytes += head.memory_bytes;
        }
        drop(view);
        if bytes <= SMALL_BYTES {
            return Ok(None);
        }
        let reservation = self.context.account(budget).reserve(Purpose::Work, bytes).await?;
        Ok(Some(SiblingReservation { entries, reservation }))
    }
}

/// Lists the entries that may leave siblings, each with its place in the leader's order and its versions.
fn versioned_puts(tables: &[TableEntries]) -> Vec<(usize, &ItemCommand, &[TaggedVector])> {
    let mut puts = Vec::new();
    let mut place = 0;
    for entries in tables {
        for entry in &entries.command.items {
            if entries.keeps_siblings()
                && matches!(entry.operation, Operation::Put(_))
                && let Some(Condition::Versions(versions)) = &entry.condition
            {
                puts.push((place, entry, &versions[..]));
            }
            place += 1;
        }
    }
    puts
}
