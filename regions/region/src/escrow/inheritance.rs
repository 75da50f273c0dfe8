//! A region inherits the share of an ended replica only after every member has reported on its stream.
//!
//! ```text
//! get what all have ─▶ write a barrier ─▶ all have the barrier ─▶ get what all have
//! ```
//!
//! A member that has the barrier has applied the changes that it was holding back. It also has this region's
//! list of members, so it has stopped inheriting what that list gives to this region.

use tokio::time::Instant;
use tombolo_actors::RequestError;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::{CounterId, Transfer};
use tombolo_replication::ItemKey;

use super::Escrow;

/// The changes of all members at a time when they agreed on the members.
#[derive(Debug)]
pub(super) struct MemberReports {
    members_epoch: u64,
    applied: VersionVector,
}

impl MemberReports {
    /// Returns true if the reports still hold for the `ended` replicas, in a region that has `applied` those changes.
    pub(super) fn cover(
        &self,
        ended: &[ReplicaId],
        members_epoch: u64,
        applied: &VersionVector,
    ) -> bool {
        self.members_epoch == members_epoch
            && ended.iter().all(|replica| applied.get(replica) == self.applied.get(replica))
    }
}

impl Escrow {
    /// Collects the reports of all members. The barrier is an empty transfer on the counter.
    pub(super) async fn collect_reports(
        &self,
        (item, counter): (ItemKey, CounterId),
        deadline: Instant,
    ) -> Result<MemberReports, RequestError> {
        let replicas = self.actors.peers().replicas();
        let members = self.actors.cluster().members();
        let members_epoch = members.epoch();
        let all = members.listed().len();
        let catch_up = async || {
            let read = replicas.read_quorum(None, all, Instant::now(), deadline).await;
            read.map_err(RequestError::QuorumUnavailable)
        };
        catch_up().await?;
        let barrier = self.transfer([(item, Transfer::new(counter))], Some(members_epoch)).await?;
        let held =
            self.actors.peers().wait_for_holders(barrier, all, deadline - Instant::now()).await;
        held.map_err(RequestError::QuorumUnavailable)?;
        catch_up().await?;
        Ok(MemberReports { members_epoch, applied: (**self.actors.data().view().vector()).clone() })
    }
}
