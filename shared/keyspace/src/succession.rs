//! Many Redis clients ask a random sentinel for their master, so all sentinels must give the same answer.
//!
//! A master that is named after a region means that region while it is ready. Otherwise it means the next ready one in
//! alphabetical order, and the first follows the last. With `ap`, `eu` and `us`, the successors of `eu` are `us` and
//! then `ap`. No region measures anything for this order, so regions that see the same readiness agree.
//!
//! A region that has just started or thawed has heard from nobody. It must not take that for the loss of all others.
//! Nor must a region that is cut off, or it would call the clients of healthy regions to its stale data. So a region
//! that hears fewer than half of the members keeps what it last knew of the others. Half is enough, so that either of
//! two regions can succeed the other.

use core::time::Duration;
use std::collections::BTreeMap;

use tombolo_causality::RegionId;

/// The time in which a region that starts or thaws hears from all others that run.
const RECONNECTION: Duration = Duration::from_secs(5);

/// Tells whether a region can be a master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// It serves clients.
    Ready,
    /// It says that it is not ready, or nobody hears from it.
    NotReady,
}

/// Tells whom a region hears. Each count includes that region, and a witness counts as a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attendance {
    /// All members, heard or not.
    pub members: usize,
    /// The members that it hears.
    pub heard: usize,
    /// The heard members that send reports. A witness sends none, nor does a region without a Redis listener.
    pub reporting: usize,
    /// The regions that the agreement reaches neither directly nor through another member.
    pub disconnected: Vec<RegionId>,
}

impl Attendance {
    /// Half is enough, so that either of two regions can succeed the other.
    fn is_minority(&self) -> bool {
        2 * self.heard < self.members
    }

    /// Returns true if half of the members miss a region that no report mentions.
    ///
    /// Links fail and return one by one, so it is not enough to hear a witness. The witness must miss the region too.
    fn confirms_loss(&self, region: RegionId) -> bool {
        2 * self.reporting >= self.members || self.disconnected.contains(&region)
    }
}

/// One region's view of the others. Its times count from that region's start.
#[derive(Debug)]
pub struct Succession {
    /// A longer time between two observations means that this region was frozen.
    freeze: Duration,
    /// A region is absent while it is too early to judge it.
    peers: BTreeMap<RegionId, Readiness>,
    is_minority: bool,
    observed_at: Duration,
    thawed_at: Option<Duration>,
}

impl Succession {
    /// Creates the view of a region that starts. A pause of more than `freeze` may cost it its links.
    pub fn new(freeze: Duration) -> Self {
        Self {
            freeze,
            peers: BTreeMap::new(),
            is_minority: false,
            observed_at: Duration::ZERO,
            thawed_at: None,
        }
    }

    /// Takes the current reports on all other members. `None` stands for one that nobody in reach hears from.
    pub fn observe(
        &mut self,
        now: Duration,
        attendance: &Attendance,
        reports: impl IntoIterator<Item = (RegionId, Option<Readiness>)>,
    ) {
        self.thawed_at.take_if(|at| now >= *at + RECONNECTION);
        if now.saturating_sub(self.observed_at) > self.freeze {
            // A further pause does not prolong the wait, or a busy region would never miss another.
            self.thawed_at.get_or_insert(now);
        }
        self.observed_at = now;
        self.is_minority = attendance.is_minority();
        let is_thawing = self.thawed_at.is_some();
        let before = core::mem::take(&mut self.peers);
        for (region, report) in reports {
            let known = before.get(&region).copied();
            let is_lost = match known {
                Some(_) => attendance.confirms_loss(region),
                None => now >= RECONNECTION,
            };
            let is_judged = is_lost && !is_thawing && !self.is_minority;
            let presumed = if is_judged { Some(Readiness::NotReady) } else { known };
            self.peers.extend(report.or(presumed).map(|readiness| (region, readiness)));
        }
    }

    /// Returns true if this region hears fewer than half of the members. It must then announce no switch.
    pub fn is_minority(&self) -> bool {
        self.is_minority
    }

    /// Returns the readiness of another member, unless it is too early to judge it.
    pub fn readiness(&self, region: RegionId) -> Option<Readiness> {
        self.peers.get(&region).copied()
    }

