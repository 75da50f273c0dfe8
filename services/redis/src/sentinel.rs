//! Redis clients know one way to find another server: they ask a list of sentinels for the master.
//!
//! Every region takes writes, so each listener is a sentinel that names itself while its region is ready. There is no
//! election. This module knows the names and addresses, and makes clients ask again when a region stops being ready.

use core::net::IpAddr;
use core::sync::atomic::{AtomicBool, Ordering};
use core::time::Duration;
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};

use tokio::time::{Instant, sleep};
use tombolo_protocol::ListenerStatus;
use tombolo_redis_executor::channel::SWITCH_MASTER;
use tombolo_resp::Reply;
use tombolo_settings::{PeerAddress, TlsMode};

use crate::clients::ClientSocket;
use crate::peers::CHECK_INTERVAL;
use crate::{ServerState, lock};

/// The names that manuals and charts give to a master.
const USUAL_NAMES: [&str; 6] =
    ["mymaster", "master", "default", "redis", "redis-master", "tombolo"];

/// The names that a listener remembers from its clients' questions.
const ASKED_NAMES_MAX: usize = 16;

/// The length of such a name.
const ASKED_NAME_BYTES_MAX: usize = 128;

/// A region keeps its clients if it is ready again within this time.
const GRACE: Duration = Duration::from_secs(1);

/// The channels and patterns to which Sentinel clients subscribe. Every token may do so.
const EVENTS: [&[u8]; 8] = [
    SWITCH_MASTER,
    b"switch-master",
    b"+sentinel",
    b"+slave",
    b"+slave-reconf-done",
    b"+replica-reconf-done",
    b"[-+]sdown",
    b"[-+]odown",
];

#[derive(Debug, Default)]
pub(crate) struct Sentinel {
    /// True once a client has asked for a master.
    is_used: AtomicBool,
    /// The oldest is first.
    asked_names: Mutex<VecDeque<String>>,
}

pub(crate) fn is_event(channel: &[u8]) -> bool {
    EVENTS.contains(&channel)
}

impl Sentinel {
    pub(crate) fn record_question(&self, name: Option<&[u8]>) {
        self.is_used.store(true, Ordering::Relaxed);
        let Some(name) = name else { return };
        // A space would forge an address in `+switch-master`.
        if !(1..=ASKED_NAME_BYTES_MAX).contains(&name.len())
            || !name.iter().all(u8::is_ascii_graphic)
        {
            return;
        }
        let mut names = lock(&self.asked_names);
        if names.iter().all(|known| known.as_bytes() != name) {
            if names.len() == ASKED_NAMES_MAX {
                names.pop_front();
            }
            names.push_back(String::from_utf8_lossy(name).into_owned());
        }
    }
}

impl ServerState {
    /// Returns the names for clients that do not say which one they want.
    pub(crate) fn master_names(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::from(USUAL_NAMES.map(str::to_owned));
        names.extend(self.region.settings().redis.master_names.iter().cloned());
        names.extend(lock(&self.sentinel.asked_names).iter().cloned());
        names.extend(self.peers.known().into_values().flat_map(|status| status.master_names));
        names
    }

    /// Returns the master for a client.
    ///
    /// A region that is not ready names another only by an address that an operator has set. A wrong guess would keep
    /// the client from asking its next sentinel.
    pub(crate) fn master_address(&self, socket: &ClientSocket) -> Option<PeerAddress> {
        if self.region.is_serving() {
            return Some(self.address_for(socket));
        }
        let (_, status) =
            self.peers.ready().into_iter().find(|(_, status)| status.is_advertised)?;
        status.address.parse().ok()
    }

    /// Returns the address at which a client can reach this listener again.
    fn address_for(&self, socket: &ClientSocket) -> PeerAddress {
        if let Some(address) = &self.region.settings().redis.advertise {
            return address.clone();
        }
        let port = socket.local.port();
        // The certificate must name the host. Some clients check that, but send no server name.
        let certified = match &socket.server_name {
            Some(name) => format!("{name}:{port}").parse().ok(),
            None if socket.is_tls && !socket.local.ip().is_loopback() => {
                self.member_host(port).filter(|address| !is_loopback(address))
            }
            None => None,
        };
        certified.unwrap_or_else(|| socket.local.into())
    }

