//! Redis clients know one way to find another server: they ask a list of sentinels for the master.
//!
//! Every region takes writes and is a sentinel, so there is no election: two masters for a moment cost only latency. A
//! region that is cut off stays a master, because it cannot tell a partition from the loss of all others.
//!
//! Most libraries ask a random sentinel, so only the master's name can tell a client's region. There are two kinds of
//! name:
//!
//! - A region's name means that region or its [successor](Succession), whichever region is asked.
//! - Any other name means the region that is asked, while that is ready.

mod addresses;
mod switches;

use core::sync::atomic::{AtomicBool, Ordering};
use std::collections::{BTreeSet, VecDeque};

use parking_lot::Mutex;
use tombolo_causality::RegionId;
use tombolo_keyspace::{Readiness, Succession};
use tombolo_protocol::{ListenerAddresses, ListenerStatus, SentinelStatus};
use tombolo_redis_executor::channel::SWITCH_MASTER;
use tombolo_region::RestrictedRegion;
use tombolo_settings::PeerAddress;

use crate::ServerState;
use crate::channels::Channels;
use crate::clients::{ClientEntry, ClientSocket};
use crate::peers::CHECK_INTERVAL;

/// The names that manuals and charts give to a master.
const USUAL_NAMES: [&str; 6] =
    ["mymaster", "master", "default", "redis", "redis-master", "tombolo"];

/// The names that a listener remembers from its clients' questions.
const ASKED_NAMES_MAX: usize = 16;

/// The length of such a name.
const ASKED_NAME_BYTES_MAX: usize = 128;

/// The channels and patterns to which Sentinel clients subscribe. Every token may do so.
const EVENTS: [&[u8]; 13] = [
    SWITCH_MASTER,
    b"switch-master",
    b"+sentinel",
    b"+slave",
    b"+slave-reconf-done",
    b"+replica-reconf-done",
    b"+sdown",
    b"-sdown",
    b"+odown",
    b"-odown",
    b"+reboot",
    b"[-+]sdown",
    b"[-+]odown",
];

#[derive(Debug)]
pub(crate) struct Sentinel {
    /// True once a client has asked for a master.
    is_used: AtomicBool,
    asked_names: Mutex<AskedNames>,
    succession: Mutex<Succession>,
    /// The subscriptions of the Sentinel listener. They get no message of an application. Lettuce subscribes to `*`
    /// there, which must need no grant.
    channels: Channels,
}

/// The names of masters that mean no region. The oldest is first.
#[derive(Debug, Default)]
struct AskedNames(VecDeque<String>);

/// The Redis listener that a name means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Master {
    /// This region's, at the address that suits the client.
    Here,
    At(PeerAddress),
}

/// The reason why a name has no master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NoMaster {
    /// The name means this region, which is not ready.
    NotReady,
    /// No region is ready, or this one has yet to hear from the others.
    Unknown,
    /// The master's region announces no address.
    NoAddress(RegionId),
}

/// The sentinel of another region.
#[derive(Debug)]
pub(crate) struct OtherSentinel {
    pub(crate) region: RegionId,
    pub(crate) address: PeerAddress,
    pub(crate) is_ready: bool,
}

pub(crate) fn is_event(channel: &[u8]) -> bool {
    EVENTS.contains(&channel)
}

impl Sentinel {
    pub(crate) fn new(region: &RestrictedRegion) -> Self {
        let freeze = CHECK_INTERVAL + region.settings().replication.silence_max / 2;
        Self {
            is_used: AtomicBool::new(false),
            asked_names: Mutex::default(),
            succession: Mutex::new(Succession::new(freeze)),
            channels: Channels::default(),
        }
    }
}

impl AskedNames {
    fn add(&mut self, name: &[u8]) {
        // A space would forge an address in `+switch-master`.
        let is_valid = (1..=ASKED_NAME_BYTES_MAX).contains(&name.len())
            && name.iter().all(u8::is_ascii_graphic);
        if is_valid && self.0.iter().all(|known| known.as_bytes() != name) {
            if self.0.len() == ASKED_NAMES_MAX {
                self.0.pop_front();
            }
            self.0.push_back(String::from_utf8_lossy(name).into_owned());
        }
    }
}

impl ServerState {
    /// Records that a client has asked for one master, or for all.
    pub(crate) fn record_question(&self, name: Option<&[u8]>) {
        self.sentinel.is_used.store(true, Ordering::Relaxed);
        if let Some(name) = name.filter(|name| self.named_region(name).is_none()) {
            self.sentinel.asked_names.lock().add(name);
        }
    }

    /// Returns true if a client has asked any region for a master.
    pub(crate) fn is_sentinel_used(&self) -> bool {
        self.sentinel.is_used.load(Ordering::Relaxed) || self.peers.is_sentinel_used()
    }

    /// Returns the subscriptions of a client's listener.
    pub(crate) fn channels_of(&self, client: &ClientEntry) -> &Channels {
        if client.socket.is_to_sentinel() { &self.sentinel.channels } else { &self.channels }
    }

    /// Returns the names for clients that do not say which one they want.
    pub(crate) fn master_names(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::from(USUAL_NAMES.map(str::to_owned));
        names.extend(self.named_regions().iter().map(RegionId::to_string));
        names.extend(self.region.settings().redis.master_names.iter().cloned());
        names.extend(self.sentinel.asked_names.lock().0.iter().cloned());
        names.extend(self.peers.known().into_values().flat_map(|status| status.master_names));
        names
    }

