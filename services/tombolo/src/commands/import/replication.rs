//! Two servers can hold equal keys while it is not safe to switch. The source may be a replica that has lost its master.
//! Or the target's other regions may lack the imported keys: a logout there deletes nothing, and the session arrives later.
//!
//! So every mode asks both ends which writes are still under way: to the server, and from it.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use tombolo_bodies::backlog::BacklogEntryBody;

use super::backlog;
use super::info::{ServerInfo, part};
use super::server::Server;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// A master pings its replicas every 10 s by default. After this silence, a replica counts as cut off.
pub(super) const MASTER_SILENCE_MAX: Duration = Duration::from_secs(15);
const POLL_PAUSE: Duration = Duration::from_millis(20);
/// A longer wait is announced.
const SILENT_WAIT: Duration = Duration::from_secs(3);

/// Writes that one server has, and another may lack.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Gap {
    /// A sentence that names both servers.
    pub(super) cause: String,
    /// If false, a short wait will not close the gap.
    pub(super) is_connected: bool,
}

/// A server from which an end gets writes: its master, or another region.
struct Upstream {
    gap: Gap,
    /// The end has all writes that were made there before this time.
    complete_at: Option<Instant>,
    is_master: bool,
}

/// The replication of one end at one time.
pub(super) struct ReplicationState {
    name: &'static str,
    asked_at: Instant,
    upstreams: Vec<Upstream>,
    /// The regions that lack writes of the end, and those of them that it cannot reach.
    backlog: Vec<BacklogEntryBody>,
    disconnected: BTreeSet<String>,
}

impl ReplicationState {
    pub(super) fn read(server: &mut Server) -> Result<Self, CliError> {
        let asked_at = Instant::now();
        let sections = ["persistence", "replication", "regions"];
        let info = ServerInfo::read_sections(&mut server.connection, &sections)?;
        let info = if info.field("role").is_some() { &info } else { &server.info };
        Ok(Self::of(server.name, info, asked_at))
    }

    /// Reads only what [`Self::unreplicated`] needs.
    pub(super) fn read_backlog(server: &mut Server) -> Result<Self, CliError> {
        let asked_at = Instant::now();
        let sections: &[&str] = if server.is_region() { &["regions"] } else { &[] };
        let info = ServerInfo::read_sections(&mut server.connection, sections)?;
        Ok(Self::of(server.name, &info, asked_at))
    }

    /// Interprets the `info` of the end `name`, which it gave after `asked_at`.
    pub(super) fn of(name: &'static str, info: &ServerInfo, asked_at: Instant) -> Self {
        let mut upstreams = Vec::from_iter(master(name, info, asked_at));
        let mut disconnected = BTreeSet::new();
        for peer in info.numbered("peer") {
            let region = part(peer, "region").unwrap_or_default();
            let is_connected = part(peer, "connected") == Some("1");
            let staleness_ms = part(peer, "staleness_ms").and_then(|ms| ms.parse().ok());
            let staleness = staleness_ms.filter(|ms| *ms < u64::MAX).map(Duration::from_millis);
            let cause = format!("{name} may lack writes of the region {}", plain(region));
            upstreams.push(Upstream {
                gap: Gap::of_region(cause, is_connected),
                complete_at: staleness.and_then(|age| asked_at.checked_sub(age)),
                is_master: false,
            });
            if !is_connected {
                disconnected.insert(region.to_owned());
            }
        }
        let backlog = backlog::entries(info, "lacking");
        Self { name, asked_at, upstreams, backlog, disconnected }
    }

    /// Lists the servers whose writes from before `time` the end may lack.
    pub(super) fn unreceived(self, time: Instant) -> Vec<Gap> {
        let behind = self.upstreams.into_iter().filter(|it| it.complete_at < Some(time));
        behind.map(|it| it.gap).collect()
    }

    /// Lists the servers whose writes the end may have lacked for `time`.
    pub(super) fn unreceived_for(self, time: Duration) -> Vec<Gap> {
        let since = self.asked_at.checked_sub(time).unwrap_or(self.asked_at);
        self.unreceived(since)
    }

    /// Lists the servers from which the end gets no writes now.
    pub(super) fn cut_off(self) -> Vec<Gap> {
        self.upstreams.into_iter().map(|it| it.gap).filter(|gap| !gap.is_connected).collect()
    }

    /// Takes a connected replica for current. It hears from an idle master too seldom for a measure of lag.
    pub(super) fn trusting_master(mut self) -> Self {
        self.upstreams.retain(|it| !(it.is_master && it.gap.is_connected));
        self
    }

    /// Returns the time before which the end has all writes, if that is known.
    pub(super) fn complete_at(&self) -> Option<Instant> {
        let mut times = self.upstreams.iter().map(|it| it.complete_at);
        times.try_fold(self.asked_at, |earliest, time| Some(earliest.min(time?)))
    }

    /// True if all regions have all writes of the end.
    pub(super) fn is_replicated(&self) -> bool {
        self.unreplicated(self).is_empty()
    }

    /// Lists the regions that still lack writes which the end had at the time of `earlier`.
    pub(super) fn unreplicated(&self, earlier: &Self) -> Vec<Gap> {
        let is_old = |now: &&BacklogEntryBody| {
            earlier.backlog.iter().any(|then| {
                then.region == now.region
                    && then.replica == now.replica
                    && now.received < then.written
            })
        };
        let regions: BTreeSet<_> =
            self.backlog.iter().filter(is_old).map(|it| &it.region).collect();
        let gap = |region: &String| {
            let cause = format!("the region {} lacks writes of {}", plain(region), self.name);
            Gap::of_region(cause, !self.disconnected.contains(region))
        };
        regions.into_iter().map(gap).collect()
    }
}

