//! When changes were applied here, by clocks that confirm each other.
//!
//! Conflicts and answers to named requests are kept for a time. A stamp cannot say how old they are: it
//! is as wrong as its author's clock was. So a region marks now and then what it has applied, with what
//! every clock shows that it knows. A mark is as old as these clocks say that time has passed since, and
//! a change is as old as the first mark that holds it. That a clock is wrong does not matter, only that
//! it was set meanwhile, and then the others outvote it.
//!
//! Marks become sparser with age, so a change can be taken for younger than it is, by up to a third.
//! It is never taken for older.

use tombolo_causality::VersionVector;

use crate::clock_skew::Clocks;

/// How much sparser marks are than they are old: two neighbours are at most a quarter of their age apart,
/// or next to each other when they were made.
const AGE_PER_GAP: u64 = 4;

/// The changes that a region had applied at some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The clocks at that time.
    pub clocks: Clocks,
    /// The changes applied by then.
    pub applied: VersionVector,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Timeline {
    /// Oldest first.
    marks: Vec<Mark>,
}

impl Timeline {
    /// The most marks that there are, at the longest retention and the shortest interval.
    pub const MARKS_MAX: usize = 256;

    /// From stored marks, the oldest first.
    pub fn from_marks(marks: Vec<Mark>) -> Self {
        Self { marks }
    }

    /// The marks, the oldest first.
    pub fn marks(&self) -> &[Mark] {
        &self.marks
    }

    /// Marks that `applied` is applied `now`, and forgets marks that no question for an age of
    /// `age_ms_max` or less needs. Answers whether anything was marked: not where nothing was applied
    /// since.
    pub fn mark(&mut self, now: &Clocks, applied: &VersionVector, age_ms_max: u64) -> bool {
        if self.marks.last().is_some_and(|last| last.applied == *applied) {
            return false;
        }
        self.marks.push(Mark { clocks: now.clone(), applied: applied.clone() });
        let too_old = self.older_than(now, age_ms_max);
        self.marks.drain(..too_old.saturating_sub(1));
        self.thin(now);
        true
    }

    /// The changes applied `age_ms` ago, as far as marks say so.
    pub fn applied_before(&self, now: &Clocks, age_ms: u64) -> Option<&VersionVector> {
        let count = self.older_than(now, age_ms);
        count.checked_sub(1).map(|last| &self.marks[last].applied)
    }

    /// How many marks are certainly as old as `age_ms`.
    fn older_than(&self, now: &Clocks, age_ms: u64) -> usize {
        self.ages(now).take_while(|age| *age >= age_ms).count()
    }

    /// The age of each mark, oldest first: none is older than one that was made before it. So a clock
    /// that stood in 1970 for a while, as after a start without a battery, makes nothing old.
    fn ages(&self, now: &Clocks) -> impl Iterator<Item = u64> {
        (0..self.marks.len()).scan(u64::MAX, |least, at| {
            // A mark from other members' time may share too few clocks. It is as old as a later one, at least.
            let age = self.marks[at..].iter().find_map(|mark| now.passed_since(&mark.clocks));
            *least = age.unwrap_or(0).min(*least);
            Some(*least)
        })
    }