    /// Returns the master that is named after a region, which may have left the `members`. `own` is this region.
    ///
    /// Returns `None` if no member is ready, or if it is too early to judge one that comes first.
    pub fn master(
        &self,
        named: RegionId,
        members: impl IntoIterator<Item = RegionId>,
        (own, own_readiness): (RegionId, Readiness),
    ) -> Option<RegionId> {
        let mut candidates = Vec::from_iter(members);
        candidates.sort_by_key(|region| (*region < named, *region));
        for region in candidates {
            let readiness = if region == own { own_readiness } else { self.readiness(region)? };
            if readiness == Readiness::Ready {
                return Some(region);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::Readiness::{NotReady, Ready};
    use super::*;

    const FREEZE: Duration = Duration::from_secs(1);

    fn attendance(heard: usize, members: usize) -> Attendance {
        Attendance { members, heard, reporting: heard, disconnected: Vec::new() }
    }

    fn id(name: &str) -> RegionId {
        name.parse().unwrap()
    }

    /// Lets `us` observe `ap` and `eu` once in each of these seconds.
    fn observe(
        view: &mut Succession,
        seconds: impl IntoIterator<Item = u64>,
        reports: [Option<Readiness>; 2],
    ) {
        observe_with(view, &attendance(3, 3), seconds, reports);
    }

    fn observe_with(
        view: &mut Succession,
        attendance: &Attendance,
        seconds: impl IntoIterator<Item = u64>,
        [ap, eu]: [Option<Readiness>; 2],
    ) {
        for second in seconds {
            view.observe(Duration::from_secs(second), attendance, [(id("ap"), ap), (id("eu"), eu)]);
        }
    }

    /// Returns the answers of `us` for `ap`, `eu`, the former member `sa`, and itself.
    fn masters(view: &Succession, own: Readiness) -> String {
        let master = |name| view.master(id(name), ["us", "ap", "eu"].map(id), (id("us"), own));
        let text = |name| master(name).map_or("-".to_owned(), |region| region.to_string());
        ["ap", "eu", "sa", "us"].map(text).join(" ")
    }

    #[test]
    fn a_name_means_its_region_or_the_next_ready_one_in_the_alphabet() {
        let mut view = Succession::new(FREEZE);
        observe(&mut view, [0], [Some(Ready), Some(Ready)]);
        assert_eq!(masters(&view, Ready), "ap eu us us");
        assert_eq!(masters(&view, NotReady), "ap eu ap ap");
        observe(&mut view, [1], [None, Some(Ready)]);
        assert_eq!(masters(&view, Ready), "eu eu us us");
        observe(&mut view, [2], [None, Some(NotReady)]);
        assert_eq!(masters(&view, Ready), "us us us us");
        assert_eq!(masters(&view, NotReady), "- - - -");
        observe(&mut view, [3], [Some(Ready), Some(Ready)]);
        assert_eq!(masters(&view, Ready), "ap eu us us");
    }

    #[test]
    fn a_region_that_starts_names_no_successor_of_one_that_it_has_yet_to_hear() {
        let mut view = Succession::new(FREEZE);
        assert_eq!(masters(&view, Ready), "- - us us");
        observe(&mut view, 0..5, [None, Some(Ready)]);
        assert_eq!(masters(&view, Ready), "- eu us us");
        observe(&mut view, [5], [None, Some(Ready)]);
        assert_eq!(masters(&view, Ready), "eu eu us us");
    }

    #[test]
    fn a_minority_keeps_its_answers() {
        let mut view = Succession::new(FREEZE);
        observe(&mut view, [0], [Some(Ready), Some(Ready)]);
        observe_with(&mut view, &attendance(1, 3), 1..60, [None, None]);
        assert!(view.is_minority());
        assert_eq!(masters(&view, Ready), "ap eu us us");
        observe(&mut view, [60], [None, Some(Ready)]);
        assert!(!view.is_minority());
        assert_eq!(masters(&view, Ready), "eu eu us us");
        observe_with(&mut view, &attendance(1, 3), 61..120, [None, None]);
        assert_eq!(masters(&view, Ready), "eu eu us us");
    }

    #[test]
    fn a_region_that_starts_in_a_minority_succeeds_nobody() {
        let mut view = Succession::new(FREEZE);
        observe_with(&mut view, &attendance(1, 3), 0..60, [None, None]);
        assert_eq!(masters(&view, Ready), "- - us us");
    }

    #[test]
    fn half_of_the_members_are_no_minority() {
        for (heard, members, expected) in
            [(1, 2, "us us us us"), (2, 4, "us us us us"), (2, 5, "ap eu us us")]
        {
            let mut view = Succession::new(FREEZE);
            observe(&mut view, [0], [Some(Ready), Some(Ready)]);
            observe_with(&mut view, &attendance(heard, members), [1], [None, None]);
            assert_eq!(masters(&view, Ready), expected, "{heard} of {members}");
        }
    }

    #[test]
    fn a_witness_confirms_a_loss_only_if_it_misses_the_region_too() {
        let mut view = Succession::new(FREEZE);
        observe(&mut view, [0], [Some(Ready), Some(Ready)]);
        let mut with_witness = Attendance { reporting: 1, ..attendance(2, 3) };
        observe_with(&mut view, &with_witness, 1..60, [None, None]);
        assert_eq!(masters(&view, Ready), "ap eu us us");
        with_witness.disconnected.push(id("eu"));
        observe_with(&mut view, &with_witness, [60], [None, None]);
        assert_eq!(masters(&view, Ready), "ap us us us");
    }

    #[test]
    fn a_region_that_thaws_keeps_its_answers_until_its_links_can_work_again() {
        let mut view = Succession::new(FREEZE);
        observe(&mut view, [0], [Some(Ready), Some(Ready)]);
        observe(&mut view, [60], [None, None]);
        assert_eq!(masters(&view, Ready), "ap eu us us");
        observe(&mut view, [61, 64], [None, Some(NotReady)]);
        assert_eq!(masters(&view, Ready), "ap us us us");
        observe(&mut view, [65], [None, Some(NotReady)]);
        assert_eq!(masters(&view, Ready), "us us us us");
    }
}
