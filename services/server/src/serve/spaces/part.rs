//! A region's part in a space follows from the list alone.
//!
//! A copy is erased only if the list says so. A restored list may lack a space or a copy whose data is still wanted.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::time::{Instant, sleep};
use tombolo_causality::RegionId;
use tombolo_postgres::Postgres;
use tombolo_region::host;
use tombolo_replication::space::{CopyState, CopyStatus, Space, SpaceCopy, SpaceId};
use tombolo_settings::Settings;
use tombolo_storage::disk::DiskOpenError;

use super::witness;
use crate::serve::runner::Runner;
use crate::serve::shared::Shared;
use crate::serve::stop::Stop;
use crate::{disk, erasure};

/// The time in which the other nodes and regions stop using a copy.
const RELEASE_TIME: Duration = Duration::from_secs(3);
/// The time in which the last requests and rooms of editors let go of a stopped copy's directory.
const UNLOCK_TIME: Duration = Duration::from_secs(10);
const FIRST_PAUSE: Duration = Duration::from_millis(25);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// It runs its copy.
    Copy,
    /// It erases this copy, and reports that.
    Erasure(SpaceCopy),
    /// It votes.
    Witness,
    /// It only erases the files of an earlier part.
    Outsider,
}

impl Part {
    pub(super) fn of(space: &Space, region: RegionId) -> Self {
        match space.copy(region) {
            Some(copy) if copy.state.runs() => Self::Copy,
            Some(copy) if copy.state == CopyState::Erasing => Self::Erasure(copy),
            _ if space.witness == Some(region) && !space.is_dropped => Self::Witness,
            _ => Self::Outsider,
        }
    }

    /// Runs until `stop`, or until nothing is left to do.
    pub(super) async fn run(
        self,
        shared: &Shared,
        space: &Space,
        stop: &Stop,
    ) -> anyhow::Result<()> {
        if self != Self::Outsider {
            // An earlier failure stays in the report until this attempt succeeds.
            shared.report(space.id, |_| {});
        }
        let of_witness = shared.settings.for_witness(space);
        if self != Self::Witness && of_witness.region.data_dir.exists() {
            erase(shared, &of_witness, space).await?;
        }
        let of_copy = shared.settings.for_space(space, &shared.process.spaces.get().addresses);
        let state = space.copy(of_copy.region.name).map(|copy| copy.state);
        // A node that was down, or an old directory, has missed the erasure.
        if state == Some(CopyState::Erased) && of_copy.region.data_dir.exists() {
            erase(shared, &of_copy, space).await?;
        }
        match self {
            Self::Copy => run_copy(shared, space, of_copy, stop).await?,
            Self::Erasure(copy) => {
                erase(shared, &of_copy, space).await?;
                shared.report(space.id, |report| {
                    report.status = CopyStatus::Stopped;
                    report.finished.push(copy);
                });
            }
            Self::Witness => {
                witness::run(&Runner::new(shared, of_witness, stop)?, space.id).await?;
            }
            Self::Outsider => {
                shared.process.spaces.update(|known| drop(known.own.remove(&space.id)));
            }
        }
        Ok(())
    }
}

/// Returns true if this process has files of a copy or a witness.
pub(super) async fn has_files(shared: &Shared, id: SpaceId) -> anyhow::Result<bool> {
    let directories = [shared.settings.space_directory(id), shared.settings.witness_directory(id)];
    Ok(host::blocking(move || directories.iter().any(|directory| directory.exists())).await?)
}

async fn run_copy(
    shared: &Shared,
    space: &Space,
    mut settings: Settings,
    stop: &Stop,
) -> anyhow::Result<()> {
    let region = &shared.settings;
    let known = shared.process.spaces.get();
    let own = region.region.name;
    let state = space.copy(own).map(|copy| copy.state);
    let spaces = known.list.iter().flat_map(|list| &list.all);
    let copies = spaces.filter_map(|other| Some((other.id, other.copy(own)?.state))).collect();
    // A copy must run to leave, which makes room.
    ensure!(
        state == Some(CopyState::Leaving) || rank(copies, space.id) < region.spaces_max(),
        "the memory bound has room for {} spaces beside default; raise region.memory_bytes_max",
        region.spaces_max()
    );
    disk::fit(&mut settings);
    tracing::info!(id = %space.id, "starting the space");
    if region.backup.s3_url.is_some() && settings.backup.s3_url.is_none() {
        tracing::warn!(
            "the space's backups are not uploaded; set spaces.{}.backup.s3_url",
            space.name
        );
    }
    if state == Some(CopyState::Joining) && settings.storage.url.is_some() {
        // A node that was down since an earlier membership would otherwise wait for that one's data.
        Postgres::found(&settings).context("cannot create the space's tables")?;
    }
    Runner::new(shared, settings, stop)?.run().await
}

/// Counts the copies that get memory before that of `id`: the working ones by age, then the leaving and joining ones.
fn rank(mut copies: Vec<(SpaceId, CopyState)>, id: SpaceId) -> usize {
    copies.sort_by_key(|&(_, state)| (state == CopyState::Joining, state == CopyState::Leaving));
    copies.iter().take_while(|(other, _)| *other != id).filter(|(_, state)| state.runs()).count()
}

/// Erases the storage of `settings`. Threads and other nodes may still be letting go of it.
async fn erase(shared: &Shared, settings: &Settings, space: &Space) -> anyhow::Result<()> {
    let began = Instant::now();
    let mut pause = FIRST_PAUSE;
    while let Err(error) = erasure::erase(&shared.process, settings, space).await {
        let (patience, context) = match error.downcast_ref::<DiskOpenError>() {
            Some(DiskOpenError::Locked { .. }) => {
                (UNLOCK_TIME, "cannot erase the space while a slow client or a command reads it")
            }
            _ if settings.is_witness() => {
                (witness::RETIREMENT_TIME + RELEASE_TIME, "cannot erase the witness's storage")
            }
            _ => (RELEASE_TIME, "cannot erase the space's storage"),
        };
        if began.elapsed() >= patience || shared.stop.is_requested() {
            return Err(error.context(context));
        }
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(2 * pause);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_working_copy_ranks_before_older_ones_that_change() {
        let states = [CopyState::Erased, CopyState::Joining, CopyState::Leaving, CopyState::Member];
        let copies: Vec<_> = (0..4).map(SpaceId).zip(states).collect();
        assert_eq!([3, 2, 1].map(|id| rank(copies.clone(), SpaceId(id))), [0, 1, 2]);
    }
}
