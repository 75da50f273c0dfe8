//! A region becomes a table's home only if it keeps up, because nobody serves during a takeover.
//!
//! Say that `c` has restarted behind a slow link, and minutes of writes wait for it. It answers every probe at once. But
//! as the new home it would first have to apply those writes, while a region without a backlog could serve.
//!
//! A stop, a failover and a planned move all ask here. Lag is no impairment: that would depose followers and change
//! `/readyz`. Candidates are not ranked by their lag either, because two followers would measure different ones.

use tokio::time::Instant;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::ProbeReply;
use tombolo_replication::TableDefinition;
use tombolo_storage::View;

use super::{Homes, ROUND};

/// The changes that some regions had applied at about one moment.
pub(super) struct Poll {
    pub(super) replies: Vec<ProbeReply>,
    /// The end of the round in which a candidate must apply them.
    deadline: Instant,
}

impl Poll {
    pub(super) fn new(replies: Vec<ProbeReply>) -> Self {
        Self { replies, deadline: Instant::now() + ROUND }
    }

    pub(super) fn regions(&self) -> Vec<RegionId> {
        self.replies.iter().map(|reply| reply.replica.region).collect()
    }
}

impl Homes {
    /// Polls this region and its fit peers, except the `suspect`.
    pub(super) async fn poll(&self, suspect: Option<RegionId>) -> Poll {
        let replicas = &self.replicas;
        // The peers answer later, so their replies mostly show this region's changes already.
        let own = ProbeReply {
            replica: replicas.own,
            vector: VersionVector::clone(replicas.views.load().vector()),
            silence_ms: 0,
        };
        let mut replies = replicas.poll(suspect, ROUND).await;
        replies.push(own);
        Poll::new(replies)
    }

    /// Returns the first of `candidates` that keeps up with `poll`, and so can take `table` over.
    ///
    /// It returns as soon as the very first does. A later one is chosen at the end of the poll's round.
    pub(super) async fn first_to_keep_up(
        &self,
        table: &TableDefinition,
        candidates: &[RegionId],
        poll: &Poll,
    ) -> Option<RegionId> {
        let first = *candidates.first()?;
        let keeps_up = |view: &View| self.keeps_up(first, table, poll, view).then_some(first);
        self.replicas.until(poll.deadline, keeps_up).await.or_else(|| {
            let view = self.replicas.views.load();
            candidates.iter().copied().find(|it| self.keeps_up(*it, table, poll, &view))
        })
    }

    /// Returns true if `candidate` has the changes that its takeover would wait for, and can get writes confirmed.
    fn keeps_up(
        &self,
        candidate: RegionId,
        table: &TableDefinition,
        poll: &Poll,
        view: &View,
    ) -> bool {
        #[cfg(feature = "planted-bugs")]
        if crate::planted::ignores_lag() {
            return true;
        }
        let replies = || poll.replies.iter();
        let Some(heir) = replies().find(|reply| reply.replica.region == candidate) else {
            return false;
        };
        let holder = table.reign.holder.map(|holder| holder.replica);
        if holder == Some(heir.replica) {
            return true;
        }
        // A takeover needs only the former home, if that answers. So a third region's backlog prevents no switchover.
        let applied = self.applied_by(heir, view);
        let has_inheritance = match replies().find(|reply| holder == Some(reply.replica)) {
            Some(former) => applied.descends(&former.vector),
            None => replies().all(|reply| applied.descends(&reply.vector)),
        };
        // The confirmation of a new write would wait behind the candidate's own backlog.
        let written = heir.vector.get(&heir.replica);
        let follows = |reply| self.applied_by(reply, view).get(&heir.replica) >= written;
        let mut others = replies().filter(|reply| reply.replica != heir.replica).peekable();
        let needs_follower = table.shape.strategy.survives_failover() && others.peek().is_some();
        has_inheritance && (!needs_follower || others.any(follows))
    }

    /// Returns the changes that the sender of `reply` is known to have applied by now.
    fn applied_by(&self, reply: &ProbeReply, view: &View) -> VersionVector {
        let mut applied = reply.vector.clone();
        if reply.replica == self.replicas.own {
            applied.join(view.vector());
        } else if let Some(link) = self.replicas.links.get(&reply.replica.region) {
            applied.join(&link.progress().known.vector());
        }
        applied
    }
}
