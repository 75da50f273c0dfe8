//! The condition of an acknowledged write must have held in the region that decided it.

use tombolo_resolvers::ResolverKind;

use super::item::{AcknowledgedWrite, ItemHistory};
use super::{HistoryViolation, Promise, RecordedCondition, RecordedRequest};

pub(super) fn check(item: &ItemHistory<'_>, violations: &mut Vec<HistoryViolation>) {
    for write in &item.writes {
        let Some(condition) = &write.operation.condition else { continue };
        if let Some(detail) = unmet(item, write, condition) {
            violations.push(Promise::Condition.violated(write.operation, detail));
        }
    }
}

fn unmet(
    item: &ItemHistory<'_>,
    write: &AcknowledgedWrite<'_>,
    condition: &RecordedCondition,
) -> Option<String> {
    let before = item.latest(&write.seen);
    let is_uncertain = item.uncertain(write.operation).next().is_some()
        || item.may_be_settled(&write.seen, write.operation);
    let removes = |index: &usize| *item.request(*index) == RecordedRequest::Delete;
    match condition {
        // For siblings, the version only selects the values to replace.
        RecordedCondition::Version(_) if item.resolver == ResolverKind::Siblings => None,
        RecordedCondition::Version(named) => {
            let is_present = item.contained(named) == write.seen;
            (!is_present)
                .then(|| "the write succeeded although its version was outdated".to_owned())
        }
        _ if is_uncertain => None,
        RecordedCondition::Absent => {
            let exists = !before.is_empty() && !before.iter().any(removes);
            exists.then(|| "the write succeeded although the item existed".to_owned())
        }
        RecordedCondition::Present => before
            .iter()
            .all(removes)
            .then(|| "the write succeeded although the item did not exist".to_owned()),
    }
}
