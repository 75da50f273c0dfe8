//! The timeline records when changes were applied here, using clocks that confirm each other.
//!
//! Conflicts expire by age, but a stamp is only as accurate as its author's clock. A
//! region therefore periodically marks its applied vector with all known clock readings. These clocks measure
//! a mark's age, and a change is as old as the first mark that contains it. A constant clock error cancels
//! out, and the other clocks outvote a step.
//!
//! Marks become sparser with age, so an age may be underestimated by up to a third. It is never
//! overestimated.

use tombolo_causality::VersionVector;

use crate::clock_skew::Clocks;

/// The ratio of age to spacing. Thinning leaves neighbouring marks at most a quarter of their age apart,
/// unless they were created further apart.
const AGE_PER_GAP: u64 = 4;

/// The changes that a region had applied at some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineMark {
    /// The clocks at that time.
    pub clocks: Clocks,
    /// The changes that the region had applied at that time.
    pub applied: VersionVector,
}

/// A sequence of marks that dates the applied changes.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Timeline {
    /// The marks, the oldest first.
    marks: Vec<TimelineMark>,
}

impl Timeline {
    /// The maximum number of marks, at the longest retention and the shortest interval.
    pub const MARKS_MAX: usize = 256;

    /// Restores a timeline from stored marks, oldest first.
    pub fn from_marks(marks: Vec<TimelineMark>) -> Self {
        Self { marks }
    }

    /// The marks, the oldest first.
    pub fn marks(&self) -> &[TimelineMark] {
        &self.marks
    }

    /// Adds a mark and drops those not needed for ages up to `age_ms_max`. Returns false, and does nothing,
    /// if `applied` is unchanged.
    pub fn mark(&mut self, now: &Clocks, applied: &VersionVector, age_ms_max: u64) -> bool {
        if self.marks.last().is_some_and(|last| last.applied == *applied) {
            return false;
        }
        self.marks.push(TimelineMark { clocks: now.clone(), applied: applied.clone() });
        let too_old = self.older_than(now, age_ms_max);
        self.marks.drain(..too_old.saturating_sub(1));
        self.thin(now);
        true
    }

    /// Returns the changes known to have been applied at least `age_ms` ago.
    pub fn applied_before(&self, now: &Clocks, age_ms: u64) -> Option<&VersionVector> {
        let count = self.older_than(now, age_ms);
        count.checked_sub(1).map(|last| &self.marks[last].applied)
    }

    /// Counts the marks that are certainly at least `age_ms` old.
    fn older_than(&self, now: &Clocks, age_ms: u64) -> usize {
        self.ages(now).take_while(|age| *age >= age_ms).count()
    }

    /// Returns the age of each mark, oldest first, capped by the age of its predecessor. A clock that briefly
    /// read 1970, as after a boot without a battery, thus ages nothing.
    fn ages(&self, now: &Clocks) -> impl Iterator<Item = u64> {
        (0..self.marks.len()).scan(u64::MAX, |least, at| {
            // A mark from other members' time may share too few clocks. It is as old as a later one, at least.
            let age = self.marks[at..].iter().find_map(|mark| now.elapsed_since(&mark.clocks));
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
    use tombolo_causality::RegionId;

    use super::*;
    use crate::fixtures::upto;

    const DAY_MS: u64 = 86_400_000;
    const TODAY_MS: u64 = 20_000 * DAY_MS;

    fn clocks(readings: &[u64]) -> Clocks {
        let named = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap()).into_iter();
        let is_alone = readings.len() == 1;
        Clocks::new(named.zip(readings.iter().copied()), is_alone)
    }

    #[test]
    fn a_change_is_as_old_as_the_first_mark_that_holds_it() {
        let mut timeline = Timeline::default();
        let at = |ms| clocks(&[ms, ms]);
        assert_eq!(timeline.applied_before(&at(9_000), 0), None);
        assert!(timeline.mark(&at(1_000), &upto(1), DAY_MS));
        assert!(timeline.mark(&at(2_000), &upto(5), DAY_MS));
        assert!(!timeline.mark(&at(3_000), &upto(5), DAY_MS));
        assert_eq!(timeline.applied_before(&at(3_000), 2_001), None);
        assert_eq!(timeline.applied_before(&at(3_000), 1_001), Some(&upto(1)));
        assert_eq!(timeline.applied_before(&at(3_000), 1_000), Some(&upto(5)));
    }

    #[test]
    fn marks_go_on_ageing_after_a_lone_region_gains_a_peer() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[1_000]), &upto(1), DAY_MS);
        timeline.mark(&clocks(&[2_000, 2_000]), &upto(2), DAY_MS);
        let now = clocks(&[5_000, 5_000]);
        assert_eq!(timeline.applied_before(&now, 3_001), None);
        assert_eq!(timeline.applied_before(&now, 3_000), Some(&upto(2)));
    }

    #[test]
    fn a_clock_that_stays_wrong_ages_marks_like_any_other() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[TODAY_MS, 5]), &upto(1), DAY_MS);
        let later = clocks(&[TODAY_MS + DAY_MS, 5 + DAY_MS]);
        assert_eq!(timeline.applied_before(&later, DAY_MS), Some(&upto(1)));
    }

    #[test]
    fn a_clock_that_was_set_ages_nothing_unless_most_agree() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[5, TODAY_MS]), &upto(1), DAY_MS);
        let set = clocks(&[TODAY_MS, TODAY_MS + 1_000]);
        assert_eq!(timeline.applied_before(&set, DAY_MS), None);
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[5, TODAY_MS, TODAY_MS]), &upto(1), DAY_MS);
        let later = TODAY_MS + DAY_MS;
        let set = clocks(&[later, later, later]);
        assert_eq!(timeline.applied_before(&set, DAY_MS + 1), None);
        assert_eq!(timeline.applied_before(&set, DAY_MS), Some(&upto(1)));
    }

    #[test]
    fn a_region_alone_that_starts_in_1970_makes_nothing_old() {
        let mut timeline = Timeline::default();
        timeline.mark(&clocks(&[TODAY_MS]), &upto(1), DAY_MS);
        timeline.mark(&clocks(&[5]), &upto(2), DAY_MS);
        let right_again = clocks(&[TODAY_MS + 1_000]);
        assert_eq!(timeline.applied_before(&right_again, 1_001), None);
        assert_eq!(timeline.applied_before(&right_again, 1_000), Some(&upto(2)));
    }

    /// A mark every minute for two months.
    #[test]
    fn few_marks_give_ages_within_a_third() {
        let mut timeline = Timeline::default();
        let age_ms_max = 30 * DAY_MS;
        let step_ms = 60_000;
        let steps = 60 * DAY_MS / step_ms;
        let at = |step| clocks(&[step * step_ms, step * step_ms]);
        for step in 1..=steps {
            timeline.mark(&at(step), &upto(step), age_ms_max);
        }
        assert!(timeline.marks().len() < Timeline::MARKS_MAX / 2, "{}", timeline.marks().len());
        for age_ms in [10 * step_ms, DAY_MS, 7 * DAY_MS, 30 * DAY_MS] {
            let known = timeline.applied_before(&at(steps), age_ms).unwrap();
            let seq = known.iter().map(|(_, seq)| seq).sum::<u64>();
            let actual_ms = (steps - seq) * step_ms;
            assert!(actual_ms >= age_ms, "never taken for older: {actual_ms} {age_ms}");
            assert!(actual_ms <= age_ms + age_ms / 3 + 2 * step_ms, "{actual_ms} {age_ms}");
        }
    }
}
