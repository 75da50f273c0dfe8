//! A URL has several hosts, and a host may have several addresses. This module orders them.
//!
//! The address that worked comes first, and the avoided ones come last. A name is looked up only when its turn comes,
//! and anew each time, because a failover may move it.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use parking_lot::Mutex;
use tombolo_settings::{ConnectOptions, DatabaseHost};
use tombolo_storage::database::DatabaseError::{Refused, Unavailable};

use super::DialError;
use crate::socket::SocketAddress;

/// The number of avoided addresses that are remembered.
const AVOIDED_ADDRESSES: usize = 16;
/// A new address counts for this long without DNS. A name that rotates would else empty the pool at each login.
const ADDRESS_LIFETIME: Duration = Duration::from_secs(30);

/// One address of a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    pub(super) host: DatabaseHost,
    pub(super) address: SocketAddress,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.address {
            SocketAddress::Unix(path) => f.write_str(path),
            SocketAddress::Tcp(address) if self.host.name.parse() == Ok(address.ip()) => {
                write!(f, "{}", self.host)
            }
            SocketAddress::Tcp(address) => write!(f, "{} ({})", self.host, address.ip()),
        }
    }
}

#[derive(Clone, Debug, Default)]
struct Preference {
    current: Option<Endpoint>,
    current_since: Option<Instant>,
    has_alternative: bool,
    /// The addresses that are tried last, in the order in which they were avoided.
    avoided: Vec<Endpoint>,
}

#[derive(Debug)]
pub(super) struct Addresses {
    hosts: Vec<DatabaseHost>,
    timeout: Duration,
    /// Gives each process a random order of its own.
    shuffle: Option<RandomState>,
    preference: Mutex<Preference>,
    pub(super) look_up: fn(&DatabaseHost, Duration) -> io::Result<Vec<SocketAddress>>,
}

impl Addresses {
    pub(super) fn new(options: &ConnectOptions) -> Self {
        let shuffle = options.is_shuffled.then(RandomState::new);
        let mut hosts = options.hosts.clone();
        if let Some(shuffle) = &shuffle {
            hosts.sort_by_key(|host| shuffle.hash_one((&host.name, host.address, host.port)));
        }
        Self { hosts, timeout: options.timeout, shuffle, preference: Mutex::default(), look_up }
    }

    pub(super) fn is_current(&self, endpoint: &Endpoint) -> bool {
        self.preference.lock().current.as_ref() == Some(endpoint)
    }

    pub(super) fn avoid(&self, endpoint: &Endpoint) {
        let mut preference = self.preference.lock();
        if preference.current.as_ref() != Some(endpoint) || preference.avoided.contains(endpoint) {
            return;
        }
        if preference.has_alternative {
            preference.current = None;
        }
        if preference.avoided.len() == AVOIDED_ADDRESSES {
            preference.avoided.remove(0);
        }
        preference.avoided.push(endpoint.clone());
    }

    /// Calls `open` with each address until it succeeds. That address becomes the current one.
    pub(super) fn find<T>(
        &self,
        mut open: impl FnMut(&Endpoint) -> Result<T, DialError>,
    ) -> Result<T, DialError> {
        let Preference { current, avoided, .. } = self.preference.lock().clone();
        let mut hosts: Vec<_> = self.hosts.iter().collect();
        hosts.sort_by_key(|host| current.as_ref().is_none_or(|current| current.host != **host));
        let mut has_alternative = hosts.len() > 1;
        let mut failures = Vec::new();
        let mut postponed = Vec::new();
        for (index, host) in hosts.iter().enumerate() {
            let mut endpoints = self.endpoints(host, current.as_ref()).unwrap_or_else(|error| {
                failures.push((host.to_string(), Unavailable(error.to_string()).into()));
                Vec::new()
            });
            has_alternative |= endpoints.len() > 1;
            postponed.extend(endpoints.extract_if(.., |endpoint| avoided.contains(endpoint)));
            if index + 1 == hosts.len() {
                endpoints.extend(avoided.iter().filter(|old| postponed.contains(old)).cloned());
            }
            for endpoint in endpoints {
                match open(&endpoint) {
                    Ok(opened) => {
                        let mut preference = self.preference.lock();
                        preference.avoided.retain(|other| *other != endpoint);
                        if preference.current.as_ref() != Some(&endpoint) {
                            preference.current_since = Some(Instant::now());
                        }
                        preference.current = Some(endpoint);
                        preference.has_alternative = has_alternative;
                        return Ok(opened);
                    }
                    Err(DialError::Failed(error))
                        if !matches!(error, Refused(_) | Unavailable(_)) =>
                    {
                        return Err(error.into());
                    }
                    Err(error) => failures.push((endpoint.to_string(), error)),
                }
            }
        }
        Err(summary(&failures))
    }

    fn endpoints(
        &self,
        host: &DatabaseHost,
        current: Option<&Endpoint>,
    ) -> io::Result<Vec<Endpoint>> {
        let current =
            current.filter(|current| current.host == *host).map(|current| &current.address);
        let mut addresses = match ((self.look_up)(host, self.timeout), current) {
            (Err(error), Some(current)) => {
                tracing::warn!(%host, %error, "cannot look up the database; using its last address");
                vec![current.clone()]
            }
            (addresses, _) => addresses?,
        };
        let current_since = self.preference.lock().current_since;
        if let Some(current) = current
            && !addresses.contains(current)
            && current_since.is_some_and(|since| since.elapsed() < ADDRESS_LIFETIME)
        {
            addresses.push(current.clone());
        }
        addresses.dedup();
        if let Some(shuffle) = &self.shuffle {
            addresses.sort_by_key(|address| shuffle.hash_one(address));
        }
        addresses.sort_by_key(|address| Some(address) != current);
        Ok(addresses.into_iter().map(|address| Endpoint { host: host.clone(), address }).collect())
    }
}

fn summary(failures: &[(String, DialError)]) -> DialError {
    let causes: Vec<_> =
        failures.iter().map(|(place, error)| format!("{place}: {}", error.cause())).collect();
    let cause = causes.join("; ");
    if failures.iter().any(|(_, error)| matches!(error, DialError::TooManyConnections(_))) {
        DialError::TooManyConnections(cause)
    } else if failures.iter().any(|(_, error)| error.is_refusal()) {
        Refused(cause).into()
    } else {
        Unavailable(cause).into()
    }
}

/// Returns the folder of the distributions' packages if it exists, and else PostgreSQL's own default.
pub(super) fn default_socket_folder() -> &'static str {
    let packaged = "/var/run/postgresql";
    if Path::new(packaged).is_dir() { packaged } else { "/tmp" }
}

fn look_up(host: &DatabaseHost, timeout: Duration) -> io::Result<Vec<SocketAddress>> {
    if host.is_socket() {
        let folder = if host.name.is_empty() { default_socket_folder() } else { &host.name };
        return Ok(vec![SocketAddress::Unix(format!("{folder}/.s.PGSQL.{}", host.port))]);
    }
    if let Some(address) = host.address.or(host.name.parse().ok()) {
        return Ok(vec![SocketAddress::Tcp(SocketAddr::new(address, host.port))]);
    }
    // The system's lookup has no timeout, so it runs on a thread of its own.
    let name = (host.name.clone(), host.port);
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new()
        .name("dns".to_owned())
        .spawn(move || sender.send(name.to_socket_addrs()))?;
    let Ok(addresses) = receiver.recv_timeout(timeout) else {
        return Err(io::Error::other(format!("no answer from DNS in {} s", timeout.as_secs())));
    };
    Ok(addresses?.map(SocketAddress::Tcp).collect())
}
