//! A batch writes its entries on bounded counters one by one, because each may have to claim or to borrow. Its
//! edits of texts go key by key too.
//!
//! The entries on one key apply in order. Different keys run at the same time.

use std::cell::Cell;
use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use tokio::time::Instant;
use tombolo_datatypes::Operation;
use tombolo_replication::request::{
    EntryResult, ErrorCode, Failure, Guarantees, ItemWrite, WriteOptions, WrittenItem,
};

use super::{Route, in_order};
use crate::client::{Client, ClientContext};
use crate::error::{RequestError, SubmitError};

/// The keys of one batch that are written at the same time.
const CONCURRENT_KEYS: usize = 256;

impl Client<'_> {
    pub(super) async fn write_singly(
        self,
        route: Route,
        writes: &[ItemWrite],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Vec<EntryResult> {
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for (index, write) in writes.iter().enumerate() {
            by_key.entry((&write.table, &write.key)).or_default().push(index);
        }
        let region = self.region;
        let first = self.context.clone();
        let returned_bytes = Cell::new(0);
        let keys = stream::iter(by_key.into_values()).map(async |indices| {
            let mut context = first.clone();
            let entries = indices.into_iter().map(|index| (index, &writes[index]));
            let mut client = Client::new(region, &mut context);
            let results = if route == Route::Texts {
                client.write_text(entries.collect(), options, deadline, &returned_bytes).await
            } else {
                client.write_key(entries, options, deadline).await
            };
            drop(client);
            (context, results)
        });
        let (contexts, results): (Vec<_>, Vec<_>) =
            keys.buffer_unordered(CONCURRENT_KEYS).unzip().await;
        *self.context = contexts.into_iter().reduce(ClientContext::join).unwrap_or(first);
        in_order(results.into_iter().flatten().collect())
    }

    /// Writes the entries on one key. One `below_floor` serves the equal entries after it, which then ask no peer.
    async fn write_key(
        &mut self,
        entries: impl Iterator<Item = (usize, &ItemWrite)>,
        options: &WriteOptions,
        deadline: Instant,
    ) -> Vec<(usize, EntryResult)> {
        let mut results = Vec::new();
        let mut sold_out = None::<(&Operation, Failure)>;
        for (index, write) in entries {
            let known = sold_out.take().filter(|(operation, _)| **operation == write.operation);
            // The leader still sees the entry, because an earlier attempt may have written it.
            let deadline = if known.is_some() { Instant::now() } else { deadline };
            let written = self.write_entry((index, write), options, deadline).await;
            let result = written.map_err(|error| match (error, known) {
                (RequestError::AllowanceExhausted { .. }, Some((_, below_floor))) => below_floor,
                (error, _) => error.failure(),
            });
            let refusal = result.as_ref().err().filter(|it| it.code == ErrorCode::BelowFloor);
            sold_out = refusal.map(|failure| (&write.operation, failure.clone()));
            results.push((index, result));
        }
        results
    }

    pub(in crate::client) async fn write_entry(
        &mut self,
        (index, write): (usize, &ItemWrite),
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<WrittenItem, RequestError> {
        let identity = options
            .identity
            .map(|it| it.of_table(&write.table, [&write.key].into_iter()).of_sub_batch(index));
        let guarantees = Guarantees { timeout: deadline - Instant::now(), ..options.guarantees };
        let options = WriteOptions { guarantees, identity, ..*options };
        let written = Box::pin(self.write(core::slice::from_ref(write), &options)).await?;
        Ok(written.items.into_iter().next().ok_or(SubmitError::Unknown)?)
    }
}
