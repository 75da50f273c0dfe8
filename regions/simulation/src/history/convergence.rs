//! After convergence, all regions must return the same values and account for every acknowledged write.

use std::collections::BTreeMap;

use tombolo_resolvers::ResolverKind;

use super::item::{ItemHistory, VersionedAnswer};
use super::{ClientHistory, HistoryViolation, Operation, Promise, RecordedRequest};

/// Reports writes that a region lacks, and differences between regions.
pub(super) fn check(
    history: &ClientHistory,
    item: &ItemHistory<'_>,
    violations: &mut Vec<HistoryViolation>,
) {
    let Some(converged_at) = history.converged_at() else { return };
    let is_at_rest = |operation: &Operation| operation.began.order > converged_at;
    let at_rest = || item.answers.iter().filter(|observed| is_at_rest(observed.operation));
    for observed in at_rest() {
        if let Some(index) = item.first_missing(&observed.seen, &item.all()) {
            let detail = format!("{:?} is lost", item.writes[index].operation);
            violations.push(Promise::NothingLost.violated(observed.operation, detail));
        }
    }
    let lists = item.operations.iter().copied();
    let lists: Vec<_> =
        lists.filter(|o| o.asked == RecordedRequest::ReadLost && is_at_rest(o)).collect();
    for list in &lists {
        let region = list.served_by;
        if let Some(observed) = at_rest().find(|observed| observed.operation.served_by == region) {
            violations.extend(unlisted(item, observed, list));
        }
    }
    let reads =
        at_rest().map(|observed| observed.operation).filter(|o| o.asked == RecordedRequest::Read);
    violations
        .extend(reads.chain(lists).fold(ReadComparison::default(), ReadComparison::add).violations);
}

/// Reports a register write that is neither the winner, superseded, nor an open conflict.
fn unlisted(
    item: &ItemHistory<'_>,
    observed: &VersionedAnswer<'_>,
    list: &Operation,
) -> Option<HistoryViolation> {
    let shown =
        |operation: &Operation| -> Option<Vec<String>> { operation.answer()?.shown.clone() };
    let all: Vec<_> = [shown(observed.operation)?, shown(list)?].concat();
    let discards = matches!(
        item.resolver,
        ResolverKind::LastWriteWins
            | ResolverKind::FirstWriteWins
            | ResolverKind::Max
            | ResolverKind::Min
    );
    // An unanswered write may have replaced it, and a settled conflict is not open.
    if !discards
        || item.may_be_settled(&observed.seen, observed.operation)
        || item.uncertain(observed.operation).any(|other| match &other.asked {
            RecordedRequest::Put(value) => all.contains(value),
            _ => true,
        })
    {
        return None;
    }
    let mut values = observed.latest.iter().filter_map(|index| match item.request(*index) {
        RecordedRequest::Put(value) => Some(value),
        _ => None,
    });
    let missing = values.find(|value| !all.contains(value))?;
    Some(
        Promise::NothingLost
            .violated(list, format!("{missing} is neither the value nor a conflict")),
    )
}

/// Compares each read with the first read of its kind.
#[derive(Debug, Default)]
struct ReadComparison<'a> {
    first: BTreeMap<bool, &'a Operation>,
    violations: Vec<HistoryViolation>,
}

impl<'a> ReadComparison<'a> {
    fn add(mut self, operation: &'a Operation) -> Self {
        let shown = |operation: &Operation| Some(operation.answer()?.shown.clone());
        let first = self.first.entry(operation.asked == RecordedRequest::Read).or_insert(operation);
        if shown(first) != shown(operation) {
            let detail = format!("{} returned a different result: {first:?}", first.served_by);
            self.violations.push(Promise::Alike.violated(operation, detail));
        }
        self
    }
}
