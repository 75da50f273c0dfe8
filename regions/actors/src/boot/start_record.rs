//! A start that keeps its incarnation lets a peer hold its [record](tombolo_replication::StartRecords) before it serves.
//!
//! A copy of the directory from before this start lacks the record. The peer then knows more than that copy, which so
//! begins a new incarnation. An operator can therefore move to a copy and back without a fork.

use tokio::time::Instant;
use tombolo_causality::{ReplicaId, StartId};
use tombolo_replication::StartRecord;
use tombolo_storage::View;

use super::actors::Actors;
use crate::error::StartError;
use crate::host::clock;

/// Returns a new id if the region runs as the `stored` replica again.
pub(super) fn draw_id(
    stored: Option<ReplicaId>,
    running: ReplicaId,
) -> Result<Option<StartId>, StartError> {
    if stored != Some(running) {
        return Ok(None);
    }
    let random = clock::random().map_err(StartError::Random)?;
    #[cfg(feature = "planted-bugs")]
    let random = crate::planted::alter_start_id(random);
    Ok(Some(StartId::from_random(random)))
}

/// Waits up to `replication.identity_check_ms` until a peer holds the record of the start `id`, if one can.
pub(crate) async fn await_holder(actors: &Actors, id: StartId) {
    let links = actors.links.all();
    let is_written = actors.data().view().catalog().gate().allows(StartRecord::PROTOCOL_MIN)
        && !actors.health().is_catching_up()
        && actors.health().impairment().is_none();
    if !is_written || links.iter().all(|link| link.is_paused()) {
        return;
    }
    let is_held = |view: &View| {
        let records = view.catalog().starts().as_slice();
        let record = records.iter().find(|it| it.id == id && it.dot.replica == actors.replica())?;
        links.iter().any(|link| link.progress().known.contains(&record.dot)).then_some(())
    };
    let deadline = Instant::now() + actors.settings.replication.identity_check;
    if actors.replicas.until(deadline, is_held).await.is_none() {
        tracing::warn!("no peer has confirmed the record of this start yet; serving anyway");
    }
}
