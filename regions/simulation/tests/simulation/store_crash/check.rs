//! These checks compare the store with the model.

use std::{collections::BTreeMap, fmt, sync::Arc};

use tombolo_causality::ReplicaId;
use tombolo_datatypes::{ItemState, TypeState};
use tombolo_protocol::encode_row;
use tombolo_replication::{ItemKey, Key, RunningHash, SealedChange, TableId};
use tombolo_simulation::Random;
use tombolo_storage::{ConsecutiveChanges, KeyRange, LogRead, LogReader, View};

use super::{
    failure::Failure,
    indexes,
    model::{ModelChange, StoreModel},
    reference::Reference,
    workload,
};

/// Checks that the view matches the first `count` changes, except for the digest.
pub(crate) fn view(
    view: &View,
    model: &StoreModel,
    count: usize,
    random: &mut Random,
) -> Result<(), Failure> {
    let reference = model.at(count)?;
    Failure::unless(**view.position() == reference.position, || {
        format!("{:?} is shown instead of {:?}", view.position(), reference.position)
    })?;
    Failure::unless(**view.vector() == *reference.applied(), || "vector".to_owned())?;
    Failure::unless(view.stamp_floor() == reference.position.stamp_floor, || "floor".to_owned())?;
    Failure::unless(view.catalog() == reference.catalog(), || {
        format!("the tables are {:?} instead of {:?}", view.catalog(), reference.catalog())
    })?;
    for table in reference.catalog().iter() {
        items(view, &reference, &table.id, random)?;
        indexes::check(view, &reference, table)?;
        for (item, state) in of_table(&reference, &table.id) {
            let found = view.get(item)?;
            let holds = found.as_ref().is_some_and(|found| are_same(found, state));
            Failure::unless(holds, || format!("{item:?}: {found:?} instead of {state:?}"))?;
        }
        let item = ItemKey { table: table.id, key: Key::new("never written").unwrap() };
        Failure::unless(view.get(&item)?.is_none(), || "an invented item".to_owned())?;
    }
    sums(view, model.first(count))
}

/// Compares states by their canonical bytes, which regions store and compare.
pub(crate) fn are_same(one: &ItemState, other: &ItemState) -> bool {
    one == other || encode_row(one).unwrap() == encode_row(other).unwrap()
}

fn is_same_item(one: &(Key, Arc<ItemState>), other: &(Key, Arc<ItemState>)) -> bool {
    one.0 == other.0 && are_same(&one.1, &other.1)
}

fn of_table<'a>(
    reference: &'a Reference,
    table: &'a TableId,
) -> impl Iterator<Item = (&'a ItemKey, &'a Arc<ItemState>)> {
    reference.states.iter().filter(move |(item, _)| item.table == *table)
}

/// Checks that scans from the start and from a random key return every item once, in order.
fn items(
    view: &View,
    reference: &Reference,
    table: &TableId,
    random: &mut Random,
) -> Result<(), Failure> {
    for after in [None, Some(workload::key(random))] {
        let range = after.clone().map_or_else(KeyRange::all, |key| KeyRange::all().after(key));
        let found: Vec<_> = view.scan(table, &range)?.collect::<Result<_, _>>()?;
        let expected: Vec<_> = of_table(reference, table)
            .filter(|(item, _)| after.as_ref().is_none_or(|after| item.key > *after))
            .map(|(item, state)| (item.key.clone(), Arc::clone(state)))
            .collect();
        let mut pairs = found.iter().zip(&expected);
        let differs = pairs.position(|(found, state)| !is_same_item(found, state));
        let at = differs.unwrap_or(found.len().min(expected.len()));
        Failure::unless(found.len() == expected.len() && at == found.len(), || {
            let (found, expected) = (found.get(at), expected.get(at));
            format!("{table} after {after:?} has {found:?} instead of {expected:?}, the {at}th")
        })?;
    }
    Ok(())
}

