//! Many Redis clients ask a random sentinel for their master, so all sentinels must give the same answer.
//!
//! A master that is named after a region means that region while it is ready. Otherwise it means the next ready one in
//! alphabetical order, and the first follows the last. With `ap`, `eu` and `us`, the successors of `eu` are `us` and
//! then `ap`. No region measures anything for this order, so regions that see the same readiness agree.
//!
//! A region that has just started or thawed has heard from nobody. It must not take that for the loss of all others.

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

/// One region's view of the others. Its times count from that region's start.
#[derive(Debug)]
pub struct Succession {
    /// A longer time between two observations means that this region was frozen.
    freeze: Duration,
    /// A region is absent while it is too early to judge it.
    peers: BTreeMap<RegionId, Readiness>,
    observed_at: Duration,
    thawed_at: Option<Duration>,
}

impl Succession {
    /// Creates the view of a region that starts. A pause of more than `freeze` may cost it its links.
    pub fn new(freeze: Duration) -> Self {
        Self { freeze, peers: BTreeMap::new(), observed_at: Duration::ZERO, thawed_at: None }
    }

    /// Takes the current reports on all other members. `None` stands for one that nobody in reach hears from.
    pub fn observe(
        &mut self,
        now: Duration,
        reports: impl IntoIterator<Item = (RegionId, Option<Readiness>)>,
    ) {
        self.thawed_at.take_if(|at| now >= *at + RECONNECTION);
        if now.saturating_sub(self.observed_at) > self.freeze {
            // A further pause does not prolong the wait, or a busy region would never miss another.
            self.thawed_at.get_or_insert(now);
        }
        self.observed_at = now;
        let is_thawing = self.thawed_at.is_some();
        let before = core::mem::take(&mut self.peers);
        for (region, report) in reports {
            let known = before.get(&region).copied();
            let is_starting = known.is_none() && now < RECONNECTION;
            let presumed =
                if is_thawing || is_starting { known } else { Some(Readiness::NotReady) };
            self.peers.extend(report.or(presumed).map(|readiness| (region, readiness)));
        }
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

    fn id(name: &str) -> RegionId {
        name.parse().unwrap()
    }

    /// Lets `us` observe `ap` and `eu` once in each of these seconds.
    fn observe(
        view: &mut Succession,
        seconds: impl IntoIterator<Item = u64>,
        [ap, eu]: [Option<Readiness>; 2],
    ) {
        for second in seconds {
            view.observe(Duration::from_secs(second), [(id("ap"), ap), (id("eu"), eu)]);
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
