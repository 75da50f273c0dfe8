//! This handle starts, controls and stops a relay.
//!
//! The relay has one thread for its sockets and timers. Any thread may call its methods, which do not
//! wait for the sockets.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use crate::error::WanError;
use crate::jitter::Jitter;
use crate::link::{LinkCounters, WanLink};
use crate::path::{Connectivity, WanPath};
use crate::plan::{PlacePair, WanPlan};
use crate::relay::RelayThread;
use crate::shape::LinkShape;

/// A running relay. Dropping it closes every socket and joins its thread.
#[derive(Debug)]
pub struct Wan {
    links: BTreeMap<PlacePair, Arc<WanLink>>,
    _relay: RelayThread,
}

impl Wan {
    /// Opens all listeners and starts relaying, with no link cut.
    ///
    /// Fails if the plan is invalid ([`WanError::UnknownPlace`], [`WanError::NoReturnPath`],
    /// [`WanError::UnknownLink`], [`WanError::Shape`]) or the system refuses a socket or a thread. A failure
    /// leaves nothing running.
    pub fn start(plan: &WanPlan) -> Result<Self, WanError> {
        plan.check()?;
        let mut seeds = Jitter::new(plan.seed);
        let paths: BTreeMap<&PlacePair, Arc<WanPath>> = plan
            .paths
            .iter()
            .map(|(pair, shape)| (pair, Arc::new(WanPath::new(*shape, seeds.next_u64()))))
            .collect();
        let mut links = BTreeMap::new();
        let mut served = Vec::new();
        for (pair, path) in &paths {
            let back = (pair.1.clone(), pair.0.clone());
            // `check` has verified the place and the return path.
            let (Some(upstream), Some(return_path)) = (plan.places.get(&pair.1), paths.get(&back))
            else {
                continue;
            };
            let (listener, address) = listen(plan, pair)?;
            let link = WanLink::new(address, *upstream, Arc::clone(path), Arc::clone(return_path));
            let link = Arc::new(link);
            served.push((Arc::clone(&link), listener));
            links.insert((*pair).clone(), link);
        }
        let relay = RelayThread::start(served).map_err(|source| WanError::Run { source })?;
        Ok(Self { links, _relay: relay })
    }

    /// Returns the address that `from` dials to reach `to`.
    pub fn address(&self, from: &str, to: &str) -> Result<SocketAddr, WanError> {
        self.find_link(from, to).map(|link| link.address)
    }

    /// Returns all links as (from, to), sorted by name.
    pub fn links(&self) -> impl Iterator<Item = (&str, &str)> {
        self.links.keys().map(|(from, to)| (from.as_str(), to.as_str()))
    }

    /// Returns the counters of the link from `from` to `to`.
    pub fn counters(&self, from: &str, to: &str) -> Result<LinkCounters, WanError> {
        self.find_link(from, to).map(WanLink::counters)
    }

    /// Turns both directions into a black hole. Connections stay open, and new ones hang. Sent bytes are held
    /// until the window fills and blocks the sender.
    pub fn cut(&self, a: &str, b: &str) -> Result<(), WanError> {
        for link in self.find_pair(a, b)? {
            link.path.set_connectivity(Connectivity::Cut);
        }
        Ok(())
    }

    /// Heals both directions. Held bytes and pending handshakes are resent and arrive after the delay.
    pub fn heal(&self, a: &str, b: &str) -> Result<(), WanError> {
        for link in self.find_pair(a, b)? {
            link.path.set_connectivity(Connectivity::Open);
        }
        Ok(())
    }

    /// Applies [`Wan::cut`] to one direction. New connections hang, whichever side opens them. Open ones
    /// still carry the other direction, although real TCP would stall there without acknowledgements.
    pub fn cut_one_way(&self, from: &str, to: &str) -> Result<(), WanError> {
        self.find_link(from, to)?.path.set_connectivity(Connectivity::Cut);
        Ok(())
    }

    /// Applies [`Wan::heal`] to one direction.
    pub fn heal_one_way(&self, from: &str, to: &str) -> Result<(), WanError> {
        self.find_link(from, to)?.path.set_connectivity(Connectivity::Open);
        Ok(())
    }

    /// Resets both ends of all connections between two places and discards the bytes in flight. New
    /// connections are unaffected.
    pub fn sever(&self, a: &str, b: &str) -> Result<(), WanError> {
        for link in self.find_pair(a, b)? {
            link.sever();
        }
        Ok(())
    }

    /// Changes the shape of both directions. Bytes in flight count as sent now.
    pub fn slow(&self, a: &str, b: &str, shape: LinkShape) -> Result<(), WanError> {
        let links = self.find_pair(a, b)?;
        check(a, b, shape)?;
        for link in links {
            link.path.set_shape(shape);
        }
        Ok(())
    }

    /// Applies [`Wan::slow`] to one direction.
    pub fn slow_one_way(&self, from: &str, to: &str, shape: LinkShape) -> Result<(), WanError> {
        let link = self.find_link(from, to)?;
        check(from, to, shape)?;
        link.path.set_shape(shape);
        Ok(())
    }

    fn find_link(&self, from: &str, to: &str) -> Result<&WanLink, WanError> {
        let pair = (from.to_owned(), to.to_owned());
        match self.links.get(&pair) {
            Some(link) => Ok(link),
            None => Err(WanError::UnknownLink { from: pair.0, to: pair.1 }),
        }
    }

    fn find_pair(&self, a: &str, b: &str) -> Result<[&WanLink; 2], WanError> {
        Ok([self.find_link(a, b)?, self.find_link(b, a)?])
    }
}

fn check(from: &str, to: &str, shape: LinkShape) -> Result<(), WanError> {
    shape.check().map_err(|source| WanError::Shape {
        from: from.to_owned(),
        to: to.to_owned(),
        source,
    })
}

fn listen(plan: &WanPlan, pair: &PlacePair) -> Result<(TcpListener, SocketAddr), WanError> {
    let port = plan.ports.get(pair).copied().unwrap_or(0);
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let open = || {
        let listener = TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        Ok((listener, address))
    };
    open().map_err(|source| WanError::Listen {
        from: pair.0.clone(),
        to: pair.1.clone(),
        address,
        source,
    })
}
