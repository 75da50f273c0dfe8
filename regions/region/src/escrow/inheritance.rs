//! A region inherits the share of an ended replica only after the members have reported on its stream.
//!
//! ```text
//! get what all have ─▶ write a barrier ─▶ all have the barrier ─▶ get what all have
//! ```
//!
//! A member that has the barrier has applied the changes that it was holding back. It also has this region's
//! list of members, so it has stopped inheriting what that list gives to this region. No share has two heirs.
//!
//! A region that has only restarted holds every sale of its earlier incarnations itself. While a member is away,
//! a majority's reports suffice for that share. They only check that the region does not run on an old copy of its
//! directory. If it does, and only the absent member has the later sales, it sells that amount again.
//!
//! An amount that a peer has given to the ended replica may arrive late, and is inherited then. Another region inherits
//! the same share only after this region's removal. It then waits for every remaining member, so it sees this
//! inheritance if any of them has it.

use tokio::time::Instant;
use tombolo_actors::RequestError;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{CounterId, Transfer};
use tombolo_replication::escrow::{Holders, Reporters};
use tombolo_replication::{ItemKey, OwnWrites, majority};

use super::Escrow;

/// The changes of the reporters at a time when they agreed on the members.
#[derive(Debug)]
pub(super) struct MemberReports {
    heir: RegionId,
    reporters: Reporters,
    members_epoch: u64,
    applied: VersionVector,
}

impl MemberReports {
    /// Returns the `ended` replicas for which the reports suffice, in a region that has `applied` those changes.
    ///
    /// Returns none if the members have changed, or if one of those replicas has changes that no report named.
    pub(super) fn covered(
        &self,
        ended: &[ReplicaId],
        own_writes: OwnWrites,
        members_epoch: u64,
        applied: &VersionVector,
    ) -> Vec<ReplicaId> {
        let mut covered = ended.to_vec();
        covered.retain(|replica| self.reporters.suffice(*replica, self.heir, own_writes));
        let are_current = self.members_epoch == members_epoch
            && covered.iter().all(|replica| applied.get(replica) == self.applied.get(replica));
        if are_current { covered } else { Vec::new() }
    }
}

impl Escrow {
    /// Collects the reports of the `reporters`. The barrier is an empty transfer on the counter.
    pub(super) async fn collect_reports(
        &self,
        (item, counter): (ItemKey, CounterId),
        reporters: Reporters,
        holders: &Holders,
        deadline: Instant,
    ) -> Result<MemberReports, RequestError> {
        let peers = self.actors.peers();
        let members = self.actors.cluster().members();
        let members_epoch = members.epoch();
        let needed = match reporters {
            Reporters::All => members.listed().len(),
            Reporters::Majority => majority(members.members().len()),
        };
        // Any reachable member may know more than the first that answer.
        let asked = needed.max(holders.answering(&members));
        let catch_up = async || match peers
            .replicas()
            .read_quorum(None, asked, Instant::now(), deadline)
            .await
        {
            Err(shortfall) if shortfall.received.len() < needed => {
                Err(RequestError::QuorumUnavailable(shortfall))
            }
            _ => Ok(()),
        };
        catch_up().await?;
        let barrier = self.transfer([(item, Transfer::new(counter))], Some(members_epoch)).await?;
        let held = peers.wait_for_holders(barrier, needed, deadline - Instant::now()).await;
        held.map_err(RequestError::QuorumUnavailable)?;
        catch_up().await?;
        if reporters == Reporters::Majority {
            tracing::info!("only a majority has reported on this region's earlier shares");
        }
        let applied = (**self.actors.data().view().vector()).clone();
        Ok(MemberReports { heir: holders.own.region, reporters, members_epoch, applied })
    }
}
