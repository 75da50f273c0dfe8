//! Computes the possible values of a counter.

use std::collections::BTreeSet;

/// The acknowledged sum, and the increments with unknown outcomes.
#[derive(Debug, Default)]
pub(crate) struct Counter {
    pub(crate) acknowledged: i64,
    pub(crate) unknown: Vec<i64>,
}

impl Counter {
    /// Returns true if `shown` is the acknowledged sum plus a subset of the unknown increments.
    pub(crate) fn may_be(&self, shown: i64) -> bool {
        let mut sums = BTreeSet::from([self.acknowledged]);
        for by in &self.unknown {
            let with: Vec<_> = sums.iter().map(|sum| sum + by).collect();
            sums.extend(with);
        }
        sums.contains(&shown)
    }
}

#[test]
fn a_counter_may_include_any_subset_of_unknown_increments() {
    let counter = Counter { acknowledged: 10, unknown: vec![5, 20] };
    let possible: Vec<_> = (0..50).filter(|shown| counter.may_be(*shown)).collect();
    assert_eq!(possible, [10, 15, 30, 35]);
}
