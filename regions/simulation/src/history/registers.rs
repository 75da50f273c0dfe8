//! A register's value must come from an actual write, and no known write may beat it under the table's
//! resolver.

use tombolo_datatypes::JsonText;
use tombolo_resolvers::ResolverKind;

use super::item::{AcknowledgedWrite, ItemHistory, SeenWrites, VersionedAnswer};
use super::values::ValueViolation;
use super::{Operation, Promise, RecordedOutcome, RecordedRequest};

#[derive(Debug)]
pub(super) struct RegisterChecker<'a> {
    item: &'a ItemHistory<'a>,
    /// The rank of each write's value under `max` or `min`. Empty for other resolvers.
    ranks: Vec<usize>,
}

impl<'a> RegisterChecker<'a> {
    pub(super) fn new(item: &'a ItemHistory<'_>) -> Self {
        let mut ranks = Vec::new();
        if item.resolver.ranks_values() {
            let value = |write: &AcknowledgedWrite<'_>| match &write.operation.asked {
                RecordedRequest::Put(value) => Some(JsonText::from_checked(value)),
                _ => None,
            };
            let values: Vec<_> = item.writes.iter().map(value).collect();
            let mut order: Vec<_> = values.iter().flatten().collect();
            order.sort_by(|one, other| one.cmp_value(other));
            order.dedup();
            let rank = |value: &JsonText| order.partition_point(|o| o.cmp_value(value).is_lt());
            ranks = values.iter().map(|value| value.as_ref().map_or(0, rank)).collect();
        }
        Self { item, ranks }
    }

    pub(super) fn check(
        &self,
        observed: &VersionedAnswer<'_>,
        shown: &[String],
    ) -> Option<ValueViolation> {
        let item = self.item;
        let uncertain: Vec<_> = item.uncertain(observed.operation).collect();
        let strange = shown.iter().find_map(|value| unexplained(item, observed, &uncertain, value));
        if strange.is_some() || item.may_be_settled(&observed.seen, observed.operation) {
            return strange;
        }
        let mut certain = shown.iter().filter(|value| !wrote_any(&uncertain, value));
        let superseded = certain.find_map(|value| self.superseded(observed, &uncertain, value));
        superseded.or_else(|| missing(item, observed, &uncertain, shown))
    }

    /// Reports `value` if a known write beats or deletes it.
    fn superseded(
        &self,
        observed: &VersionedAnswer<'_>,
        uncertain: &[&Operation],
        value: &str,
    ) -> Option<ValueViolation> {
        let item = self.item;
        let authors = authors(item, &observed.seen, value);
        let deletions = || item.deletions(&observed.seen);
        let is_deleted = |author: &usize| deletions().any(|by| item.replaces(by, *author));
        if authors.iter().all(is_deleted) {
            return Some((
                Promise::NothingDeleted,
                format!("{value} is visible although a client saw and deleted it"),
            ));
        }
        let wins = match item.resolver {
            ResolverKind::FirstWriteWins => {
                authors.iter().any(|author| item.writes[*author].seen.count() == 0)
            }
            ResolverKind::Max | ResolverKind::Min => {
                // Any value written on top of a deletion can win.
                deletions().next().is_some()
                    || uncertain.iter().any(|other| other.asked == RecordedRequest::Delete)
                    || authors.iter().any(|author| self.is_extreme(&observed.seen, *author))
            }
            _ => authors.iter().any(|author| observed.latest.contains(author)),
        };
        let detail = || format!("{value} is visible although a client saw and replaced it");
        (!wins).then(|| (Promise::NothingReplaced, detail()))
    }

    /// Returns true if the given write has the largest (`max`) or smallest (`min`) value in `seen`.
    fn is_extreme(&self, seen: &SeenWrites, index: usize) -> bool {
        let rank = self.ranks[index];
        let mut others = self.item.all_of(seen).map(|other| self.ranks[other]);
        match self.item.resolver {
            ResolverKind::Max => others.all(|other| other <= rank),
            _ => others.all(|other| other >= rank),
        }
    }
}

fn wrote(request: &RecordedRequest, value: &str) -> bool {
    matches!(request, RecordedRequest::Put(written) if written == value)
}

fn wrote_any(operations: &[&Operation], value: &str) -> bool {
    operations.iter().any(|operation| wrote(&operation.asked, value))
}

/// Returns the indexes of the writes of `value` in `seen`.
fn authors(item: &ItemHistory<'_>, seen: &SeenWrites, value: &str) -> Vec<usize> {
    item.all_of(seen).filter(|index| wrote(item.request(*index), value)).collect()
}

/// Reports `value` if neither a write in the answer's version nor an unanswered one explains it.
fn unexplained(
    item: &ItemHistory<'_>,
    observed: &VersionedAnswer<'_>,
    uncertain: &[&Operation],
    value: &str,
) -> Option<ValueViolation> {
    if !authors(item, &observed.seen, value).is_empty() || wrote_any(uncertain, value) {
        return None;
    }
    let others: Vec<_> = item.operations.iter().filter(|o| wrote(&o.asked, value)).collect();
    let is_refused =
        |operation: &&&Operation| matches!(operation.outcome, RecordedOutcome::Refused(_));
    Some(if others.is_empty() {
        (Promise::NothingInvented, format!("{value} is visible but was never written"))
    } else if others.iter().all(is_refused) {
        (Promise::NothingRefused, format!("{value} is visible although its write was refused"))
    } else {
        (
            Promise::NothingReplaced,
            format!("{value} is returned with a version that lacks its write"),
        )
    })
}

/// Reports a value that must be visible but is not.
fn missing(
    item: &ItemHistory<'_>,
    observed: &VersionedAnswer<'_>,
    uncertain: &[&Operation],
    shown: &[String],
) -> Option<ValueViolation> {
    // An unanswered write may have replaced it. That write is then visible itself, or a deletion.
    if uncertain.iter().any(|other| other.asked == RecordedRequest::Delete)
        || shown.iter().any(|value| wrote_any(uncertain, value))
    {
        return None;
    }
    let mut values = observed.latest.iter().filter_map(|index| match item.request(*index) {
        RecordedRequest::Put(value) => Some(value),
        _ => None,
    });
    let lost = match item.resolver {
        ResolverKind::Siblings => values.find(|value| !shown.contains(value)),
        _ if !shown.is_empty() => None,
        // The deletion may be the winner.
        _ if observed
            .latest
            .iter()
            .any(|index| *item.request(*index) == RecordedRequest::Delete) =>
        {
            None
        }
        _ => values.next(),
    };
    lost.map(|value| (Promise::NothingLost, format!("{value} is missing")))
}
