//! Without `storage.url`, a space runs on its directory.

use std::sync::Arc;

use anyhow::{anyhow, bail};
use tokio::time::{sleep, timeout};
use tombolo_api::ServedRegion;
use tombolo_functions::QuickJs;
use tombolo_region::{Impairment, Region, StartError};
use tombolo_settings::Settings;
use tombolo_storage::{StorageError, with_causes};
use tombolo_text::Yrs;

use super::FAILED_STOP_TIMEOUT;
use super::runner::Runner;

pub(super) async fn run(runner: &Runner<'_>) -> anyhow::Result<()> {
    let Runner { shared, settings, .. } = runner;
    let dispatcher = runner.open_dispatcher(None);
    let start = Region::start(shared.process.clone(), settings.clone(), Arc::new(QuickJs));
    let region = tokio::select! {
        started = start => started.map_err(|error| with_advice(error, settings))?,
        () = runner.stop.requested() => return Ok(()),
    };
    let region = region.with_text(Arc::new(Yrs));
    runner.await_start_holder(&region).await;
    let served = runner.serve(&dispatcher, &region);
    runner.announce(region.cluster().replication_address());
    let mut failed = runner.attend(&region, &served).await;
    if failed.is_none() {
        failed = runner.hand_over(&region).await;
    }
    let stopped = stop(runner, &region, served);
    let Some(part) = failed else {
        return tokio::select! {
            stopped = stopped => stopped,
            () = disk_hangs(&region) => bail!("the region stopped without closing its files, because its disk does not respond"),
        };
    };
    // The stop may wait for the part that has failed.
    if !matches!(timeout(FAILED_STOP_TIMEOUT, stopped).await, Ok(Ok(()))) {
        tracing::warn!("the region did not shut down cleanly");
    }
    Err(runner.failure("region", part))
}

async fn stop(runner: &Runner<'_>, region: &Region, served: ServedRegion) -> anyhow::Result<()> {
    region.maintenance().stop_waiting_for_space();
    // The other spaces need the tokens of `default` to their end.
    let closed = if runner.is_default() { runner.shared.stop_serving().await } else { Ok(()) };
    tokio::join!(served.stop(), runner.backups.stopped());
    Ok(closed?)
}

/// Returns if the disk does not respond after a stop has had its time.
async fn disk_hangs(region: &Region) {
    loop {
        sleep(FAILED_STOP_TIMEOUT).await;
        if region.health().impairment() == Some(Impairment::DiskStalled) {
            return;
        }
    }
}

/// Adds the data directory and any standard advice to a startup error.
///
/// The advice never suggests removing the directory: other regions may lack some of its data.
pub(super) fn with_advice(error: StartError, settings: &Settings) -> anyhow::Error {
    let directory = &settings.region.data_dir;
    let advice = match &error {
        StartError::Forked { .. } if settings.space.is_some() => {
            Some("name the space with --space")
        }
        // These errors explain themselves.
        StartError::Storage(StorageError::Foreign { .. } | StorageError::HalfRestored)
        | StartError::Agreement(_)
        | StartError::Forked { .. } => None,
        StartError::Storage(error) if error.is_newer_release() => Some(
            "the directory is intact, but a newer release wrote it; run that release or a later one",
        ),
        StartError::Storage(error) if error.is_damage() && settings.space.is_some() => Some(
            "the directory is damaged or incomplete; keep it, and repair only this space \
             (see docs/concepts/spaces.md#repair-a-failed-space)",
        ),
        StartError::Storage(error) if error.is_damage() => Some(
            "the directory is damaged or incomplete; keep it, and restore the region from a backup \
             or from its peers (see docs/operating/disks.md#replace-a-damaged-directory)",
        ),
        StartError::Storage(_) => Some("no damage was found, so do not delete the directory"),
        _ => return error.into(),
    };
    let advice = advice.map(|advice| format!("; {advice}")).unwrap_or_default();
    let file = if let StartError::Storage(error) = &error { error.file_name() } else { None };
    let file = file.map(|name| format!(": {}", directory.join(name).display())).unwrap_or_default();
    let directory = directory.display();
    let cause = with_causes(&error);
    anyhow!("cannot start from the data directory {directory}{file}: {cause}{advice}")
}
