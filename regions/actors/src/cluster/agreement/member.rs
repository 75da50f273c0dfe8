//! A region with data reports its catalog to the agreement and applies agreed changes. A witness does
//! neither.

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::time::timeout;
use tombolo_agreement::{Proposal, RegionFacts};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::{DecodeError, decode_change};
use tombolo_replication::intake::{Batch, Input};
use tombolo_replication::{Catalog, RunningHash, SealedChange};
use tombolo_storage::View;

use super::AgreementHandle;
use crate::error::Impairment;
use crate::leader::intake::{IntakeActor, deliver_to_intake};
use crate::status::health::RegionHealth;
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;
use crate::status::transfer_status::TransferStatus;

/// The intake drops changes while it waits for a state transfer, so delivery is retried.
const REDELIVERY_INTERVAL: Duration = Duration::from_secs(1);

/// The agreement's access to this region's catalog and readiness.
#[derive(Debug)]
pub(crate) struct LocalMember {
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) membership_status: Arc<MembershipStatus>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) health: Arc<RegionHealth>,
    /// The last catalog, with the changes that it names and its digest.
    pub(crate) summary: Option<(Arc<Catalog>, VersionVector, u64)>,
}

impl LocalMember {
    pub(super) fn facts(&mut self) -> RegionFacts {
        let is_ready = !self.transfer.is_running()
            && self.membership_status.is_member()
            && !self.health.impairment().is_some_and(Impairment::blocks_commits);
        let view = self.views.load();
        let catalog = view.catalog();
        let members = self.membership.members_in(view.catalog());
        self.summary.take_if(|(last, ..)| !Arc::ptr_eq(last, catalog));
        let (_, named, digest) = self.summary.get_or_insert_with(|| {
            (Arc::clone(catalog), catalog.named(), catalog.digest(&members))
        });
        RegionFacts {
            members: members.listed().iter().map(|it| (it.region, it.since)).collect(),
            applied: VersionVector::clone(view.vector()),
            catalog: Catalog::changes(named, view.vector()),
            digest: *digest,
            is_ready,
            is_leaving: self.health.has_given_up_lead() || self.membership_status.yields_lead(),
            ..RegionFacts::default()
        }
    }
}

impl AgreementHandle {
    /// Delivers agreed changes to the intake of region `own` until the region stops.
    pub(crate) async fn deliver(self: Arc<Self>, own: RegionId, intake: Addr<IntakeActor>) {
        let mut status = self.status.clone();
        loop {
            let due = status
                .wait_for(|it| it.next_to_apply.is_some())
                .await
                .map(|it| it.next_to_apply.clone());
            let Ok(Some(due)) = due else { return };
            let result = match batch_of(&due) {
                Ok(batch) => {
                    match deliver_to_intake(&intake, Input::Received { peer: own, batch }).await {
                        Some(result) => result.map_err(|refusal| refusal.to_string()),
                        None => return,
                    }
                }
                Err(error) => Err(error.to_string()),
            };
            if let Err(reason) = result {
                tracing::error!(dot = %due.dot, reason, "cannot apply a committed catalog change");
            }
            timeout(
                REDELIVERY_INTERVAL,
                status.wait_for(|it| it.next_to_apply.as_ref() != Some(&due)),
            )
            .await
            .ok();
        }
    }
}

fn batch_of(agreed: &Proposal) -> Result<Batch, DecodeError> {
    let change = decode_change(&agreed.change)?;
    let bytes = agreed.change.as_slice().into();
    Ok(Batch {
        origin: agreed.dot.replica,
        hash_before: RunningHash(agreed.hash_before),
        changes: vec![SealedChange { change, bytes }],
    })
}
