//! A region is fit if it can get writes confirmed: it is heard, connected both ways, and not impaired.
//!
//! A region cannot report all its own faults: one that cannot dial may reach nobody. So it only names its impairment,
//! in every probe and every reply, and its peers add what their connections show. An impaired region probes its peers
//! with each heartbeat, so that they learn of it. Healthy regions send nothing extra.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep, sleep_until};
use tombolo_causality::RegionId;
use tombolo_protocol::{Probe, ProbeReply};

use super::{RETRY, Replicas};
use crate::error::Impairment;

const IMPAIRED: &str = "impaired";

impl Replicas {
    /// Returns the impairment of this region, or the one that a peer reports.
    pub fn impairment(&self, region: RegionId) -> Option<Impairment> {
        if region == self.own.region {
            return self.health.impairment();
        }
        self.links.get(&region)?.health().impairment().map(|(impairment, _)| impairment)
    }

    /// Returns true if `region` reports that it cannot commit.
    pub(crate) fn is_blocked(&self, region: RegionId) -> bool {
        self.impairment(region).is_some_and(Impairment::blocks_commits)
    }

    /// Returns true if `region` reports that it takes no writes.
    pub(crate) fn refuses_writes(&self, region: RegionId) -> bool {
        self.impairment(region).is_some_and(Impairment::blocks_writes)
    }

    pub(crate) fn is_fit(&self, region: RegionId) -> bool {
        self.is_usable(region)
            && self.impairment(region).is_none()
            && self.links.get(&region).is_none_or(|link| link.health().is_connected())
    }

    /// Returns the members that cannot take or ship changes now. One that only refuses its clients' writes can.
    pub(crate) fn away(&self) -> Vec<RegionId> {
        let is_present = |region: RegionId| {
            self.is_usable(region)
                && !self.is_blocked(region)
                && self.links.get(&region).is_none_or(|link| link.health().is_connected())
        };
        let members = self.membership.members();
        let regions = members.members().iter().map(|member| member.region);
        regions.filter(|region| !is_present(*region)).collect()
    }

    /// Returns once a member is [away](Self::away).
    pub(crate) async fn until_one_is_away(&self) {
        while self.away().is_empty() {
            sleep(RETRY).await;
        }
    }

    /// Returns the time for which a peer has been impaired, or silent beyond what the network explains.
    pub(crate) fn absent_ms(&self, region: RegionId) -> u64 {
        let silence_ms = self.silence_ms(region);
        let Some(link) = self.counted_link(region) else { return silence_ms };
        let health = link.health();
        let impaired_ms = health.impairment().map_or(0, |(_, lasted_ms)| lasted_ms);
        health.unexplained_ms(silence_ms).max(impaired_ms)
    }

    /// Returns the time for which a peer has been [absent](Self::absent_ms), or not connected both ways.
    pub(crate) fn unfit_ms(&self, region: RegionId) -> u64 {
        let disconnected_ms = self.links.get(&region).map_or(0, |link| {
            let health = link.health();
            health.unexplained_ms(health.disconnected_ms().unwrap_or(0))
        });
        self.absent_ms(region).max(disconnected_ms)
    }

    /// Probes the usable peers, and returns the replies of those that are fit.
    pub(crate) async fn poll(&self, suspect: Option<RegionId>, wait: Duration) -> Vec<ProbeReply> {
        let probe = Probe { item: None, suspect };
        let deadline = Instant::now() + wait;
        let peers = self.links.all().into_iter().map(|link| link.peer);
        let peers = peers.filter(|peer| Some(*peer) != suspect && self.is_usable(*peer));
        let replies = join_all(peers.map(|peer| self.probe(peer, &probe, deadline))).await;
        let replies = replies.into_iter().flatten().map(|probed| probed.reply);
        replies.filter(|reply| self.is_fit(reply.replica.region)).collect()
    }

    /// Tells the peers of this region's impairments and of their end, for as long as the region runs.
    pub(crate) async fn announce_impairments(self: Arc<Self>, interval: Duration) {
        let storage = if self.health.lease.is_some() { "database" } else { "disk" };
        let mut before = None;
        loop {
            let next = self.links.cadence.next_tick(interval);
            self.health.outage_limit.set_unreachable_peers(self.unreachable_peers());
            let now = self.health.impairment();
            if now == Some(Impairment::DiskStalled) && now != before {
                tracing::error!("the {storage} is not responding; writes are waiting");
            } else if before == Some(Impairment::DiskStalled) && now != before {
                tracing::info!("the {storage} is responding again");
            }
            if now.or(before).is_some() {
                self.poll(None, interval).await;
            }
            before = now;
            sleep_until(next).await;
        }
    }

    /// Counts the peers that could not confirm this region's incarnation at a restart, also the joining ones.
    fn unreachable_peers(&self) -> usize {
        self.links.all().iter().filter(|link| !link.is_usable(self.silence_ms_max)).count()
    }

    /// The headers of a probe or of its reply.
    pub(super) fn own_headers(&self) -> Vec<(String, String)> {
        let impairment = self.health.impairment().into_iter();
        impairment.map(|it| (IMPAIRED.to_owned(), it.name().to_owned())).collect()
    }

    pub(super) fn record_headers(&self, peer: RegionId, headers: &[(String, String)]) {
        let named = headers.iter().find(|(name, _)| name == IMPAIRED);
        let impairment = named.and_then(|(_, value)| Impairment::from_name(value));
        if let Some(link) = self.links.get(&peer) {
            link.health().record_impairment(impairment, self.silence_ms_max);
        }
    }
}
