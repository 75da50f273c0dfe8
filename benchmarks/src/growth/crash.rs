//! Kills a region under load and measures its restart.

use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::time::sleep;

use crate::cluster::BenchRegion;
use crate::load::{Load, StoreClient, StoreProtocol};

/// The cost of a restart.
#[derive(Debug, Clone, Copy)]
pub(super) struct Restart {
    /// The time from start to readiness.
    pub(super) took: Duration,
    /// The CPU time used until then.
    pub(super) cpu: Duration,
}

/// Kills `region` after `time` under `load` and restarts it. Fails unless each connection's last acknowledged
/// writes survive.
pub(super) async fn restart(
    region: &mut BenchRegion,
    load: &Load,
    time: Duration,
) -> anyhow::Result<Restart> {
    let mut load = pin!(load.run());
    tokio::select! {
        ended = &mut load => {
            ended?;
            bail!("{} ended before it was killed", region.name());
        }
        () = sleep(time) => region.process.kill()?,
    }
    let written = load.await?.written;
    let took = region.restart().await.context("after a SIGKILL")?;
    let cpu = region.process.cpu()?;
    let mut reader = StoreClient::open(region.api, &StoreProtocol::Tombolo).await?;
    reader.read_back(&written).await.context("after a SIGKILL")?;
    Ok(Restart { took, cpu })
}