    /// Returns the regions that give a master its name. A removed one keeps it, because its clients do.
    fn named_regions(&self) -> Vec<RegionId> {
        let members = self.region.members();
        let removed = members.removed().iter().map(|removed| removed.region);
        members.listed().iter().map(|member| member.region).chain(removed).collect()
    }

    fn named_region(&self, name: &[u8]) -> Option<RegionId> {
        self.named_regions().into_iter().find(|region| region.as_str().as_bytes() == name)
    }

    /// Returns the master of a name, for the client of `socket`.
    pub(crate) fn master_address(
        &self,
        name: &[u8],
        socket: &ClientSocket,
    ) -> Result<PeerAddress, NoMaster> {
        let master = match self.named_region(name) {
            Some(named) => self.listener_of(self.master_named_after(named)?)?,
            None if self.region.is_serving() => Master::Here,
            None => Master::At(self.nearest_advertised().ok_or(NoMaster::NotReady)?),
        };
        Ok(self.address_of(&master, socket))
    }

    fn master_named_after(&self, named: RegionId) -> Result<RegionId, NoMaster> {
        let own = self.region.name();
        let readiness =
            if self.region.is_serving() { Readiness::Ready } else { Readiness::NotReady };
        let members = self.region.members();
        let regions = members.listed().iter().map(|member| member.region);
        let master = self.sentinel.succession.lock().master(named, regions, (own, readiness));
        master.ok_or(NoMaster::Unknown)
    }

    fn listener_of(&self, master: RegionId) -> Result<Master, NoMaster> {
        if master == self.region.name() {
            // Clients compare the answers, so this region names the address that the others name.
            let announced =
                self.announced_address().filter(|_| self.region.members().listed().len() > 1);
            return Ok(announced.map_or(Master::Here, Master::At));
        }
        let news = self.peer_news().remove(&master).ok_or(NoMaster::Unknown)?;
        news.addresses.redis.parse().ok().map(Master::At).ok_or(NoMaster::NoAddress(master))
    }

    /// A wrong guess would keep a client from asking its next sentinel, so only an operator's address counts.
    fn nearest_advertised(&self) -> Option<PeerAddress> {
        let (_, status) =
            self.peers.ready().into_iter().find(|(_, status)| status.is_advertised)?;
        status.address.parse().ok()
    }

    fn address_of(&self, master: &Master, socket: &ClientSocket) -> PeerAddress {
        match master {
            Master::Here => self.address_for(socket),
            Master::At(address) => address.clone(),
        }
    }

    /// Returns the other regions' listeners of the kind that `socket` has reached.
    ///
    /// For a region's name they come in alphabetical order. For another name the nearest ready one is first.
    pub(crate) fn other_sentinels(&self, name: &[u8], socket: &ClientSocket) -> Vec<OtherSentinel> {
        let is_named_after_region = self.named_region(name).is_some();
        let nearest: Vec<_> = self.peers.ready().into_iter().map(|(region, _)| region).collect();
        let mut sentinels = Vec::new();
        for (region, news) in self.peer_news() {
            let ListenerAddresses { redis, sentinel } = news.addresses;
            let address = if socket.is_to_sentinel() { sentinel } else { redis };
            let Ok(address) = address.parse() else { continue };
            let is_ready = if is_named_after_region {
                // A minority still names a master that it does not hear, but vouches for no such sentinel.
                let succession = self.sentinel.succession.lock();
                let readiness = if succession.is_minority() {
                    news.readiness
                } else {
                    succession.readiness(region)
                };
                readiness == Some(Readiness::Ready)
            } else {
                nearest.contains(&region)
            };
            sentinels.push(OtherSentinel { region, address, is_ready });
        }
        if !is_named_after_region {
            sentinels.sort_by_key(|other| {
                nearest.iter().position(|region| *region == other.region).unwrap_or(usize::MAX)
            });
        }
        sentinels
    }

    pub(crate) fn listener_status(&self) -> ListenerStatus {
        ListenerStatus {
            address: self.announced_address().map(|it| it.to_string()).unwrap_or_default(),
            is_advertised: self.region.settings().redis.advertise.is_some(),
            is_ready: self.region.is_serving(),
            master_names: self.sentinel.asked_names.lock().0.iter().cloned().collect(),
        }
    }

    pub(crate) fn sentinel_status(&self) -> SentinelStatus {
        SentinelStatus {
            address: self.announced_sentinel_address().map(|it| it.to_string()).unwrap_or_default(),
            is_used: self.sentinel.is_used.load(Ordering::Relaxed),
            ready: self.peers.heard_ready(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentinel_remembers_a_few_short_names() {
        let mut names = AskedNames::default();
        let numbers: Vec<_> = (0..=ASKED_NAMES_MAX).map(|number| number.to_string()).collect();
        let ignored = ["5".to_owned(), "a b".to_owned(), "x".repeat(ASKED_NAME_BYTES_MAX + 1)];
        for name in numbers.iter().chain(&ignored) {
            names.add(name.as_bytes());
        }
        assert_eq!(names.0, &numbers[1..]);
    }
}
