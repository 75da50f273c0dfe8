//! socket.io awaits as many answers as `PUBSUB NUMSUB` counts, and a Sentinel client asks for the other sentinels. So a
//! listener must know those of the other regions.
//!
//! Listeners report to each other once a second, and soon after a change. A peer counts only while its link works.

mod counts;
mod news;

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, sleep};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_protocol::{
    ChannelDigest, ListenerReport, ListenerStatus, Publication, SentinelStatus,
};
use tombolo_region::host;
use tombolo_region::memory::{MemoryBudget, Reservation, SMALL_BYTES};

use self::counts::{CountsCopy, CountsSender, SubscriberCounts};
use crate::ServerState;
use crate::channels::SubscribeBy;

const REPORTS_CHANNEL: &[u8] = b"listeners/redis";

/// The time after which a report is repeated.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two looks at the links and at this region's readiness.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The time that replaces `CHECK_INTERVAL` while no client has asked any region's sentinel for a master.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The time in which changes gather after a report. It leaves most of the link's share to messages.
const GATHERING: Duration = Duration::from_millis(50);

/// A connected peer that is silent for this long has lost its listener.
const SILENCE: Duration = Duration::from_secs(5);

/// The memory of one channel in a map of counts.
const COUNT_BYTES: usize = 24;

#[derive(Debug)]
pub(crate) struct PeerListeners {
    table: Mutex<ListenerTable>,
    changed: Notify,
}

#[derive(Debug)]
struct ListenerTable {
    own: SubscriberCounts,
    /// The members that have reported. They stay through a cut, so that it needs no new copy.
    peers: BTreeMap<RegionId, PeerListener>,
    /// The peers with a working link, the nearest first.
    connected: Vec<RegionId>,
    memory: Reservation,
}

#[derive(Debug)]
struct PeerListener {
    status: ListenerStatus,
    sentinel: SentinelStatus,
    heard_at: Instant,
    /// False from the loss of its link to its next report. It may have restarted meanwhile.
    is_current: bool,
    /// True if it waits for a confirmation.
    awaits_report: bool,
    sender: CountsSender,
    copy: CountsCopy,
}

/// Tells which peers get a report.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReportTo {
    All,
    ThoseWithNews,
}

fn digest(by: SubscribeBy, name: &[u8]) -> Option<ChannelDigest> {
    match by {
        SubscribeBy::Name => Some(ChannelDigest::of_ordinary(name)),
        SubscribeBy::Shard => Some(ChannelDigest::of_shard(name)),
        SubscribeBy::Pattern => None,
    }
}

impl PeerListeners {
    pub(crate) fn new(budget: &MemoryBudget) -> Self {
        let table = ListenerTable {
            own: SubscriberCounts::default(),
            peers: BTreeMap::new(),
            connected: Vec::new(),
            memory: budget.charge(0),
        };
        Self { table: Mutex::new(table), changed: Notify::new() }
    }

    /// Records that this region has gained or lost subscribers of a channel.
    pub(crate) fn add_subscribers(&self, by: SubscribeBy, name: &[u8], change: i32) {
        let Some(channel) = digest(by, name) else { return };
        let mut table = self.table.lock();
        let before = table.own.get(channel);
        let after = before.saturating_add_signed(change);
        table.own.set(channel, after);
        for peer in table.peers.values_mut() {
            peer.sender.record_change(channel, before, after);
        }
        self.changed.notify_one();
    }

    /// Counts the subscribers of a channel in this region and the connected ones.
    pub(crate) fn subscribers(&self, by: SubscribeBy, name: &[u8]) -> i64 {
        let Some(channel) = digest(by, name) else { return 0 };
        let table = self.table.lock();
        let all = table.present().map(|(_, peer)| &peer.copy.counts).chain([&table.own]);
        all.map(|counts| i64::from(counts.get(channel))).sum()
    }

    /// Returns the last status of each listener, even if it is away.
    pub(crate) fn known(&self) -> BTreeMap<RegionId, ListenerStatus> {
        let table = self.table.lock();
        table.peers.iter().map(|(region, peer)| (*region, peer.status.clone())).collect_few()
    }

    /// Returns the listeners that are connected and ready, the nearest first.
    pub(crate) fn ready(&self) -> Vec<(RegionId, ListenerStatus)> {
        let table = self.table.lock();
        let ready = table.present().filter(|(_, peer)| peer.status.is_ready);
        ready.map(|(region, peer)| (*region, peer.status.clone())).collect()
    }
}

impl ListenerTable {
    fn present(&self) -> impl Iterator<Item = (&RegionId, &PeerListener)> {
        let connected = self.connected.iter().filter_map(|region| self.peers.get_key_value(region));
        connected.filter(|(_, peer)| peer.heard_at.elapsed() < SILENCE)
    }