    /// Drops each mark whose neighbours are close to each other for their age.
    fn thin(&mut self, now: &Clocks) {
        let mut ages: Vec<_> = self.ages(now).collect();
        let mut at = 1;
        while at + 1 < self.marks.len() {
            if (ages[at - 1] - ages[at + 1]).saturating_mul(AGE_PER_GAP) <= ages[at + 1] {
                self.marks.remove(at);
                ages.remove(at);
            } else {
                at += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};

    use super::*;

    const DAY_MS: u64 = 86_400_000;
    const TODAY_MS: u64 = 20_000 * DAY_MS;

    fn applied(seq: u64) -> VersionVector {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        [(replica, seq)].into_iter().collect()
    }

    /// What the clocks of `a`, `b` and so on show.
    fn clocks(shown: &[u64]) -> Clocks {
        let named = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap()).into_iter();
        let is_alone = shown.len() == 1;
        Clocks::new(named.zip(shown.iter().copied()), is_alone)
    }

    #[test]
    fn a_change_is_as_old_as_the_first_mark_that_holds_it() {
        let mut timeline = Timeline::default();
        let at = |ms| clocks(&[ms, ms]);
        assert_eq!(timeline.applied_before(&at(9_000), 0), None);
        assert!(timeline.mark(&at(1_000), &applied(1), DAY_MS));
        assert!(timeline.mark(&at(2_000), &applied(5), DAY_MS));
        assert!(!timeline.mark(&at(3_000), &applied(5), DAY_MS));
        assert_eq!(timeline.applied_before(&at(3_000), 2_001), None);
        assert_eq!(timeline.applied_before(&at(3_000), 1_001), Some(&applied(1)));
        assert_eq!(timeline.applied_before(&at(3_000), 1_000), Some(&applied(5)));
    }

    #[test]
    fn marks_go_on_ageing_after_a_lone_region_gains_a_peer() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[1_000]), &applied(1), DAY_MS);
        timeline.mark(&clocks(&[2_000, 2_000]), &applied(2), DAY_MS);
        let now = clocks(&[5_000, 5_000]);
        assert_eq!(timeline.applied_before(&now, 3_001), None);
        assert_eq!(timeline.applied_before(&now, 3_000), Some(&applied(2)));
    }

    #[test]
    fn a_clock_that_stays_wrong_ages_marks_like_any_other() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[TODAY_MS, 5]), &applied(1), DAY_MS);
        let later = clocks(&[TODAY_MS + DAY_MS, 5 + DAY_MS]);
        assert_eq!(timeline.applied_before(&later, DAY_MS), Some(&applied(1)));
    }

    #[test]
    fn a_clock_that_was_set_ages_nothing_unless_most_agree() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[5, TODAY_MS]), &applied(1), DAY_MS);
        let set = clocks(&[TODAY_MS, TODAY_MS + 1_000]);
        assert_eq!(timeline.applied_before(&set, DAY_MS), None);
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[5, TODAY_MS, TODAY_MS]), &applied(1), DAY_MS);
        let later = TODAY_MS + DAY_MS;
        let set = clocks(&[later, later, later]);
        assert_eq!(timeline.applied_before(&set, DAY_MS + 1), None);
        assert_eq!(timeline.applied_before(&set, DAY_MS), Some(&applied(1)));
    }

    #[test]
    fn a_region_alone_that_starts_in_1970_makes_nothing_old() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[TODAY_MS]), &applied(1), DAY_MS);
        timeline.mark(&clocks(&[5]), &applied(2), DAY_MS);
        let right_again = clocks(&[TODAY_MS + 1_000]);
        assert_eq!(timeline.applied_before(&right_again, 1_001), None);
        assert_eq!(timeline.applied_before(&right_again, 1_000), Some(&applied(2)));
    }

    /// A mark every minute for two months.
    #[test]
    fn marks_are_few_and_tell_an_age_to_a_third() {
        let (mut timeline, age_ms_max) = (Timeline::default(), 30 * DAY_MS);
        let step_ms = 60_000;
        let steps = 60 * DAY_MS / step_ms;
        let at = |step| clocks(&[step * step_ms, step * step_ms]);
        for step in 1..=steps {
            timeline.mark(&at(step), &applied(step), age_ms_max);
        }
        assert!(timeline.marks().len() < Timeline::MARKS_MAX / 2, "{}", timeline.marks().len());
        for age_ms in [10 * step_ms, DAY_MS, 7 * DAY_MS, 30 * DAY_MS] {
            let known = timeline.applied_before(&at(steps), age_ms).unwrap();
            let seq = known.iter().map(|(_, seq)| seq).sum::<u64>();
            let told_ms = (steps - seq) * step_ms;
            assert!(told_ms >= age_ms, "never taken for older: {told_ms} {age_ms}");
            assert!(told_ms <= age_ms + age_ms / 3 + 2 * step_ms, "{told_ms} {age_ms}");
        }
    }
}