impl Gap {
    fn of_region(cause: String, is_connected: bool) -> Self {
        let cause = if is_connected { cause } else { cause + ", and their link is down" };
        Self { cause, is_connected }
    }
}

/// Returns the master of a replica. A server that still loads its data counts as one without a link.
fn master(name: &str, info: &ServerInfo, asked_at: Instant) -> Option<Upstream> {
    let upstream = |state: &str, is_connected, complete_at| {
        let gap = Gap { cause: format!("{name} {state}"), is_connected };
        Some(Upstream { gap, complete_at, is_master: true })
    };
    if info.field("loading") == Some("1") {
        return upstream("is still loading its data", false, None);
    }
    if info.field("role") != Some("slave") {
        return None;
    }
    match (info.field("master_link_status"), info.number("master_last_io_seconds_ago")) {
        (Some("up"), Some(silence_s)) => {
            // Redis counts whole seconds.
            let silence = Duration::from_secs(silence_s.saturating_add(1));
            let is_connected = silence <= MASTER_SILENCE_MAX;
            if info.number("slave_read_repl_offset") > info.number("slave_repl_offset") {
                return upstream("is a replica that is behind its master", is_connected, None);
            }
            let state = "is a replica that has not heard from its master lately";
            upstream(state, is_connected, asked_at.checked_sub(silence))
        }
        (Some(_), _) => upstream("is a replica that has lost its master", false, None),
        // A region calls itself a replica while it is not ready.
        (None, _) if info.field("members").is_some() => upstream("is not ready", false, None),
        (None, _) => upstream("is a replica whose INFO does not show its link", false, None),
    }
}

/// Waits until `server` has the writes that others have made before this call. Returns the gaps that remain.
pub(super) fn await_received(server: &mut Server, wait: Duration) -> Result<Vec<Gap>, CliError> {
    let began = Instant::now();
    await_closed(wait, || Ok(ReplicationState::read(server)?.unreceived(began)))
}

/// Waits until all regions have the writes that `server` has now. Returns the gaps that remain.
pub(super) fn await_replicated(server: &mut Server, wait: Duration) -> Result<Vec<Gap>, CliError> {
    let first = ReplicationState::read_backlog(server)?;
    await_closed(wait, || Ok(ReplicationState::read_backlog(server)?.unreplicated(&first)))
}

fn await_closed(
    wait: Duration,
    mut read_gaps: impl FnMut() -> Result<Vec<Gap>, CliError>,
) -> Result<Vec<Gap>, CliError> {
    let began = Instant::now();
    let mut is_announced = false;
    loop {
        let gaps = read_gaps()?;
        let closing = gaps.iter().find(|gap| gap.is_connected).filter(|_| began.elapsed() < wait);
        let Some(gap) = closing else { return Ok(gaps) };
        if !is_announced && began.elapsed() >= SILENT_WAIT {
            is_announced = true;
            print_note(&format!("{}; waiting up to {} s", gap.cause, wait.as_secs()));
        }
        // Nothing unparks this thread, and an early poll would do no harm.
        thread::park_timeout(POLL_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(info: &str, asked_at: Instant) -> ReplicationState {
        ReplicationState::of("it", &ServerInfo::parse(info), asked_at)
    }

    fn causes(gaps: Vec<Gap>) -> Vec<String> {
        gaps.into_iter().map(|gap| gap.cause).collect()
    }

    #[test]
    fn a_replica_is_current_up_to_the_last_word_of_its_master() {
        let began = Instant::now();
        let now = began + Duration::from_secs(20);
        let replica = |silence_s: u64| {
            let link = format!("master_link_status:up\nmaster_last_io_seconds_ago:{silence_s}");
            state(&format!("role:slave\n{link}"), now)
        };
        assert_eq!(replica(19).unreceived(began), []);
        let silent = "it is a replica that has not heard from its master lately";
        assert_eq!(causes(replica(20).unreceived(began)), [silent]);
        assert_eq!(replica(14).trusting_master().complete_at(), Some(now));
        assert_eq!(replica(19).trusting_master().complete_at(), Some(began));
    }

    #[test]
    fn a_replica_is_behind_while_a_write_of_its_master_arrives() {
        let now = Instant::now();
        let link = "role:slave\nmaster_link_status:up\nmaster_last_io_seconds_ago:0";
        let replica =
            state(&format!("{link}\nslave_read_repl_offset:900\nslave_repl_offset:72"), now);
        let gaps = replica.unreceived_for(Duration::from_secs(2));
        assert_eq!(causes(gaps), ["it is a replica that is behind its master"]);
    }

    #[test]
    fn a_server_without_its_data_is_never_current() {
        let now = Instant::now();
        for (info, cause) in [
            ("role:master\nloading:1", "it is still loading its data"),
            ("role:slave\nmaster_link_status:down", "it is a replica that has lost its master"),
            ("role:slave", "it is a replica whose INFO does not show its link"),
            ("role:slave\nmembers:1", "it is not ready"),
            (
                "peer0:region=eu,connected=0,staleness_ms=18446744073709551615",
                "it may lack writes of the region eu, and their link is down",
            ),
        ] {
            let state = state(info, now).trusting_master();
            assert_eq!(state.complete_at(), None, "{info}");
            assert_eq!(causes(state.unreceived(now)), [cause]);
        }
    }

    #[test]
    fn later_writes_do_not_keep_a_gap_open() {
        let backlog = |written: u64, received: u64| {
            let line = format!("region=eu,replica=us,written={written},received={received}");
            state(&format!("lacking0:{line}"), Instant::now())
        };
        let first = backlog(9, 5);
        assert_eq!(
            causes(backlog(20, 8).unreplicated(&first)),
            ["the region eu lacks writes of it"]
        );
        assert_eq!(backlog(20, 9).unreplicated(&first), []);
    }
}
