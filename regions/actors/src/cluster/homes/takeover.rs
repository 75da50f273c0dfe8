//! A new home gathers the writes of the former reign before it serves.
//!
//! Only answers that show the new epoch count: their regions acknowledge nothing to the former home any more.

use std::collections::BTreeSet;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};
use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId};
use tombolo_protocol::Probe;
use tombolo_replication::leader::ReignStep;
use tombolo_replication::tentative::CommittedWrites;
use tombolo_replication::{Cut, Membership, Opening, Reconfiguration, Reign, ReignEnd, Takeover};

use super::{Homes, ROUND, WatchedTable};
use crate::cluster::replicas::{ProbeResult, RETRY};
use crate::error::Impairment;

/// The regions whose changes this region has inherited.
struct TakeoverAnswers {
    replicas: BTreeSet<ReplicaId>,
    /// The regions of `replicas` that have no amnesia.
    whole: BTreeSet<RegionId>,
    /// The regions that have not answered, and that all the others still await after their starts.
    awaited: BTreeSet<RegionId>,
}

impl TakeoverAnswers {
    fn has(&self, region: RegionId) -> bool {
        self.replicas.iter().any(|replica| replica.region == region)
    }

    fn has_former(&self, reign: &Reign) -> bool {
        reign.holder.is_some_and(|holder| self.replicas.contains(&holder.replica))
    }

    /// Returns the number of `members` that have every write that they acknowledged.
    fn counted(&self, members: &Membership) -> usize {
        members.members().iter().filter(|member| self.whole.contains(&member.region)).count()
    }

    fn awaits_any(&self, members: &Membership) -> bool {
        members.members().iter().any(|member| self.awaited.contains(&member.region))
    }

    fn are_enough(&self, reign: &Reign, takeover: Takeover, members: &Membership) -> bool {
        reign.may_strand(takeover)
            || self.counted(members) >= reign.answers_needed(takeover, members.members().len())
            || members.members().iter().all(|member| self.has(member.region))
            || self.replicas.iter().any(|replica| reign.is_complete_at(*replica))
    }
}

impl Homes {
    /// Returns the steps that open the reigns which `fence` began. A table has none while too few answer, or while
    /// its cut waits for a region that may be starting too.
    pub(super) async fn take_over(&self, fence: Dot, tables: &[WatchedTable]) -> Vec<ReignStep> {
        let answers = self.gather(fence, tables).await;
        let opening = |watched| Some((watched, self.opening(watched, &answers)?));
        let openings: Vec<_> = tables.iter().filter_map(opening).collect();
        let inherits =
            |watched: &WatchedTable| watched.table.reign.takeover != Some(Takeover::First);
        let copies = openings.iter().filter(|(watched, _)| inherits(watched));
        let copies = copies.map(|(_, opening)| opening.redundancy.copies).max().unwrap_or(0);
        // Tables that lack followers must not delay the others.
        let links = self.replicas.links.all();
        let live = 1 + links.iter().filter(|link| !self.is_gone(link.peer)).count();
        let holders = self.replicate(|holders| holders.len() >= copies.min(live)).await;
        let step = |(watched, mut opening): (&WatchedTable, Opening)| {
            if inherits(watched) && holders.len() < opening.redundancy.copies {
                // The home records more copies once they exist.
                opening.redundancy.copies = holders.len().max(1);
            }
            watched.step(Reconfiguration::Open(opening))
        };
        openings.into_iter().map(step).collect()
    }

    fn opening(&self, watched: &WatchedTable, answers: &TakeoverAnswers) -> Option<Opening> {
        let WatchedTable { table, settings, .. } = watched;
        let replicas = &self.replicas;
        let takeover = table.reign.takeover?;
        let members = replicas.membership.members();
        if !answers.are_enough(&table.reign, takeover, &members) {
            return None;
        }
        let mut reign = table.reign.clone();
        if takeover == Takeover::Forced {
            reign.deposed.extend(members.members().iter().map(|member| member.region));
        }
        // A home that hands over before it stops answers, and stays deposed.
        reign.deposed.retain(|region| {
            *region != replicas.own.region && !(answers.has(*region) && replicas.is_fit(*region))
        });
        let view = replicas.views.load();
        let is_fenced = !answers.has_former(&reign);
        let voids = is_fenced
            && table.reign.may_cut(takeover, answers.counted(&members), members.members().len());
        if voids
            && answers.awaits_any(&members)
            && view.catalog().gate().allows(CommittedWrites::PROTOCOL_MIN)
        {
            return None;
        }
        let end = reign.holder.map(|former| ReignEnd {
            epoch: former.epoch,
            replica: former.replica,
            accepted: view.vector().get(&former.replica),
            fenced_by: is_fenced.then(|| table.last_changed_by()),
            cut: voids.then_some(Cut::Open),
        });
        let redundancy = reign.redundancy(settings.acks, &members);
        Some(Opening { replica: replicas.own, redundancy, deposed: reign.deposed, end })
    }

    /// Inherits from the former homes. Without one of them it asks every reachable region, so that as little
    /// as possible is stranded.
    async fn gather(&self, fence: Dot, tables: &[WatchedTable]) -> TakeoverAnswers {
        let replicas = &self.replicas;
        let links = self.replicas.links.all();
        let whole =
            (!replicas.has_amnesia()).then_some(replicas.own.region).into_iter().collect_few();
        let awaited = replicas.awaited();
        let mut answers =
            TakeoverAnswers { replicas: BTreeSet::from([replicas.own]), whole, awaited };
        let reigns = || tables.iter().map(|watched| &watched.table.reign);
        let is_deposed = |peer| reigns().all(|reign| reign.deposed.contains(&peer));
        let mut asked: FuturesUnordered<_> = links
            .iter()
            .map(|link| self.inherit(link.peer, is_deposed(link.peer), fence))
            .collect();
        // A region that is back must get its chance to answer, or it would stay deposed.
        let is_done = |reign: &Reign, answers: &TakeoverAnswers| match reign.takeover {
            Some(Takeover::First) => true,
            Some(Takeover::Forced) => false,
            _ => {
                answers.has_former(reign)
                    && reign.deposed.iter().all(|it| answers.has(*it) || !replicas.is_fit(*it))
            }
        };
        while !reigns().all(|reign| is_done(reign, &answers))
            && let Some(answer) = asked.next().await
        {
            if let Some(ProbeResult { reply, counts, awaited, .. }) = answer {
                answers.replicas.insert(reply.replica);
                answers.whole.extend(counts.then_some(reply.replica.region));
                // No region awaits itself, so this also drops the one that has answered.
                answers.awaited.retain(|region| awaited.contains(region));
            }
        }
        answers
    }

    /// Returns true if `peer` cannot apply a fence or confirm a write.
    fn is_gone(&self, peer: RegionId) -> bool {
        self.replicas.is_silent(peer) || self.replicas.is_blocked(peer)
    }

    /// Waits until `peer` has applied `fence`, and this region has applied all that `peer` had then.
    async fn inherit(&self, peer: RegionId, is_deposed: bool, fence: Dot) -> Option<ProbeResult> {
        let replicas = &self.replicas;
        let deadline = Instant::now() + ROUND;
        let probed = loop {
            // A former home that is connected one way only cannot be asked, or cannot ship.
            let is_cut = is_deposed
                && matches!(replicas.impairment(peer), None | Some(Impairment::WritesRefused))
                && replicas.unfit_ms(peer) > replicas.silence_ms_max;
            if self.is_gone(peer) || is_cut || Instant::now() >= deadline {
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
