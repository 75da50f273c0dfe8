//! Each answer must follow the rule for its kind of item: no value is invented, refused, superseded, deleted
//! or missing.

use tombolo_resolvers::ResolverKind;

use super::item::{ItemHistory, VersionedAnswer};
use super::{HistoryViolation, Promise, counters, registers, sides};

/// A violated guarantee and its description.
pub(super) type ValueViolation = (Promise, String);

/// Reports every answer with an impossible value.
pub(super) fn check(item: &ItemHistory<'_>, violations: &mut Vec<HistoryViolation>) {
    let judge = checker(item);
    for observed in &item.answers {
        let shown = observed.operation.answer().and_then(|answer| answer.shown.as_ref());
        // Conflict lists are checked after convergence.
        let Some(shown) =
            shown.filter(|_| observed.operation.asked != super::RecordedRequest::ReadLost)
        else {
            continue;
        };
        if let Some((promise, detail)) = judge(observed, shown) {
            violations.push(promise.violated(observed.operation, detail));
        }
    }
}

type Checker<'a> = Box<dyn Fn(&VersionedAnswer<'_>, &[String]) -> Option<ValueViolation> + 'a>;

fn checker<'a>(item: &'a ItemHistory<'_>) -> Checker<'a> {
    match item.resolver {
        ResolverKind::Merge => {
            let counter = counters::CounterChecker::new(item);
            Box::new(move |observed, shown| counter.check(observed, shown))
        }
        ResolverKind::AddWins | ResolverKind::RemoveWins => {
            let set = sides::SetChecker::new(item);
            Box::new(move |observed, shown| set.check(observed, shown))
        }
        ResolverKind::EnableWins | ResolverKind::DisableWins => {
            Box::new(|observed, shown| sides::check_flag(item, observed, shown))
        }
        _ => {
            let register = registers::RegisterChecker::new(item);
            Box::new(move |observed, shown| register.check(observed, shown))
        }
    }
}
