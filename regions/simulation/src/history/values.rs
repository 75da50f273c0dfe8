//! Each answer must follow the rule for its kind of item: no value is invented, refused, superseded, deleted
//! or missing.

use tombolo_resolvers::ResolverKind;

use super::item::{Item, Told};
use super::{Broken, Promise, counters, registers, sides};

/// A violated guarantee and its description.
pub(super) type Objection = (Promise, String);

/// Reports every answer with an impossible value.
pub(super) fn check(item: &Item<'_>, broken: &mut Vec<Broken>) {
    let judge = judge(item);
    for told in &item.told {
        let shown = told.operation.answer().and_then(|answer| answer.shown.as_ref());
        // Conflict lists are checked after convergence.
        let Some(shown) = shown.filter(|_| told.operation.asked != super::Asked::ReadLost) else {
            continue;
        };
        if let Some((promise, detail)) = judge(told, shown) {
            broken.push(promise.broken(told.operation, detail));
        }
    }
}

type Judge<'a> = Box<dyn Fn(&Told<'_>, &[String]) -> Option<Objection> + 'a>;

fn judge<'a>(item: &'a Item<'_>) -> Judge<'a> {
    match item.resolver {
        ResolverKind::Merge => {
            let counter = counters::Counter::of(item);
            Box::new(move |told, shown| counter.objection(told, shown))
        }
        ResolverKind::AddWins | ResolverKind::RemoveWins => {
            let set = sides::Elements::of(item);
            Box::new(move |told, shown| set.objection(told, shown))
        }
        ResolverKind::EnableWins | ResolverKind::DisableWins => {
            Box::new(|told, shown| sides::flag_objection(item, told, shown))
        }
        _ => {
            let register = registers::Register::of(item);
            Box::new(move |told, shown| register.objection(told, shown))
        }
    }
}
