//! A request increments counters under one idempotency key, and remembers the regions that it was sent to.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_datatypes::{DataType, Operation};
use tombolo_region::{Client, RequestError};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::request::{
    ErrorCode, Failure, Guarantees, ItemWrite, RequestOutcome, WriteOptions,
};

use super::{KEYS, Table};
use crate::Random;
use crate::api::span;
use crate::application::{json, write};
use crate::network::RegionIndex;
use crate::strategies::CLIENT;

/// The most items of a transaction or a batch.
const ENTRIES_MAX: usize = 3;
/// The largest amount of an increment.
const AMOUNT_MAX: u64 = 50;

/// The call that carries a request's entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CallForm {
    Single,
    Transaction,
    Batch,
}

/// The increments of one item.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) table: Table,
    pub(super) key: u64,
    /// The amount for each counter, by its JSON pointer. None is 0.
    pub(super) amounts: BTreeMap<&'static str, i64>,
    /// True if the client has seen an attempt succeed.
    pub(super) is_acknowledged: bool,
}

#[derive(Clone, Debug)]
pub(super) struct KeyedRequest {
    /// The source of its idempotency key. The span of each attempt has it too.
    pub(super) number: u64,
    form: CallForm,
    /// Each entry has another item.
    pub(super) entries: Vec<Entry>,
    /// The region of each attempt.
    pub(super) attempts: Vec<RegionIndex>,
}

/// The result of one attempt for one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EntryOutcome {
    Done,
    /// This attempt has no effect.
    Refused(ErrorCode),
    /// This attempt may have an effect.
    Unknown(ErrorCode),
}

impl Entry {
    fn choose(table: Table, key: u64, random: &mut Random) -> Self {
        let signs = if table == Table::Stock { [-1, -1, -1, 1] } else { [1, 1, 1, -1] };
        let pointers = table.pointers();
        let first = random.index(pointers.len());
        let count = 1 + random.index(pointers.len() - first);
        let mut amount = || random.pick(signs) * (1 + random.below(AMOUNT_MAX)).cast_signed();
        let amounts = pointers[first..first + count].iter().map(|it| (*it, amount())).collect();
        Self { table, key, amounts, is_acknowledged: false }
    }

    fn write(&self) -> ItemWrite {
        let operation = if self.table.data_type() == DataType::Document {
            Operation::Patch(json(&serde_json::json!({"increment": self.amounts}).to_string()))
        } else {
            Operation::Increment(self.amounts.values().sum())
        };
        write(self.table.name(), self.key, operation)
    }
}

impl KeyedRequest {
    pub(super) fn choose(number: u64, random: &mut Random) -> Self {
        let form = if random.one_in(2) {
            CallForm::Single
        } else {
            random.pick([CallForm::Transaction, CallForm::Batch])
        };
        // Only a batch may mix the strategies.
        let tables = match random.below(3) {
            0 if form == CallForm::Batch => Table::all().collect(),
            0 => Table::WITH_HOME.to_vec(),
            _ => Table::WITHOUT_HOME.to_vec(),
        };
        let of_table = |table| (0..KEYS).map(move |key| (table, key));
        let mut items: Vec<_> = tables.into_iter().flat_map(of_table).collect();
        let count = if form == CallForm::Single { 1 } else { 1 + random.index(ENTRIES_MAX) };
        let entries = (0..count).map(|_| {
            let (table, key) = items.swap_remove(random.index(items.len()));
            Entry::choose(table, key, random)
        });
        Self { number, form, entries: entries.collect(), attempts: Vec::new() }
    }

    /// Returns the regions that have got an attempt.
    pub(super) fn regions(&self) -> BTreeSet<RegionIndex> {
        self.attempts.iter().copied().collect()
    }

    /// Makes one attempt, and returns the outcome of each entry.
    pub(super) async fn send(
        &self,
        client: &mut Client<'_>,
        guarantees: Guarantees,
    ) -> Vec<EntryOutcome> {
        let name = u128::from(self.number).to_le_bytes();
        let request = IdempotentRequest { key: IdempotencyKeyHash(name), hash: RequestHash(name) };
        let options = WriteOptions {
            guarantees,
            identity: Some(request.into()),
            span: Some(span(CLIENT, self.number)),
            ..WriteOptions::default()
        };
        let writes: Vec<_> = self.entries.iter().map(Entry::write).collect();
        let all = |outcome| vec![outcome; writes.len()];
        let outcomes: Result<_, RequestError> = match self.form {
            CallForm::Single => {
                client.write(&writes, &options).await.map(|_| all(EntryOutcome::Done))
            }
            CallForm::Transaction => {
                client.transact(&writes, &options).await.map(|_| all(EntryOutcome::Done))
            }
            CallForm::Batch => client.batch(&writes, &options).await.map(|results| {
                let failures = results.iter().map(|result| result.as_ref().err());
                failures.map(|it| it.map_or(EntryOutcome::Done, EntryOutcome::failed)).collect()
            }),
        };
        outcomes.unwrap_or_else(|error| all(EntryOutcome::failed(&error.failure())))
    }
}

impl EntryOutcome {
    fn failed(failure: &Failure) -> Self {
        if failure.outcome == RequestOutcome::NotApplied {
            Self::Refused(failure.code)
        } else {
            Self::Unknown(failure.code)
        }
    }
}
