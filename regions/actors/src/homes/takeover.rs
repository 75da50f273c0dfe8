//! A new home gathers the writes of the former reign before it serves.
//!
//! Only answers that show the new epoch count: their regions acknowledge nothing to the former home any more.

use std::collections::BTreeSet;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};
use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_protocol::Probe;
use tombolo_replication::{
    LeaderFollower, Opening, Reconfiguration, Redundancy, ReignEnd, TableDefinition, Takeover,
};

use super::{Homes, ROUND};
use crate::replicas::{ProbeResult, RETRY};

impl Homes {
    /// Returns the step that opens the reign, or `None` while too few regions answer.
    pub(super) async fn take_over(
        &self,
        table: &TableDefinition,
        settings: LeaderFollower,
        takeover: Takeover,
    ) -> Option<Reconfiguration> {
        let answered = self.gather(table, takeover).await?;
        let members = self.replicas.membership.members();
        let mut reign = table.reign.clone();
        if takeover == Takeover::Forced {
            reign.deposed.extend(members.members().iter().map(|member| member.region));
        }
        reign.deposed.retain(|region| answered.iter().all(|replica| replica.region != *region));
        let end = reign.holder.map(|former| ReignEnd {
            epoch: former.epoch,
            replica: former.replica,
            accepted: self.replicas.views.load().vector().get(&former.replica),
            fenced_by: (!answered.contains(&former.replica)).then(|| table.last_changed_by()),
        });
        let mut redundancy = reign.redundancy(settings.acks, &members);
        let copies = redundancy.copies;
        if takeover != Takeover::First && !self.replicates(|holders| holders.len() >= copies).await
        {
            // Only this region is sure to have the inherited writes. The home records more copies once they
            // exist.
            redundancy = Redundancy { copies: 1, ..redundancy };
        }
        let opening =
            Opening { replica: self.replicas.own, redundancy, deposed: reign.deposed, end };
        Some(Reconfiguration::Open(opening))
    }

    /// Returns the replicas whose changes this region has inherited, if they are enough.
    ///
    /// Without the former home it asks every reachable region, so that as little as possible is stranded.
    async fn gather(
        &self,
        table: &TableDefinition,
        takeover: Takeover,
    ) -> Option<BTreeSet<ReplicaId>> {
        let (reign, links) = (&table.reign, self.replicas.links.all());
        let mut answered = BTreeSet::from([self.replicas.own]);
        let mut counted = usize::from(!self.replicas.has_amnesia());
        let mut asked: FuturesUnordered<_> =
            links.iter().map(|link| self.inherit(link.peer, table.last_changed_by())).collect();
        let is_former =
            |replica: &ReplicaId| reign.holder.is_some_and(|holder| holder.replica == *replica);
        while takeover != Takeover::First && !answered.iter().any(is_former) {
            let Some(answer) = asked.next().await else {
                let members = self.replicas.membership.members().members().len();
                let is_enough = reign.may_strand(takeover)
                    || counted >= reign.answers_needed(takeover, members)
                    || answered.len() >= members
                    || answered.iter().any(|replica| reign.is_complete_at(*replica));
                return is_enough.then_some(answered);
            };
            if let Some(ProbeResult { reply, counts }) = answer {
                answered.insert(reply.replica);
                counted += usize::from(counts);
            }
        }
        Some(answered)
    }

    /// Waits until `peer` has applied `fence`, and this region has applied all that `peer` had then.
    async fn inherit(&self, peer: RegionId, fence: Dot) -> Option<ProbeResult> {
        let (replicas, deadline) = (&self.replicas, Instant::now() + ROUND);
        let probed = loop {
            if replicas.is_silent(peer) || Instant::now() >= deadline {
                return None;
            }
            match replicas.probe(peer, &Probe::default(), deadline).await {
                Ok(probed) if probed.reply.vector.contains(&fence) => break probed,
                _ => sleep(RETRY).await,
            }
        };
        let applied = || replicas.views.load().vector().clone();
        // A backlog may take many rounds. Give up only when none of it arrives.
        loop {
            let before = applied();
            if replicas.wait_until_applied(&probed.reply.vector, Instant::now() + ROUND).await {
                return Some(probed);
            }
            if probed
                .reply
                .vector
                .iter()
                .all(|(stream, seq)| applied().get(&stream).min(seq) <= before.get(&stream))
            {
                return None;
            }
        }
    }
}
