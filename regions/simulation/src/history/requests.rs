//! An idempotency key yields only one change in any region that knows the first.

use std::collections::BTreeMap;

use super::item::ItemHistory;
use super::{HistoryViolation, Promise};

/// Reports every write whose author had seen an earlier one with the same idempotency key.
pub(super) fn check(item: &ItemHistory<'_>, violations: &mut Vec<HistoryViolation>) {
    let mut by_key: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, write) in item.writes.iter().enumerate() {
        let Some(name) = &write.operation.name else { continue };
        let others = by_key.entry(name).or_default();
        if let Some(first) = others.iter().find(|first| item.has(&write.seen, **first)) {
            let detail =
                format!("{} repeats the request of {}", write.dot, item.writes[*first].dot);
            violations.push(Promise::Once.violated(write.operation, detail));
        }
        others.push(index);
    }
}