    fn receive(&mut self, region: RegionId, report: ListenerReport) {
        let peer = self.peers.entry(region).or_insert_with(|| PeerListener {
            status: ListenerStatus::default(),
            sentinel: SentinelStatus::default(),
            heard_at: Instant::now(),
            is_current: true,
            awaits_report: false,
            // Half of the range leaves room to count.
            sender: CountsSender::new(&self.own, host::fast_random() / 2),
            copy: CountsCopy::default(),
        });
        peer.status = report.status;
        peer.sentinel = report.sentinel.unwrap_or_default();
        peer.heard_at = Instant::now();
        peer.is_current = true;
        peer.sender.confirm(report.applied, &self.own);
        if let Some(update) = &report.update {
            peer.copy.apply(update);
            peer.awaits_report = true;
        }
    }

    fn reports(
        &mut self,
        status: &ListenerStatus,
        to: ReportTo,
    ) -> Vec<(RegionId, ListenerReport)> {
        let mut reports = Vec::new();
        for region in &self.connected {
            let mut is_due = to == ReportTo::All;
            let mut applied = 0;
            let mut update = None;
            if let Some(peer) = self.peers.get_mut(region) {
                is_due |= peer.sender.prepare(&self.own);
                if is_due && peer.heard_at.elapsed() < SILENCE {
                    update.clone_from(&peer.sender.unconfirmed);
                }
                is_due |= core::mem::take(&mut peer.awaits_report);
                applied = peer.copy.applied;
            }
            if is_due {
                let report =
                    ListenerReport { status: status.clone(), applied, update, sentinel: None };
                reports.push((*region, report));
            }
        }
        reports
    }

    fn charge_memory(&mut self) {
        let of_peers =
            self.peers.values().map(|peer| peer.copy.counts.len() + peer.sender.unsent());
        let bytes = COUNT_BYTES * (self.own.len() + of_peers.sum::<usize>());
        self.memory.set(bytes / SMALL_BYTES * SMALL_BYTES);
    }
}

impl ServerState {
    /// Accepts the reports of other regions, until this one stops.
    pub(crate) async fn receive_reports(self: Arc<Self>) {
        let mut subscriber = self.region.pubsub().subscribe(REPORTS_CHANNEL);
        while let Some((region, publication)) = subscriber.next().await {
            match ListenerReport::decode(&publication.payload) {
                Ok(report) => self.peers.table.lock().receive(region, report),
                Err(error) => tracing::warn!(%region, %error, "invalid report of a Redis listener"),
            }
            self.peers.changed.notify_one();
        }
    }

    /// Reports to the other regions, until the task is aborted.
    pub(crate) async fn send_reports(self: Arc<Self>) {
        let mut reported = (ListenerStatus::default(), SentinelStatus::default());
        let mut reported_at = Instant::now();
        loop {
            let has_new_link = self.check_links();
            let status = (self.listener_status(), self.sentinel_status());
            let mut to = ReportTo::ThoseWithNews;
            if has_new_link || status != reported || reported_at.elapsed() >= REPORT_INTERVAL {
                to = ReportTo::All;
                reported = status;
                reported_at = Instant::now();
            }
            let (listener, sentinel) = &reported;
            let reports = self.peers.table.lock().reports(listener, to);
            let upgraded = self.region.connected_peers(SentinelStatus::PROTOCOL_MIN);
            for (region, mut report) in reports {
                report.sentinel = upgraded.contains(&region).then(|| sentinel.clone());
                self.send_report(region, &report);
            }
            let gathering = sleep(GATHERING);
            tokio::select! {
                biased;
                () = self.peers.changed.notified() => {}
                () = self.next_check() => {}
            }
            gathering.await;
        }
    }

    /// Waits for the next look at the links and at this region's readiness.
    pub(crate) fn next_check(&self) -> Sleep {
        // A pause of half the silence would look like a frozen process.
        let idle = self.region.settings().replication.silence_max / 4;
        let idle = idle.clamp(CHECK_INTERVAL, IDLE_CHECK_INTERVAL);
        self.region.tick(if self.is_sentinel_used() { CHECK_INTERVAL } else { idle })
    }

    /// Follows the links and the members. Returns true if a link has begun to work.
    fn check_links(&self) -> bool {
        let connected = self.region.connected_peers(0);
        let members = self.region.members();
        let mut table = self.peers.table.lock();
        let has_new_link = connected.iter().any(|region| !table.connected.contains(region));
        for region in core::mem::take(&mut table.connected) {
            if let Some(peer) = table.peers.get_mut(&region) {
                peer.is_current &= connected.contains(&region);
            }
        }
        table.connected = connected;
        table.peers.retain(|region, _| members.contains(*region));
        table.charge_memory();
        has_new_link
    }

    fn send_report(&self, region: RegionId, report: &ListenerReport) {
        match report.encode() {
            Ok(payload) => {
                let publication = Publication { channel: REPORTS_CHANNEL.to_vec(), payload };
                self.region.pubsub().send(region, &publication);
            }
            Err(error) => tracing::warn!(%region, %error, "cannot report to a Redis listener"),
        }
    }
}