/// Checks that every increment counts exactly once. The sum uses none of the store's code.
fn sums(view: &View, changes: &[ModelChange]) -> Result<(), Failure> {
    let mut sums = BTreeMap::new();
    for (item, by) in changes.iter().filter_map(|written| written.added.as_ref()) {
        *sums.entry(item).or_insert(0) += i128::from(*by);
    }
    for (item, sum) in sums {
        let state = view.get(item)?;
        let counted = match state.as_ref().map(|state| state.value()) {
            Some(TypeState::Counter(counter)) => Some(counter.sum()),
            _ => None,
        };
        Failure::unless(counted == Some(sum), || format!("{item:?}: {counted:?} for {sum}"))?;
    }
    Ok(())
}

/// Checks that the journal returns each stream's exact bytes from any unreleased position.
pub(crate) fn log(
    log: &mut LogReader,
    model: &StoreModel,
    random: &mut Random,
) -> Result<(), Failure> {
    for (origin, changes) in model.streams(model.acknowledged()) {
        let mut after = random.below(changes.len() as u64 + 1);
        loop {
            let up_to = if random.one_in(4) { after + random.below(3) } else { u64::MAX };
            let bytes_max = usize::try_from(random.below(3_000)).unwrap();
            let found = log.read(origin, after, up_to, bytes_max)?;
            let query = LogQuery { origin, after, up_to, bytes_max };
            match query.check(&found, &changes, model)? {
                Some(last) => after = last,
                None if up_to < u64::MAX => {}
                None => break,
            }
        }
        let at = random.below(changes.len() as u64 + 1);
        let hash = log.hash_at(origin, at)?;
        let next = changes.get(usize::try_from(at).unwrap());
        let holds = match hash {
            Some(hash) => hash == hash_after(&changes, at),
            None => next.is_some_and(|next| model.may_be_released(next.change.dot)),
        };
        Failure::unless(holds, || format!("the hash of {origin} at {at} is {hash:?}"))?;
    }
    Ok(())
}

/// The parameters of a log read.
pub(crate) struct LogQuery {
    pub(crate) origin: ReplicaId,
    pub(crate) after: u64,
    pub(crate) up_to: u64,
    pub(crate) bytes_max: usize,
}

impl fmt::Display for LogQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { origin, after, up_to, bytes_max } = self;
        write!(f, "{origin} after {after} up to {up_to} in {bytes_max} bytes")
    }
}

impl LogQuery {
    /// Checks a read and returns its last sequence, or `None` if nothing was left to read.
    pub(crate) fn check(
        &self,
        found: &LogRead,
        changes: &[&SealedChange],
        model: &StoreModel,
    ) -> Result<Option<u64>, Failure> {
        let rest = &changes[usize::try_from(self.after).unwrap()..];
        match (found, rest.first()) {
            (LogRead::Changes(run), Some(_)) => {
                let expected = self.expected(rest, hash_after(changes, self.after));
                Failure::unless(*run == expected, || {
                    format!("{self} gave {run:?} instead of {expected:?}")
                })?;
                Ok(Some(run.last))
            }
            (LogRead::Released, Some(next)) if model.may_be_released(next.change.dot) => Ok(None),
            (LogRead::Nothing, None) => Ok(None),
            (LogRead::Nothing, Some(next)) if next.change.dot.seq > self.up_to => Ok(None),
            _ => Err(Failure::Wrong(format!("{self} gave {found:?}"))),
        }
    }

    /// Returns as many changes of `rest` as fit, and at least one.
    fn expected(&self, rest: &[&SealedChange], hash_before: RunningHash) -> ConsecutiveChanges {
        let mut run =
            ConsecutiveChanges { hash_before, changes: Vec::new(), bytes: 0, last: self.after };
        for sealed in rest.iter().take_while(|sealed| sealed.change.dot.seq <= self.up_to) {
            if !run.changes.is_empty() && run.bytes + sealed.bytes.len() > self.bytes_max {
                break;
            }
            run.bytes += sealed.bytes.len();
            run.changes.push(sealed.bytes.to_vec());
            run.last = sealed.change.dot.seq;
        }
        run
    }
}

fn hash_after(changes: &[&SealedChange], seq: u64) -> RunningHash {
    let changes = changes.iter().take(usize::try_from(seq).unwrap());
    changes.fold(RunningHash::default(), |hash, sealed| hash.after(&sealed.bytes))
}
