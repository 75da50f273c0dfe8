//! The supervisor follows the list of spaces, and runs this region's [part](part::Part) in each.
//!
//! After `PUT /v1/spaces/eu`, the Raft group of `default` agrees on the new list, and `default` publishes it in each
//! process. In each region of `eu`, the supervisor starts a runner on settings that are derived from the region's.
//! Among several nodes, the placement says which takes the lease. These copies dial each other at the one replication
//! port, and follow later changes of the list. One that has left is erased. `default` turns their reports into agreed
//! changes. Any other region is an *outsider*: it relays requests for `eu` through a tunnel to the nearest member.
//!
//! A part has its own [thread], so it can fail, panic or hang alone. One space has one part at a time. The
//! supervisor itself waits for no disk and no database, and goes on while `default` changes its holder.

mod part;
mod thread;
mod witness;

use core::future::pending;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};
use tombolo_replication::space::{CopyStatus, Space, SpaceId};
use tombolo_storage::{in_space, with_causes};

use self::part::Part;
use super::FAILED_STOP_TIMEOUT;
use super::runner::Backoff;
use super::shared::Shared;
use super::stop::Stop;
use crate::erasure;

/// Runs the spaces beside `default` until the process stops, and then stops them side by side.
pub(super) async fn supervise(shared: &Arc<Shared>) {
    let mut followed = BTreeSet::new();
    let mut tasks = FuturesUnordered::new();
    let mut has_list = false;
    while !shared.stop.is_requested() {
        let known = shared.process.spaces.get();
        if let Some(list) = &known.list {
            if !core::mem::replace(&mut has_list, true) {
                erasure::warn_of_unknown(&shared.settings, list);
            }
            for space in list.all.iter().filter(|space| followed.insert(space.id)) {
                tasks.push(in_space(Some(space.name), follow(shared, space.id)));
            }
        }
        tokio::select! {
            _ = shared.process.spaces.after(&known) => {}
            Some(unlisted) = tasks.next() => { followed.remove(&unlisted); }
            () = shared.stop.requested() => {}
        }
    }
    if timeout(FAILED_STOP_TIMEOUT, tasks.count()).await.is_err() {
        tracing::warn!("a space did not stop in time; its next start replays its journal");
    }
    shared.have_spaces_stopped.send_replace(true);
}

/// Runs one part after the other. Returns `id` when the list lacks it, or the process stops.
async fn follow(shared: &Arc<Shared>, id: SpaceId) -> SpaceId {
    while !shared.stop.is_requested() {
        let part = listed(shared, id).map(|space| Part::of(&space, shared.settings.region.name));
        shared.process.spaces.update(|known| drop(known.own.remove(&id)));
        let Some(part) = part else { break };
        let stop = Stop::default();
        let stop_at_change = async {
            await_other_part(shared, id, part).await;
            stop.hurry();
            pending::<()>().await;
        };
        tokio::select! {
            () = keep_running(shared, id, part, &stop) => {}
            () = stop_at_change => {}
            never = stop.follow(&shared.stop) => match never {},
        }
    }
    id
}

async fn await_other_part(shared: &Shared, id: SpaceId, part: Part) {
    let mut known = shared.process.spaces.get();
    while let Some(space) = known.list.as_ref().and_then(|list| list.get(id))
        && Part::of(space, shared.settings.region.name) == part
    {
        known = shared.process.spaces.after(&known).await;
    }
}

/// Runs `part` until `stop`, and starts it again after each failure.
async fn keep_running(shared: &Arc<Shared>, id: SpaceId, part: Part, stop: &Stop) {
    let mut backoff = Backoff::default();
    while let Err(error) = attempt(shared, id, part, stop).await {
        if stop.is_requested() {
            tracing::warn!(error = with_causes(&*error), "the space did not stop cleanly");
            return;
        }
        tokio::select! {
            () = sleep(report_failure(shared, id, &error, &mut backoff)) => {}
            () = stop.requested() => return,
        }
    }
    stop.requested().await;
}

async fn attempt(shared: &Arc<Shared>, id: SpaceId, part: Part, stop: &Stop) -> anyhow::Result<()> {
    let is_current = |space: &Space| Part::of(space, shared.settings.region.name) == part;
    let Some(space) = listed(shared, id).filter(is_current) else {
        stop.hurry();
        return Ok(());
    };
    if part == Part::Outsider && !part::has_files(shared, id).await? {
        shared.process.spaces.update(|known| drop(known.own.remove(&id)));
        return Ok(());
    }
    let shared = Arc::clone(shared);
    let stop = stop.clone();
    thread::run(async move || part.run(&shared, &space, &stop).await).await
}

fn listed(shared: &Shared, id: SpaceId) -> Option<Space> {
    shared.process.spaces.get().list.as_ref()?.get(id).cloned()
}

/// Logs and reports the failure of a space. Returns the pause before its next start.
pub(super) fn report_failure(
    shared: &Shared,
    id: SpaceId,
    error: &anyhow::Error,
    backoff: &mut Backoff,
) -> Duration {
    let pause = backoff.after_failure(Instant::now());
    let error = with_causes(&**error);
    tracing::error!(error, retry_in = ?pause, "the space has failed");
    shared.report(id, |report| report.status = CopyStatus::Failed(error));
    pause
}
