//! A counter must sum the acknowledged increments that no deletion has seen, plus any subset of the
//! unanswered ones.

use super::item::{ItemHistory, SeenWrites, VersionedAnswer};
use super::values::ValueViolation;
use super::{Promise, RecordedRequest};

#[derive(Debug)]
pub(super) struct CounterChecker<'a> {
    item: &'a ItemHistory<'a>,
    /// The possible sums of the unanswered increments.
    sums: SubsetSums,
}

impl<'a> CounterChecker<'a> {
    pub(super) fn new(item: &'a ItemHistory<'_>) -> Self {
        let amounts: Vec<_> = item.unanswered.iter().filter_map(|o| amount(&o.asked)).collect();
        Self { item, sums: SubsetSums::new(&amounts) }
    }

    pub(super) fn check(
        &self,
        observed: &VersionedAnswer<'_>,
        shown: &[String],
    ) -> Option<ValueViolation> {
        let Self { item, sums } = self;
        if item.uncertain(observed.operation).any(|other| other.asked == RecordedRequest::Delete) {
            return None;
        }
        let mut deleted = SeenWrites::default();
        item.deletions(&observed.seen).for_each(|index| deleted.join(&item.writes[index].seen));
        let counted = item.difference(&observed.seen, &deleted);
        let amounts = counted.filter_map(|index| amount(item.request(index)));
        let (count, sum) = amounts.fold((0, 0), |(count, sum), by| (count + 1, sum + by));
        let is_certain = item.uncertain(observed.operation).next().is_none();
        match shown {
            [] if count == 0 => None,
            [] => Some((Promise::NothingLost, format!("{count} increments are missing"))),
            [text, ..] if count == 0 && is_certain => Some((
                Promise::NothingDeleted,
                format!("the counter shows {text} although all increments were deleted"),
            )),
            [text, ..] => {
                let rest = text.parse().ok().and_then(|shown: i64| shown.checked_sub(sum));
                let detail = || {
                    format!(
                        "the counter shows {text}, which is not {sum} plus any of the unanswered increments"
                    )
                };
                let is_sum = rest.is_some_and(|rest| sums.contain(rest));
                (!is_sum).then(|| (Promise::NothingInvented, detail()))
            }
        }
    }
}

fn amount(request: &RecordedRequest) -> Option<i64> {
    match request {
        RecordedRequest::Increment(by) => Some(*by),
        _ => None,
    }
}

/// The widest range of sums that is tracked exactly. Beyond it, every number counts as a possible sum.
const WIDTH_MAX: i64 = 1 << 24;

#[derive(Debug)]
struct SubsetSums {
    lowest: i64,
    /// One flag per number from the lowest sum to the highest. Empty if the range is too wide.
    is_sum: Vec<bool>,
}

impl SubsetSums {
    fn new(amounts: &[i64]) -> Self {
        let lowest = amounts.iter().filter(|by| **by < 0).sum();
        let highest: i64 = amounts.iter().filter(|by| **by > 0).sum();
        let Some(width) =
            usize::try_from(highest - lowest).ok().filter(|_| highest - lowest < WIDTH_MAX)
        else {
            return Self { lowest, is_sum: Vec::new() };
        };
        let mut is_sum = vec![false; width + 1];
        is_sum[0] = true;
        // The lowest sum holds all negative amounts. Adding a positive amount or dropping a negative one
        // raises it by the absolute value.
        for by in amounts.iter().map(|by| usize::try_from(by.unsigned_abs()).unwrap_or(usize::MAX))
        {
            for at in (by..is_sum.len()).rev() {
                is_sum[at] |= is_sum[at - by];
            }
        }
        Self { lowest, is_sum }
    }

    fn contain(&self, sum: i64) -> bool {
        let at = sum.checked_sub(self.lowest).and_then(|at| usize::try_from(at).ok());
        self.is_sum.is_empty() || at.is_some_and(|at| self.is_sum.get(at) == Some(&true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_cover_every_subset() {
        let among = |amounts: &[i64]| -> Vec<_> {
            let sums = SubsetSums::new(amounts);
            (-50..50).filter(|sum| sums.contain(*sum)).collect()
        };
        assert_eq!(among(&[]), [0]);
        assert_eq!(among(&[5, 20]), [0, 5, 20, 25]);
        assert_eq!(among(&[5, -7]), [-7, -2, 0, 5]);
        assert_eq!(among(&[3, 3, 0]), [0, 3, 6]);
        assert_eq!(among(&[1 << 40]).len(), 100);
    }
}
