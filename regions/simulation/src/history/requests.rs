//! An idempotency key yields only one change in any region that knows the first.

use std::collections::BTreeMap;

use super::item::Item;
use super::{Broken, Promise};

/// Reports every write whose author had seen an earlier one with the same idempotency key.
pub(super) fn check(item: &Item<'_>, broken: &mut Vec<Broken>) {
    let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (place, write) in item.writes.iter().enumerate() {
        let Some(name) = &write.operation.name else { continue };
        let others = by_name.entry(name).or_default();
        if let Some(first) = others.iter().find(|first| item.has(&write.seen, **first)) {
            let detail = format!("{} is {} done again", write.dot, item.writes[*first].dot);
            broken.push(Promise::Once.broken(write.operation, detail));
        }
        others.push(place);
    }
}
