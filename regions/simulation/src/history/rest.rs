//! After convergence, all regions must return the same values and account for every acknowledged write.

use std::collections::BTreeMap;

use tombolo_resolvers::ResolverKind;

use super::item::{Item, Told};
use super::{Asked, Broken, History, Operation, Promise};

/// Reports writes that a region lacks, and differences between regions.
pub(super) fn check(history: &History, item: &Item<'_>, broken: &mut Vec<Broken>) {
    let Some(level_at) = history.level_at() else { return };
    let is_at_rest = |operation: &Operation| operation.began.order > level_at;
    let at_rest = || item.told.iter().filter(|told| is_at_rest(told.operation));
    for told in at_rest() {
        if let Some(place) = item.lacks(&told.seen, &item.all()) {
            let detail = format!("{:?} has left no trace", item.writes[place].operation);
            broken.push(Promise::NothingLost.broken(told.operation, detail));
        }
    }
    let lists = item.operations.iter().copied();
    let lists: Vec<_> = lists.filter(|o| o.asked == Asked::ReadLost && is_at_rest(o)).collect();
    for list in &lists {
        let region = list.served_by;
        if let Some(told) = at_rest().find(|told| told.operation.served_by == region) {
            broken.extend(unlisted(item, told, list));
        }
    }
    let reads = at_rest().map(|told| told.operation).filter(|o| o.asked == Asked::Read);
    broken.extend(reads.chain(lists).fold(Alike::default(), Alike::add).broken);
}

/// Reports a register write that is neither the winner, superseded, nor an open conflict.
fn unlisted(item: &Item<'_>, told: &Told<'_>, list: &Operation) -> Option<Broken> {
    let shown =
        |operation: &Operation| -> Option<Vec<String>> { operation.answer()?.shown.clone() };
    let all: Vec<_> = [shown(told.operation)?, shown(list)?].concat();
    let discards = matches!(
        item.resolver,
        ResolverKind::LastWriteWins
            | ResolverKind::FirstWriteWins
            | ResolverKind::Max
            | ResolverKind::Min
    );
    // An unanswered write may have replaced it, and a settled conflict is not open.
    if !discards
        || item.may_be_settled(&told.seen, told.operation)
        || item.uncertain(told.operation).any(|other| match &other.asked {
            Asked::Put(value) => all.contains(value),
            _ => true,
        })
    {
        return None;
    }
    let mut values = told.latest.iter().filter_map(|place| match item.asked(*place) {
        Asked::Put(value) => Some(value),
        _ => None,
    });
    let missing = values.find(|value| !all.contains(value))?;
    Some(Promise::NothingLost.broken(list, format!("{missing} neither stands nor is a conflict")))
}

/// Compares each read with the first read of its kind.
#[derive(Debug, Default)]
struct Alike<'a> {
    first: BTreeMap<bool, &'a Operation>,
    broken: Vec<Broken>,
}

impl<'a> Alike<'a> {
    fn add(mut self, operation: &'a Operation) -> Self {
        let shown = |operation: &Operation| Some(operation.answer()?.shown.clone());
        let first = self.first.entry(operation.asked == Asked::Read).or_insert(operation);
        if shown(first) != shown(operation) {
            let detail = format!("{} has shown something else: {first:?}", first.served_by);
            self.broken.push(Promise::Alike.broken(operation, detail));
        }
        self
    }
}
