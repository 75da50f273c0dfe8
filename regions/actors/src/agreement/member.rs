//! A region with data reports its catalog to the agreement and applies agreed changes. A witness does
//! neither.

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::time::timeout;
use tombolo_agreement::{Facts, Proposal};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::{DecodeError, decode_change};
use tombolo_replication::intake::{Batch, Input};
use tombolo_replication::{Catalog, RunningHash, SealedChange};
use tombolo_storage::{Room, View};

use super::Agreement;
use crate::catch_up_state::CatchUpState;
use crate::intake::{Intake, arrives};
use crate::roster::Roster;
use crate::standing::Standing;

/// The intake drops changes while it waits for a state transfer, so delivery is retried.
const DELIVER_AGAIN: Duration = Duration::from_secs(1);

/// The agreement's access to this region's catalog and readiness.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) roster: Arc<Roster>,
    pub(crate) standing: Arc<Standing>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) state: Arc<CatchUpState>,
    pub(crate) room: Arc<Room>,
    /// The last catalog, with the changes that it names and its digest.
    pub(crate) summary: Option<(Arc<Catalog>, VersionVector, u64)>,
}

impl Member {
    pub(super) fn facts(&mut self) -> Facts {
        let is_ready = !self.state.is_on() && self.standing.is_member() && !self.room.is_short();
        let view = self.views.load();
        let (catalog, members) = (view.catalog(), self.roster.of(view.catalog()));
        self.summary.take_if(|(last, ..)| !Arc::ptr_eq(last, catalog));
        let (_, named, digest) = self.summary.get_or_insert_with(|| {
            (Arc::clone(catalog), catalog.named(), catalog.digest(&members))
        });
        Facts {
            members: members.members().iter().map(|it| (it.region, it.since)).collect(),
            shown: VersionVector::clone(view.vector()),
            catalog: Catalog::changes(named, view.vector()),
            digest: *digest,
            is_ready,
            ..Facts::default()
        }
    }
}

impl Agreement {
    /// Delivers agreed changes to the intake of region `own` until the region stops.
    pub(crate) async fn deliver(self: Arc<Self>, own: RegionId, intake: Addr<Intake>) {
        let mut status = self.status.clone();
        loop {
            let due = status.wait_for(|it| it.due.is_some()).await.map(|it| it.due.clone());
            let Ok(Some(due)) = due else { return };
            let taken = match batch_of(&due) {
                Ok(batch) => match arrives(&intake, Input::Received { peer: own, batch }).await {
                    Some(taken) => taken.map_err(|refusal| refusal.to_string()),
                    None => return,
                },
                Err(error) => Err(error.to_string()),
            };
            if let Err(reason) = taken {
                tracing::error!(dot = %due.dot, reason, "an agreed change cannot be applied");
            }
            timeout(DELIVER_AGAIN, status.wait_for(|it| it.due.as_ref() != Some(&due))).await.ok();
        }
    }
}

fn batch_of(agreed: &Proposal) -> Result<Batch, DecodeError> {
    let (change, bytes) = (decode_change(&agreed.change)?, agreed.change.as_slice().into());
    Ok(Batch {
        origin: agreed.dot.replica,
        hash_before: RunningHash(agreed.hash_before),
        changes: vec![SealedChange { change, bytes }],
    })
}
