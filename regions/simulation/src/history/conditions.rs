//! The condition of an acknowledged write must have held in the region that decided it.

use tombolo_resolvers::ResolverKind;

use super::item::{Item, Write};
use super::{Asked, Broken, Condition, Promise};

/// Reports every acknowledged write whose condition did not hold.
pub(super) fn check(item: &Item<'_>, broken: &mut Vec<Broken>) {
    for write in &item.writes {
        let Some(condition) = &write.operation.condition else { continue };
        if let Some(detail) = unmet(item, write, condition) {
            broken.push(Promise::Condition.broken(write.operation, detail));
        }
    }
}

fn unmet(item: &Item<'_>, write: &Write<'_>, condition: &Condition) -> Option<String> {
    let before = item.latest(&write.seen);
    let is_uncertain = item.uncertain(write.operation).next().is_some()
        || item.may_be_settled(&write.seen, write.operation);
    let removes = |place: &usize| *item.asked(*place) == Asked::Delete;
    match condition {
        // For siblings, the version only selects the values to replace.
        Condition::Version(_) if item.resolver == ResolverKind::Siblings => None,
        Condition::Version(named) => {
            let is_present = item.contained(named) == write.seen;
            (!is_present).then(|| "it was not the present version".to_owned())
        }
        _ if is_uncertain => None,
        Condition::Absent => {
            let is_there = !before.is_empty() && !before.iter().any(removes);
            is_there.then(|| "something was there".to_owned())
        }
        Condition::Present => before.iter().all(removes).then(|| "nothing was there".to_owned()),
    }
}
