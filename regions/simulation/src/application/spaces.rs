//! An operator in each region creates, changes and drops spaces, all at the same time.
//!
//! The worlds run only `default`, so the workload reports on the copies in the place of the supervisor. No answered
//! call may be lost, a version of the list is the same everywhere, and no erasure counts without its region's report.
//!
//! Each change has the condition that its region's list suggests. That list may lag, and yet no creation may alter a
//! space, and no alteration may reach another space than the one that its operator saw.

use core::cell::RefCell;
use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::{join, join_all, try_join_all};
use tokio::time::sleep;
use tombolo_causality::RegionId;
use tombolo_region::Region;
use tombolo_replication::space::{
    CopyReport, CopyState, CopyStatus, Space, SpaceCondition, SpaceGoal, SpaceId, SpaceName, Spaces,
};

use super::Application;
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The spaces of each operator.
const ROUNDS: u64 = 2;
const REPORT_INTERVAL: Duration = Duration::from_millis(700);

/// The observations of all operators.
#[derive(Debug, Default)]
struct SpaceHistory {
    /// Each list that a process has known, by its version.
    lists: BTreeMap<u64, Arc<Spaces>>,
    answers: Vec<PutAnswer>,
    dropped: Vec<SpaceName>,
    /// The erasures that a region was told to report.
    erasures: Vec<(SpaceId, RegionId)>,
}

/// The answer to a change of a space.
#[derive(Debug)]
struct PutAnswer {
    /// The live space of that name in the caller's list.
    seen: Option<SpaceId>,
    space: Space,
    is_new: bool,
}

impl Application<'_> {
    /// The list of spaces is agreed, so it keeps its promises only while the voters keep their data.
    pub(super) async fn run_space_operators(self) -> Result<(), Violation> {
        let Err(violation) = self.change_spaces().await else { return Ok(()) };
        self.0.excuse(violation, self.0.survey().await.incidents.has_lost_copies)
    }

    async fn change_spaces(self) -> Result<(), Violation> {
        let history = RefCell::default();
        let regions = 0..self.0.plan.regions;
        let operators = regions.clone().map(|region| self.operate_spaces(region, &history));
        let supervisors = regions.clone().map(async |region| {
            while !self.0.is_healed() {
                self.report_copies(region, &history).await?;
                sleep(REPORT_INTERVAL).await;
            }
            Ok::<_, Violation>(())
        });
        join(join_all(operators), try_join_all(supervisors)).await.1?;
        loop {
            let lists =
                try_join_all(regions.clone().map(|region| self.report_copies(region, &history)))
                    .await?;
            if let Some(list) = &lists[0]
                && lists.iter().all(|other| *other == lists[0])
                && list.all.iter().all(Space::is_settled)
            {
                if list.all.iter().any(Space::has_ended) {
                    self.0.record_path(PathKind::SpaceErased);
                }
                return history.borrow().check(list);
            }
            let unsettled =
                |_| Invariant::Spaces.violated(format!("the lists do not settle: {lists:?}"));
            self.0.wait_to_retry("", 0).await.map_err(unsettled)?;
        }
    }

    async fn operate_spaces(self, region: RegionIndex, history: &RefCell<SpaceHistory>) {
        let mut random = Random::new(self.0.plan.seed ^ 0x5bac_e500 ^ region as u64);
        for round in (0..ROUNDS).take_while(|_| !self.0.is_healed()) {
            let own = name(&format!("s{region}-{round}"));
            for space in [own, name("shared"), own] {
                let regions = self.0.names.iter().copied().filter(|_| !random.one_in(3)).collect();
                let goal = SpaceGoal { regions: Some(regions), ..SpaceGoal::default() };
                let put = self.in_process(region, async move |api| {
                    put_as_seen(&api.region, space, goal.clone()).await
                });
                if let Some(Some(answer)) = put.await {
                    history.borrow_mut().answers.push(answer);
                }
                sleep(Duration::from_millis(random.below(self.0.plan.run_ms / 8))).await;
            }
            let dropped = self.in_process(region, async move |api| {
                api.region.cluster().drop_space(own, SpaceCondition::Present).await
            });
            if let Some(Ok(_)) = dropped.await {
                history.borrow_mut().dropped.push(own);
            }
        }
    }

    /// Reads the list of a process, and then reports the end of all its states there. The list may have changed between.
    async fn report_copies(
        self,
        region: RegionIndex,
        history: &RefCell<SpaceHistory>,
    ) -> Result<Option<Arc<Spaces>>, Violation> {
        let known = self.in_process(region, async |api| api.region.process().spaces.get()).await;
        let Some(list) = known.and_then(|known| known.list.clone()) else { return Ok(None) };
        history.borrow_mut().observe(&list, self.0.names[region])?;
        let reported = Arc::clone(&list);
        self.in_process(region, async move |api| report(&api.region, &reported)).await;
        Ok(Some(list))
    }
}

