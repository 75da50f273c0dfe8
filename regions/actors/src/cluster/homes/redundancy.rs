//! A serving home deposes lost followers, readmits them, and records how many copies its writes have.
//!
//! The order matters. Writes wait for more followers first, and takeovers rely on those copies only after all
//! earlier writes have them too. Takeovers stop relying on a copy before any write lacks it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use tokio::time::Instant;
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_replication::leader::ReignStep;
use tombolo_replication::{Loss, Reconfiguration};

use super::{Homes, ROUND, WatchedTable};
use crate::host::clock::monotonic_ms;

impl Homes {
    /// Returns the next step of each table that needs one.
    pub(super) async fn serve(&self, tables: &[WatchedTable]) -> Vec<ReignStep> {
        let deposals = self.depose(tables).await;
        if deposals.is_empty() { self.restore(tables).await } else { deposals }
    }

    async fn depose(&self, tables: &[WatchedTable]) -> Vec<ReignStep> {
        let replicas = &self.replicas;
        let members = self.replicas.membership.members();
        // The follower that restores the majority must get time to connect, or its own vote would depose it.
        let now_ms = monotonic_ms();
        if !self.can_agree() {
            self.isolated_ms.store(now_ms, Ordering::Relaxed);
        }
        let agreeable_ms = now_ms - self.isolated_ms.load(Ordering::Relaxed);
        let deposals = |lost_ms: &BTreeMap<RegionId, u64>| -> Vec<ReignStep> {
            let deposal = |watched: &WatchedTable| {
                let after_ms =
                    self.failover_after_ms(watched.settings).filter(|ms| agreeable_ms >= *ms)?;
                let lost = lost_ms.iter().filter(|(_, lost_ms)| **lost_ms >= after_ms);
                let lost: BTreeSet<_> = lost.map(|(region, _)| *region).collect_few();
                let change = watched.table.reign.deposal(&lost, watched.settings.acks, &members)?;
                Some(watched.step(change))
            };
            tables.iter().filter_map(deposal).collect()
        };
        let regions = members.members().iter().map(|member| member.region);
        let peers = regions.filter(|region| *region != replicas.own.region);
        let lost =
            peers.filter(|it| !replicas.is_usable(*it) || replicas.impairment(*it).is_some());
        let lost_ms: BTreeMap<_, _> =
            lost.map(|peer| (peer, replicas.unfit_ms(peer))).collect_few();
        if lost_ms.is_empty() || deposals(&lost_ms).is_empty() {
            return Vec::new();
        }
        let agreed = join_all(lost_ms.into_keys().map(|follower| self.agreed_loss(follower))).await;
        deposals(&agreed.into_iter().collect_few())
    }

    /// Returns the time for which all fit regions have found `follower` unfit. One that reaches it relays
    /// its confirmations.
    async fn agreed_loss(&self, follower: RegionId) -> (RegionId, u64) {
        let replicas = &self.replicas;
        let replies = replicas.poll(Some(follower), ROUND).await;
        let lost_ms = match replies.iter().map(|reply| reply.silence_ms).min() {
            Some(theirs_ms) => theirs_ms.min(replicas.unfit_ms(follower)),
            // A home that cannot dial anyone is itself at fault, and its followers take over.
            None => replicas.absent_ms(follower),
        };
        (follower, lost_ms)
    }

    async fn restore(&self, tables: &[WatchedTable]) -> Vec<ReignStep> {
        let replicas = &self.replicas;
        let members = self.replicas.membership.members();
        let regions = members.members().iter().map(|member| member.region);
        let fit: Vec<_> = regions.filter(|region| replicas.is_fit(*region)).collect();
        let steps = |holders: &[RegionId], unsure: &[RegionId]| -> Vec<ReignStep> {
            let is_back = |region: &&RegionId| {
                fit.contains(region) && holders.contains(region) && !unsure.contains(region)
                    || !members.contains(**region)
            };
            let step = |watched: &WatchedTable| {
                let reign = &watched.table.reign;
                if let Some(region) = reign.deposed.iter().find(is_back) {
                    return Some(watched.step(Reconfiguration::Readmit(*region)));
                }
                let redundancy = reign.redundancy(watched.settings.acks, &members);
                let is_due =
                    reign.holder?.redundancy != redundancy && holders.len() >= redundancy.copies;
                is_due.then(|| watched.step(Reconfiguration::Replicated(redundancy)))
            };
            tables.iter().filter_map(step).collect()
        };
        let all: Vec<_> = members.members().iter().map(|member| member.region).collect();
        if steps(&all, &[]).is_empty() {
            return Vec::new();
        }
        // The wait would delay a deposal, so it covers only the regions that can answer.
        let holders = self.replicate(|holders| fit.iter().all(|it| holders.contains(it))).await;
        steps(&holders, &self.homes_with_unknown_losses(tables, &holders).await)
    }

    /// Returns the deposed homes among `returned` that may have lost stranded writes, and have not said so yet.
    ///
    /// They stay deposed meanwhile. Otherwise a report would call its list of stranded writes complete.
    async fn homes_with_unknown_losses(
        &self,
        tables: &[WatchedTable],
        returned: &[RegionId],
    ) -> Vec<RegionId> {
        let replicas = &self.replicas;
        let view = replicas.views.load_full();
        if !view.catalog().gate().allows(Loss::PROTOCOL_MIN) {
            return Vec::new();
        }
        let mut suspects = BTreeSet::new();
        for reign in tables.iter().map(|watched| &watched.table.reign) {
            for end in reign.ends.iter().filter(|end| end.strands_acknowledged_writes()) {
                let region = end.replica.region;
                let link = replicas.links.get(&region);
                if reign.deposed.contains(&region)
                    && returned.contains(&region)
                    && link.is_some_and(|link| link.progress().known.replica() != Some(end.replica))
                    && view.catalog().losses().latest_of(end.replica, view.vector()).is_none()
                {
                    suspects.insert(region);
                }
            }
        }
        let deadline = Instant::now() + ROUND;
        let asked = suspects.into_iter().map(async |region| {
            (!replicas.catch_up_with_counted(region, deadline).await).then_some(region)
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Returns the regions that hold everything applied here, once they are `enough` or a round has passed.
    pub(super) async fn replicate(&self, enough: impl Fn(&[RegionId]) -> bool) -> Vec<RegionId> {
        let replicas = &self.replicas;
        let applied = replicas.views.load().vector().clone();
        let held = replicas.until(Instant::now() + ROUND, |view| {
            Some(replicas.holders(view, &applied)).filter(|holders| enough(holders))
        });
        held.await.unwrap_or_else(|| replicas.holders(&replicas.views.load(), &applied))
    }
}
