//! Each copy of a space performs the [steps](MemberStep) that bring the members in line with the list.
//!
//! It never calls `default`. It reads the list from its process, and leaves its reports there.

use core::time::Duration;
use std::sync::{Arc, Weak};

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::space::{CopyReport, CopyStatus, MemberFacts, MemberStep, SpaceCopy};
use tombolo_replication::{MemberAddress, MemberCommand, TableDefinition, Takeover};

use crate::boot::actors::Actors;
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
    #[error("this region lacks changes of {0}, to which it has passed writes on")]
    Unreceived(RegionId),
}

#[derive(Debug, Default)]
struct SpaceMembers {
    /// The changes that the heirs must hold. A heir that lags under load would never reach a goal that moves.
    goal: Option<VersionVector>,
    /// The failures of the last round, which are not logged again.
    failures: Vec<String>,
}

/// Starts the task, if this region is a copy of a space.
pub(crate) fn start(actors: &Arc<Actors>) {
    if actors.settings.space.is_none() {
        return;
    }
    // A removal that the last run has proposed may still be agreed.
    if actors.cluster().is_leaving_space() {
        actors.membership_status.stop_writes();
    }
    let copy = Arc::downgrade(actors);
    actors.threads.links.run(move || SpaceMembers::default().run(copy));
}

impl SpaceMembers {
    async fn run(mut self, actors: Weak<Actors>) {
        while let Some(actors) = actors.upgrade() {
            let spaces = actors.process().spaces.clone();
            let known = spaces.get();
            self.round(&actors).await;
            let is_settled = actors.cluster().listed_space().is_none_or(|space| space.is_settled());
            drop(actors);
            if !self.failures.is_empty() {
                sleep(RETRY_PAUSE).await;
            }
            let pause = if is_settled { IDLE_PAUSE } else { BUSY_PAUSE };
            timeout(pause, spaces.after(&known)).await.ok();
        }
    }