impl SpaceHistory {
    fn observe(&mut self, list: &Arc<Spaces>, reporter: RegionId) -> Result<(), Violation> {
        let first = self.lists.entry(list.version).or_insert_with(|| Arc::clone(list));
        if first != list {
            return Err(Invariant::Spaces.violated(format!("{first:?} is also {list:?}")));
        }
        for space in &list.all {
            for copy in &space.copies {
                let erasure = (space.id, copy.region);
                if copy.state == CopyState::Erasing && copy.region == reporter {
                    self.erasures.push(erasure);
                }
                if copy.state.has_ended() && !self.erasures.contains(&erasure) {
                    return Err(Invariant::Spaces.violated(format!("nobody erased {copy:?}")));
                }
            }
        }
        Ok(())
    }

    /// Checks that the `last` list has every answered change, or a later one.
    fn check(&self, last: &Spaces) -> Result<(), Violation> {
        for answer in &self.answers {
            let is_as_seen = answer.seen.map_or(answer.is_new, |id| id == answer.space.id);
            if !is_as_seen {
                return Err(Invariant::Spaces.violated(format!("{answer:?} ignores its condition")));
            }
            let is_kept = answer.space.copies.iter().all(|answered| {
                let copy = last.get(answer.space.id).and_then(|space| space.copy(answered.region));
                copy.is_some_and(|copy| copy == *answered || copy.since > answered.since)
            });
            if !is_kept {
                return Err(Invariant::Spaces.violated(format!("{last:?} has lost {answer:?}")));
            }
        }
        for name in &self.dropped {
            if !last.all.iter().any(|space| space.name == *name && space.has_ended()) {
                return Err(Invariant::Spaces.violated(format!("{last:?} has not dropped {name}")));
            }
        }
        Ok(())
    }
}

/// Alters the space if the region lists it, and creates it otherwise. Returns `None` if the call fails.
async fn put_as_seen(region: &Region, name: SpaceName, goal: SpaceGoal) -> Option<PutAnswer> {
    let known = region.process().spaces.get();
    let seen = known.list.as_ref().and_then(|list| list.named(name));
    let condition =
        seen.map_or(SpaceCondition::Absent, |space| SpaceCondition::Etags(vec![space.etag()]));
    let (space, is_new) = region.cluster().put_space(name, goal, condition).await.ok()?;
    Some(PutAnswer { seen: seen.map(|space| space.id), space, is_new })
}

/// Reports every copy, also the erasures of other regions, which must not count.
fn report(region: &Region, list: &Spaces) {
    region.process().spaces.update(|known| {
        for space in &list.all {
            let report = CopyReport {
                space: space.id,
                status: CopyStatus::Serving,
                finished: space.copies.clone(),
            };
            known.own.insert(space.id, report);
        }
    });
}

fn name(text: &str) -> SpaceName {
    let Ok(name) = text.parse() else { unreachable!("a plain name") };
    name
}
