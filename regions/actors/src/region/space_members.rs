//! Each copy of a space performs the [steps](MemberStep) that bring the members in line with the list.
//!
//! It never calls `default`. It reads the list from its process, and leaves its reports there.

use core::time::Duration;
use std::sync::{Arc, Weak};

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::space::{
    CopyReport, CopyStatus, MemberFacts, MemberStep, Space, SpaceCopy,
};
use tombolo_replication::{MemberAddress, MemberCommand, TableDefinition, Takeover};

use super::Region;
use crate::boot::region_parts::RegionParts;
use crate::cluster::catalog_order::NoMajority;
use crate::error::{MemberError, RequestError, SubmitError};
use crate::leader::AwaitDurable;

/// The pause between two rounds while a copy changes.
const BUSY_PAUSE: Duration = Duration::from_millis(50);
/// The longest pause while none does.
const IDLE_PAUSE: Duration = Duration::from_secs(1);
/// The further pause after a step that has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The reason why a step must be repeated.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    NoMajority(#[from] NoMajority),
    #[error(transparent)]
    Members(#[from] MemberError),
    #[error(transparent)]
    Leader(#[from] SubmitError),
    #[error("cannot move this region's tables: {0}")]
    Homes(#[from] RequestError),
    #[error("{0} has no valid address")]
    NoAddress(RegionId),
    #[error("{region} does not run its copy yet: {cause}")]
    NotRunning { region: RegionId, cause: String },
    #[error("{0} has not confirmed all changes that this region holds")]
    Unshipped(RegionId),
}

#[derive(Debug, Default)]
struct SpaceMembers {
    /// The changes that the heirs must hold. A heir that lags under load would never reach a goal that moves.
    goal: Option<VersionVector>,
    /// The failures of the last round, which are not logged again.
    failures: Vec<String>,
}

impl SpaceMembers {
    async fn run(mut self, region: Weak<RegionParts>) {
        while let Some(region) = region.upgrade().map(Region) {
            let spaces = region.process().spaces.clone();
            let known = spaces.get();
            self.round(&region).await;
            let is_settled = region.listed_space().is_none_or(|space| space.is_settled());
            drop(region);
            if !self.failures.is_empty() {
                sleep(RETRY_PAUSE).await;
            }
            let pause = if is_settled { IDLE_PAUSE } else { BUSY_PAUSE };
            timeout(pause, spaces.after(&known)).await.ok();
        }
    }

    async fn round(&mut self, region: &Region) {
        let mut failures = Vec::new();
        if let Err(error) = self.resume_writes(region).await {
            failures.push(self.log_once(&error));
        }
        for step in region.plan_members() {
            if let Err(error) = self.perform(region, step).await {
                failures.push(self.log_once(&error));
            }
        }
        self.failures = failures;
    }

    fn log_once(&self, error: &StepError) -> String {
        let cause = error.to_string();
        if !self.failures.contains(&cause) {
            tracing::info!(cause, "the change of the space's regions is waiting");
        }
        cause
    }

    /// Takes writes again if the region stays after all. A restored list may have shown an earlier leave.
    async fn resume_writes(&mut self, region: &Region) -> Result<(), StepError> {
        let stays = || {
            region.is_member()
                && region.listed_space().is_some_and(|space| space.admits(region.name()))
        };
        if !region.0.membership_status.has_stopped_writes() || !stays() {
            return Ok(());
        }
        // Its removal may be agreed already.
        let catalog_order = &region.0.members.catalog_order;
        catalog_order.read_index(catalog_order.wait).await?;
        if stays() {
            self.goal = None;
            region.0.membership_status.resume_writes();
        }
        Ok(())
    }

    async fn perform(&mut self, region: &Region, step: MemberStep) -> Result<(), StepError> {
        if let MemberStep::Leave(_) = step {
            region.0.membership_status.stop_writes();
        }
        if step.needs_majority() {
            let catalog_order = &region.0.members.catalog_order;
            catalog_order.read_index(catalog_order.wait).await?;
        }
        if !region.plan_members().contains(&step) {
            return Ok(());
        }
        match step {
            MemberStep::Add(peer) => {
                let address = region.find_copy(peer).await?;
                region.call_members(MemberCommand::Add { region: peer, address }).await?;
            }
            MemberStep::CancelJoin(peer) => {
                region.call_members(MemberCommand::Remove { region: peer, is_lost: false }).await?;
            }
            MemberStep::RemoveAbsent(peer) => {
                if region.find_copy(peer).await.is_err() && region.plan_members().contains(&step) {
                    let removal = MemberCommand::Remove { region: peer, is_lost: true };
                    region.call_members(removal).await?;
                }
            }
            MemberStep::MoveHomes(heir) => {
                region.homes().move_all(region.name(), heir, Takeover::Planned).await?;
            }
            MemberStep::Leave(heirs) => {
                self.drain(region, &heirs).await?;
                region.remove_itself().await?;
            }
            MemberStep::Finish(copy) => region.report_finished(copy),
        }
        Ok(())
    }

    /// Waits until the heirs hold all that this region held after its last write.
    async fn drain(&mut self, region: &Region, heirs: &[RegionId]) -> Result<(), StepError> {
        // The leader handles this after every write that it has admitted.
        let (reply, durable) = oneshot::channel();
        region.0.leader.send(AwaitDurable { reply }).await.map_err(|_| SubmitError::Stopping)?;
        durable.await.unwrap_or(Err(SubmitError::Stopping))?;
        let goal = self.goal.get_or_insert_with(|| VersionVector::clone(region.view().vector()));
        let deadline = Instant::now() + region.0.members.catalog_order.wait;
        for heir in heirs {
            let held =
                region.0.replicas.until(deadline, |_| region.holds(*heir, goal).then_some(()));
            held.await.ok_or(StepError::Unshipped(*heir))?;
        }
        self.goal = None;
        Ok(())
    }
}

impl Region {
    /// Starts the task, if this region is a copy of a space.
    pub(super) fn with_space_members(self) -> Self {
        if self.settings().space.is_none() {
            return self;
        }
        // A removal that the last run has proposed may still be agreed.
        if self.listed_space().is_some_and(|space| space.is_left_by(self.name())) {
            self.0.membership_status.stop_writes();
        }
        let region = Arc::downgrade(&self.0);
        self.0.threads.links.run(move || SpaceMembers::default().run(region));
        self
    }

    /// Returns this space's entry in the list, or `None` for `default`.
    pub(super) fn listed_space(&self) -> Option<Space> {
        let id = self.settings().space?.id;
        self.process().spaces.get().list.as_ref()?.get(id).cloned()
    }

    /// Returns the steps that are due, and tells the agreement whether this region wants to lead it.
    fn plan_members(&self) -> Vec<MemberStep> {
        let Some(space) = self.listed_space() else { return Vec::new() };
        let view = self.view();
        if self.is_catching_up() || !self.is_member() {
            return Vec::new();
        }
        let own = self.name();
        let replicas = &self.0.replicas;
        let catalog_order = &self.0.members.catalog_order;
        let status = catalog_order.agreement.status();
        // The first table needs a report of every founder. An earlier run may have sent one, and kept no trace.
        let is_blank = self.0.is_first_run && view.vector().is_empty() && status.term == 0;
        let mut fit = Vec::new();
        let mut unstarted = Vec::new();
        for link in self.0.links.all() {
            if replicas.is_fit(link.peer) {
                fit.push(link.peer);
            } else if is_blank && link.health().protocol.is_none() {
                unstarted.push(link.peer);
            }
        }
        let facts = MemberFacts {
            own,
            members: &self.0.membership.members_in(view.catalog()),
            leader: status.leadership.map(|leadership| leadership.leader),
            voters: &status.voters(),
            fit: &fit,
            unstarted: &unstarted,
            has_caught_up: !replicas.has_amnesia(),
            is_home: view.catalog().iter().any(|table| is_home(own, table)),
        };
        self.0.membership_status.set_yields_lead(space.yields_lead(&facts));
        let mut steps = space.member_steps(&facts);
        if let Some(report) = self.process().spaces.get().own.get(&space.id) {
            steps.retain(
                |step| !matches!(step, MemberStep::Finish(copy) if report.finished.contains(copy)),
            );
        }
        steps
    }

    /// Returns the address at which `region` runs its copy. This keeps a list that lags from adding a region that has
    /// left, and from removing one that has returned.
    async fn find_copy(&self, region: RegionId) -> Result<MemberAddress, StepError> {
        let known = self.process().spaces.get();
        let address = known.addresses.get(&region).ok_or(StepError::NoAddress(region))?;
        if let Some(cause) = self.check_address(region, address).await {
            return Err(StepError::NotRunning { region, cause });
        }
        MemberAddress::new(&address.to_string()).map_err(|_| StepError::NoAddress(region))
    }

    /// Returns true if `peer` has stored `changes` durably. In a forked history, their dots name other changes.
    fn holds(&self, peer: RegionId, changes: &VersionVector) -> bool {
        self.0.links.get(&peer).filter(|link| !link.fork().is_forked).is_some_and(|link| {
            let known = &link.progress().known;
            changes.iter().all(|(replica, seq)| known.acknowledged_of(&replica) >= seq)
        })
    }

    async fn remove_itself(&self) -> Result<(), MemberError> {
        let region = self.name();
        self.spread_before_removal(region).await?;
        tracing::info!("the remaining members hold all changes of this region; leaving the space");
        let removal = CatalogCommand::Members(MemberCommand::Remove { region, is_lost: false });
        self.0.members.catalog_order.agree(removal).await?;
        Ok(())
    }

    fn report_finished(&self, copy: SpaceCopy) {
        let Some(space) = self.settings().space.map(|space| space.id) else { return };
        self.process().spaces.update(|known| {
            let serving = CopyReport { space, status: CopyStatus::Serving, finished: Vec::new() };
            let finished = &mut known.own.entry(space).or_insert(serving).finished;
            finished.retain(|earlier| earlier.region != copy.region);
            finished.push(copy);
        });
    }
}

/// Returns true if `region` is the home of `table`, or the new home still needs it.
fn is_home(region: RegionId, table: &TableDefinition) -> bool {
    let former = table.reign.takeover.and(table.reign.holder);
    table.shape.strategy.home() == Some(region)
        || former.is_some_and(|holder| holder.replica.region == region)
}
