//! Some entries of a batch cannot share a message to the leader, because each may first wait for something else.
//!
//! Their data type's [`KeyWriter`] gets the entries on each key in order. Different keys run at the same time.

use core::cell::Cell;
use core::iter::zip;
use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use tokio::time::Instant;
use tombolo_actors::{RequestError, SubmitError};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::request::{EntryResult, Guarantees, ItemWrite, WriteOptions, WrittenItem};

use super::in_order;
use crate::client::data_types::KeyWriter;
use crate::client::{Client, ClientContext};

/// The keys of one batch that are written at the same time.
const CONCURRENT_KEYS: usize = 256;

/// An entry with its place in the part.
pub(in crate::client) struct PlacedWrite<'a> {
    index: usize,
    pub(in crate::client) write: &'a ItemWrite,
}

impl PlacedWrite<'_> {
    /// Derives the entry's own identity from that of its batch.
    pub(in crate::client) fn identity(&self, batch: &WriteOptions) -> Option<RequestIdentity> {
        Some(entry_identity(batch.identity?, self.index, self.write))
    }
}

/// Derives the identity of the entry at `index` of a part from that of its `batch`.
pub(in crate::client) fn entry_identity(
    batch: RequestIdentity,
    index: usize,
    write: &ItemWrite,
) -> RequestIdentity {
    batch.of_table(&write.table, [&write.key].into_iter()).of_sub_batch(index)
}

impl Client<'_> {
    pub(super) async fn write_by_key(
        self,
        key_writer: KeyWriter,
        writes: &[ItemWrite],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Vec<EntryResult> {
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for (index, write) in writes.iter().enumerate() {
            by_key
                .entry((&write.table, &write.key))
                .or_default()
                .push(PlacedWrite { index, write });
        }
        let region = self.region;
        let initial = self.context.clone();
        let returned_bytes = Cell::new(0);
        let keys = stream::iter(by_key.into_values()).map(async |entries| {
            let mut context = initial.clone();
            let client = Client::new(region, &mut context);
            let results =
                key_writer.write(client, &entries, options, deadline, &returned_bytes).await;
            let indices = entries.into_iter().map(|entry| entry.index);
            (context, zip(indices, results))
        });
        let (contexts, results): (Vec<_>, Vec<_>) =
            keys.buffer_unordered(CONCURRENT_KEYS).unzip().await;
        *self.context = contexts.into_iter().reduce(ClientContext::join).unwrap_or(initial);
        in_order(results.into_iter().flatten().collect())
    }

    /// Writes an entry as a change of its own.
    pub(in crate::client) async fn write_entry(
        &mut self,
        entry: &PlacedWrite<'_>,
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<WrittenItem, RequestError> {
        let guarantees = Guarantees { timeout: deadline - Instant::now(), ..options.guarantees };
        let options = WriteOptions { guarantees, identity: entry.identity(options), ..*options };
        let written = Box::pin(self.write(core::slice::from_ref(entry.write), &options)).await?;
        Ok(written.items.into_iter().next().ok_or(SubmitError::Unknown)?)
    }
}
