//! A write has one record in the ledger, but a part of a batch has many, and they arrive one by one.
//!
//! A region that has only some of them cannot repeat the answer. It must not pass the part on either, if it has
//! written them itself.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use tombolo_actors::SubmitError;
use tombolo_replication::Key;
use tombolo_replication::idempotency::{IdempotencyKeyHash, RequestIdentity};
use tombolo_replication::leader::PerItem;
use tombolo_replication::request::ItemWrite;
use tombolo_settings::Settings;

use crate::client::ClientContext;
use crate::client::batch::entry_identity;
use crate::region::Region;

/// The lookups of one request that wait in the leader's mailbox at the same time.
const CONCURRENT_LOOKUPS: usize = 32;

/// A request with an idempotency key. Its identity has no owner, so its notes hold when tokens are turned on.
#[derive(Clone, Copy)]
pub(in crate::client) enum KeyedRequest<'a> {
    /// A write, a transaction or a settlement.
    Change(RequestIdentity),
    /// A part of a batch, which has records for the sub-batches of each table.
    Part(RequestIdentity, &'a [ItemWrite]),
    /// A part that may go key by key, and then has records for single entries.
    PartByKey(RequestIdentity, &'a [ItemWrite]),
}

/// The share of a request that this region's ledger answers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recorded {
    Nothing,
    Part,
    All,
}

impl KeyedRequest<'_> {
    /// Returns the key of the note for a batch's entries in `table`.
    pub(in crate::client) fn table_key(batch: RequestIdentity, table: &str) -> IdempotencyKeyHash {
        batch.of_part(table.as_bytes()).request.key
    }

    /// Returns the keys of its notes.
    pub(super) fn keys(self) -> PerItem<IdempotencyKeyHash> {
        match self {
            Self::Change(identity) => core::iter::once(identity.request.key).collect(),
            Self::Part(identity, writes) | Self::PartByKey(identity, writes) => {
                let mut tables = BTreeSet::new();
                tables.extend(writes.iter().map(|write| write.table.as_str()));
                tables.into_iter().map(|table| Self::table_key(identity, table)).collect()
            }
        }
    }

    /// Returns the time for which its key is remembered.
    pub(super) fn life(self, settings: &Settings) -> Duration {
        let asked = self.identity().life_s.map(|life_s| Duration::from_secs(life_s.get().into()));
        asked.unwrap_or(settings.requests.idempotency_ttl)
    }

    /// Returns true if this region runs an attempt of it, has passed one on, or has a record of one.
    pub(super) async fn is_known(
        self,
        region: &Region,
        context: &ClientContext,
    ) -> Result<bool, SubmitError> {
        let entries = self.single_entries(self.identity()).map(|entry| entry.request.key);
        let mut keys = self.keys().into_iter().chain(entries);
        // The ledger comes last, because an attempt leaves its record before it ends.
        Ok(keys.any(|key| region.peers().deciders().knows(key))
            || self.recorded(region, context).await? != Recorded::Nothing)
    }

    /// Searches this region's ledger.
    pub(super) async fn recorded(
        self,
        region: &Region,
        context: &ClientContext,
    ) -> Result<Recorded, SubmitError> {
        let owned = context.own(self.identity());
        let (Self::Part(_, writes) | Self::PartByKey(_, writes)) = self else {
            let record = region.data().find_record(owned).await?;
            return Ok(record.map_or(Recorded::Nothing, |_| Recorded::All));
        };
        match count_recorded(region, owned, writes).await? {
            0 => {}
            count if count < writes.len() => return Ok(Recorded::Part),
            _ => return Ok(Recorded::All),
        }
        // An entry is written as a call of its own, or as a sub-batch together with the entries after it.
        let alone = self.single_entries(self.identity()).map(|entry| context.own(entry));
        let joined = self.single_entries(owned).map(|entry| entry.of_sub_batch(0));
        let lookups = alone.chain(joined).map(|entry| region.data().find_record(entry));
        let mut records = stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS);
        while let Some(record) = records.next().await {
            if record?.is_some() {
                return Ok(Recorded::Part);
            }
        }
        Ok(Recorded::Nothing)
    }

    fn identity(self) -> RequestIdentity {
        let (Self::Change(identity) | Self::Part(identity, _) | Self::PartByKey(identity, _)) =
            self;
        identity
    }

    /// Derives the identity of each entry from `batch`, if the entries may go key by key.
    fn single_entries(self, batch: RequestIdentity) -> impl Iterator<Item = RequestIdentity> {
        let writes = if let Self::PartByKey(_, writes) = self { writes } else { &[] };
        writes.iter().enumerate().map(move |(index, write)| entry_identity(batch, index, write))
    }
}

/// Counts the entries that the records of sub-batches answer.
async fn count_recorded(
    region: &Region,
    batch: RequestIdentity,
    writes: &[ItemWrite],
) -> Result<usize, SubmitError> {
    let mut by_table = BTreeMap::<&str, Vec<&Key>>::new();
    for write in writes {
        by_table.entry(&write.table).or_default().push(&write.key);
    }
    let mut count = 0;
    for (table, keys) in by_table {
        let of_table = batch.of_table(table, keys.iter().copied());
        let mut start = 0;
        while start < keys.len()
            && let Some(record) = region.data().find_record(of_table.of_sub_batch(start)).await?
        {
            start += record.responses().len().max(1);
        }
        count += start.min(keys.len());
    }
    Ok(count)
}