    async fn round(&mut self, actors: &Actors) {
        let mut failures = Vec::new();
        if let Err(error) = self.resume_writes(actors).await {
            failures.push(self.log_once(&error));
        }
        for step in plan_members(actors) {
            if let Err(error) = self.perform(actors, step).await {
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
    async fn resume_writes(&mut self, actors: &Actors) -> Result<(), StepError> {
        let stays = || {
            actors.cluster().is_member()
                && actors.cluster().listed_space().is_some_and(|space| space.admits(actors.name()))
        };
        if !actors.membership_status.has_stopped_writes() || !stays() {
            return Ok(());
        }
        // Its removal may be agreed already.
        let catalog_order = &actors.members.catalog_order;
        catalog_order.read_index(catalog_order.wait).await?;
        if stays() {
            self.goal = None;
            actors.membership_status.resume_writes();
        }
        Ok(())
    }

    async fn perform(&mut self, actors: &Actors, step: MemberStep) -> Result<(), StepError> {
        if let MemberStep::Leave(_) = step {
            actors.membership_status.stop_writes();
        }
        if step.needs_majority() {
            let catalog_order = &actors.members.catalog_order;
            catalog_order.read_index(catalog_order.wait).await?;
        }
        if !plan_members(actors).contains(&step) {
            return Ok(());
        }
        match step {
            MemberStep::Add(peer) => {
                let address = find_copy(actors, peer).await?;
                actors.cluster().call_members(MemberCommand::Add { region: peer, address }).await?;
            }
            MemberStep::CancelJoin(peer) => {
                let removal = MemberCommand::Remove { region: peer, is_lost: false };
                actors.cluster().call_members(removal).await?;
            }
            MemberStep::RemoveAbsent(peer) => {
                if find_copy(actors, peer).await.is_err() && plan_members(actors).contains(&step) {
                    let removal = MemberCommand::Remove { region: peer, is_lost: true };
                    actors.cluster().call_members(removal).await?;
                }
            }
            MemberStep::MoveHomes(heir) => {
                actors.cluster().homes().move_all(actors.name(), heir, Takeover::Planned).await?;
            }
            MemberStep::Leave(heirs) => {
                self.drain(actors, &heirs).await?;
                remove_itself(actors).await?;
            }
            MemberStep::Finish(copy) => report_finished(actors, copy),
        }
        Ok(())
    }

    /// Waits until the heirs hold all that this region held after its last write.
    async fn drain(&mut self, actors: &Actors, heirs: &[RegionId]) -> Result<(), StepError> {
        // The leader handles this after every write that it has admitted.
        let (reply, durable) = oneshot::channel();
        actors.leader.send(AwaitDurable { reply }).await.map_err(|_| SubmitError::Stopping)?;
        durable.await.unwrap_or(Err(SubmitError::Stopping))?;
        if self.goal.is_none() {
            // The notes of deciders go with this copy, so the heirs must get the records of those keys too.
            for heir in heirs.iter().filter(|heir| actors.deciders.names(**heir)) {
                let deadline = Instant::now() + actors.members.catalog_order.wait;
                if !actors.replicas.catch_up_with_counted(*heir, deadline).await {
                    return Err(StepError::Unreceived(*heir));
                }
            }
        }
        let goal =
            self.goal.get_or_insert_with(|| VersionVector::clone(actors.data().view().vector()));
        let deadline = Instant::now() + actors.members.catalog_order.wait;
        for heir in heirs {
            let held =
                actors.replicas.until(deadline, |_| holds(actors, *heir, goal).then_some(()));
            held.await.ok_or(StepError::Unshipped(*heir))?;
        }
        self.goal = None;
        Ok(())
    }
}

/// Returns the steps that are due, and tells the agreement whether this region wants to lead it.
fn plan_members(actors: &Actors) -> Vec<MemberStep> {
    let Some(space) = actors.cluster().listed_space() else { return Vec::new() };
    let view = actors.data().view();
    if actors.health().is_copying() || !actors.cluster().is_member() {
        return Vec::new();
    }
    let own = actors.name();
    let replicas = &actors.replicas;
    let catalog_order = &actors.members.catalog_order;
    let status = catalog_order.agreement.status();
    // The first table needs a report of every founder. An earlier run may have sent one, and kept no trace.
    let is_blank = actors.is_first_run && view.vector().is_empty() && status.term == 0;
    let mut fit = Vec::new();
    let mut unstarted = Vec::new();
    for link in actors.links.all() {
        if replicas.is_fit(link.peer) {
            fit.push(link.peer);
        } else if is_blank && link.health().protocol.is_none() {
            unstarted.push(link.peer);
        }
    }
    let facts = MemberFacts {
        own,
        members: &actors.membership.members_in(view.catalog()),
        leader: status.leadership.map(|leadership| leadership.leader),
        voters: &status.voters(),
        fit: &fit,
        unstarted: &unstarted,
        has_caught_up: !replicas.has_amnesia(),
        is_home: view.catalog().iter().any(|table| is_home(own, table)),
    };
    actors.membership_status.set_yields_lead(space.yields_lead(&facts));
    let mut steps = space.member_steps(&facts);
    if let Some(report) = actors.process().spaces.get().own.get(&space.id) {
        steps.retain(
            |step| !matches!(step, MemberStep::Finish(copy) if report.finished.contains(copy)),
        );
    }
    steps
}

/// Returns the address at which `region` runs its copy. This keeps a list that lags from adding a region that has
/// left, and from removing one that has returned.
async fn find_copy(actors: &Actors, region: RegionId) -> Result<MemberAddress, StepError> {
    let known = actors.process().spaces.get();
    let address = known.addresses.get(&region).ok_or(StepError::NoAddress(region))?;
    if let Some(cause) = actors.cluster().check_address(region, address).await {
        return Err(StepError::NotRunning { region, cause });
    }
    MemberAddress::new(&address.to_string()).map_err(|_| StepError::NoAddress(region))
}

/// Returns true if `peer` has stored `changes` durably. In a forked history, their dots name other changes.
fn holds(actors: &Actors, peer: RegionId, changes: &VersionVector) -> bool {
    actors.links.get(&peer).filter(|link| !link.fork().is_forked).is_some_and(|link| {
        let known = &link.progress().known;
        changes.iter().all(|(replica, seq)| known.acknowledged_of(&replica) >= seq)
    })
}

async fn remove_itself(actors: &Actors) -> Result<(), MemberError> {
    tracing::info!("the remaining members hold all changes of this region; leaving the space");
    actors.members.agree_on_removal(actors.name(), false, &actors.replicas).await?;
    Ok(())
}

fn report_finished(actors: &Actors, copy: SpaceCopy) {
    let Some(space) = actors.settings().space.map(|space| space.id) else { return };
    actors.process().spaces.update(|known| {
        let serving = CopyReport { space, status: CopyStatus::Serving, finished: Vec::new() };
        let finished = &mut known.own.entry(space).or_insert(serving).finished;
        finished.retain(|earlier| earlier.region != copy.region);
        finished.push(copy);
    });
}

/// Returns true if `region` is the home of `table`, or the new home still needs it.
fn is_home(region: RegionId, table: &TableDefinition) -> bool {
    let former = table.reign.takeover.and(table.reign.holder);
    table.shape.strategy.home() == Some(region)
        || former.is_some_and(|holder| holder.replica.region == region)
}