    /// Returns `port` on the host that the other regions dial.
    fn member_host(&self, port: u16) -> Option<PeerAddress> {
        let members = self.region.members();
        let (host, _) = members.member(self.region.name())?.address.as_str().rsplit_once(':')?;
        format!("{host}:{port}").parse().ok()
    }

    /// Returns the likely address of this listener for the clients of other regions.
    fn guess_address(&self) -> Option<PeerAddress> {
        let settings = self.region.settings();
        let bound = settings.listen.redis.filter(|address| address.port() != 0)?;
        let member = self.member_host(bound.port())?;
        if bound.ip().is_loopback() && !is_loopback(&member) {
            return None;
        }
        let needs_host = bound.ip().is_unspecified() || settings.tls.api != TlsMode::Off;
        Some(if needs_host { member } else { bound.into() })
    }

    pub(crate) fn listener_status(&self) -> ListenerStatus {
        let advertised = &self.region.settings().redis.advertise;
        let address = advertised.clone().or_else(|| self.guess_address());
        ListenerStatus {
            address: address.map(|address| address.to_string()).unwrap_or_default(),
            is_advertised: advertised.is_some(),
            is_ready: self.region.is_serving(),
            master_names: lock(&self.sentinel.asked_names).iter().cloned().collect(),
        }
    }

    /// Moves Sentinel clients away from regions that stop being ready, until the task is aborted.
    pub(crate) async fn move_clients(self: Arc<Self>) {
        // It is `None` once the clients are closed. Those that return have chosen this region, and may still read.
        let mut last_ready = None;
        let mut others = Vec::new();
        loop {
            let before = core::mem::replace(&mut others, self.peers.ready());
            if self.region.is_serving() {
                last_ready = Some(Instant::now());
                for (region, status) in before {
                    if others.iter().all(|(other, _)| *other != region) {
                        self.announce_switch(&status);
                    }
                }
            } else if !others.is_empty() && last_ready.take_if(|at| at.elapsed() >= GRACE).is_some()
            {
                let is_used = self.sentinel.is_used.load(Ordering::Relaxed)
                    || others.iter().any(|(_, status)| !status.master_names.is_empty());
                if is_used {
                    self.close_clients();
                }
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Closes all connections, because those of Sentinel clients look like any other.
    fn close_clients(&self) {
        let clients = self.clients.all();
        tracing::warn!(
            connections = clients.len(),
            "this region is not ready, so it closes its Redis connections; Sentinel clients move to another region"
        );
        for client in clients {
            self.clients.kill(&client);
        }
    }

    /// Offers this listener in place of a lost one. Jedis asks no sentinel again, and waits for this message.
    fn announce_switch(&self, lost: &ListenerStatus) {
        let names = self.master_names();
        let lost = lost.address.parse::<PeerAddress>();
        for client in self.clients.all() {
            if !self.channels.is_subscribed(SWITCH_MASTER, &client.outbox) {
                continue;
            }
            let new = self.address_for(&client.socket);
            let old = lost.as_ref().unwrap_or(&new);
            for name in &names {
                let text =
                    format!("{name} {} {} {} {}", old.host(), old.port(), new.host(), new.port());
                let parts =
                    vec![Reply::bulk("message"), Reply::bulk(SWITCH_MASTER), Reply::bulk(text)];
                self.push(&client, Reply::Push(parts));
            }
        }
    }
}

fn is_loopback(address: &PeerAddress) -> bool {
    address.host() == "localhost" || address.host().parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentinel_remembers_a_few_short_names() {
        let sentinel = Sentinel::default();
        let numbers: Vec<_> = (0..=ASKED_NAMES_MAX).map(|number| number.to_string()).collect();
        let ignored = ["5".to_owned(), "a b".to_owned(), "x".repeat(ASKED_NAME_BYTES_MAX + 1)];
        for name in numbers.iter().chain(&ignored) {
            sentinel.record_question(Some(name.as_bytes()));
        }
        assert_eq!(*lock(&sentinel.asked_names), &numbers[1..]);
    }
}
