//! An outsider runs the witness of a space.
//!
//! A region has one vote. So its nodes keep the voter's state in their database, and only the holder of its lease
//! votes. The witness's tasks end with the [thread](super::thread) of its attempt.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tombolo_region::{Nodes, Witness, host};
use tombolo_replication::space::{CopyStatus, SpaceId};

use super::listed;
use super::part::Part;
use crate::serve::files::with_advice;
use crate::serve::node;
use crate::serve::runner::Runner;

/// The longest time for which a replaced witness goes on voting.
pub(super) const RETIREMENT_TIME: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn run(runner: &Runner<'_>, id: SpaceId) -> anyhow::Result<()> {
    tracing::info!(%id, "starting the space's witness");
    let process = &runner.shared.process;
    if runner.settings.storage.url.is_none() {
        let witness = Witness::start(&runner.settings, process.tls.clone(), &process.port);
        let witness = witness.map_err(|error| with_advice(error, &runner.settings))?;
        return vote(runner, id, &witness).await;
    }
    // A node that has missed an erasure would wait for the former schema, so it forgets that one. After a failure it
    // does wait, because a restore of the database may be coming.
    let directory = &runner.settings.region.data_dir;
    if runner.earlier_failure().is_none() && directory.exists() {
        fs::remove_dir_all(directory)
            .with_context(|| format!("cannot remove {}", directory.display()))?;
    }
    let nodes = node::open(runner)?;
    let leaving = Notify::new();
    tokio::select! {
        ended = run_leased(runner, id, &nodes) => ended,
        ended = nodes.run(&leaving) => ended.context("the registry of nodes failed"),
    }
}

async fn run_leased(runner: &Runner<'_>, id: SpaceId, nodes: &Nodes) -> anyhow::Result<()> {
    let lease = tokio::select! {
        lease = node::acquire(runner, nodes, Duration::ZERO) => lease?,
        () = runner.stop.requested() => return Ok(()),
    };
    let process = &runner.shared.process;
    let witness =
        Witness::start_leased(&lease, &runner.settings, process.tls.clone(), &process.port).await;
    let witness = witness.context("cannot start the witness")?;
    nodes.set_serves_reads(true);
    vote(runner, id, &witness).await?;
    witness.stop_voting();
    host::blocking(move || lease.release()).await?.context("cannot release the witness's lease")
}

async fn vote(runner: &Runner<'_>, id: SpaceId, witness: &Witness) -> anyhow::Result<()> {
    runner.report(CopyStatus::Serving);
    tokio::select! {
        part = witness.failed() => bail!("the witness stopped because its {part} failed"),
        () = runner.stop.requested() => {}
    }
    // While a member is down, the other needs this vote to take it away.
    let own = runner.settings.region.name;
    let is_replaced = || {
        listed(runner.shared, id)
            .is_some_and(|space| !space.is_dropped && Part::of(&space, own) != Part::Witness)
    };
    let retired = async {
        while is_replaced() && witness.agreement().voters.contains(&own) {
            sleep(POLL_INTERVAL).await;
        }
    };
    // The leader does not always tell a voter of its removal.
    timeout(RETIREMENT_TIME, retired).await.ok();
    Ok(())
}
