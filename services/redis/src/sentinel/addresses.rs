//! A listener on `0.0.0.0` does not know the address at which clients reach it, but Sentinel must name one.
//!
//! A region can take it from a client's connection. For the other regions it must announce one without that help.

use core::net::{IpAddr, SocketAddr};

use tombolo_settings::{PeerAddress, TlsMode};

use crate::ServerState;
use crate::clients::ClientSocket;

impl ServerState {
    /// Returns the address at which the client of `socket` can reach this region's Redis listener.
    pub(super) fn address_for(&self, socket: &ClientSocket) -> PeerAddress {
        let settings = self.region.settings();
        if let Some(address) = &settings.redis.advertise {
            return address.clone();
        }
        let local = match settings.listen.redis.filter(|_| socket.is_to_sentinel()) {
            Some(bound) if bound.ip().is_unspecified() => (socket.local.ip(), bound.port()).into(),
            Some(bound) => bound,
            None => socket.local,
        };
        let port = local.port();
        // The certificate must name the host. Some clients check that, but send no server name.
        let certified = match &socket.server_name {
            Some(name) => format!("{name}:{port}").parse().ok(),
            None if socket.is_tls && !local.ip().is_loopback() => {
                self.member_host(port).filter(|address| !is_loopback(address))
            }
            None => None,
        };
        certified.unwrap_or_else(|| local.into())
    }

    /// Returns the address of the Redis listener that all regions name.
    pub(super) fn announced_address(&self) -> Option<PeerAddress> {
        let settings = self.region.settings();
        settings.redis.advertise.clone().or_else(|| self.guess_address(settings.listen.redis?))
    }

    /// Returns the address of the Sentinel listener that the other regions name.
    pub(super) fn announced_sentinel_address(&self) -> Option<PeerAddress> {
        let settings = self.region.settings();
        let bound = settings.listen.sentinel?;
        match &settings.redis.advertise {
            Some(address) => Some(address.with_port(bound.port())),
            None => self.guess_address(bound),
        }
    }

    /// Returns the likely address of a listener for the clients of other regions.
    fn guess_address(&self, bound: SocketAddr) -> Option<PeerAddress> {
        let member = self.member_host(bound.port())?;
        if bound.port() == 0 || bound.ip().is_loopback() && !is_loopback(&member) {
            return None;
        }
        let has_tls = self.region.settings().tls.api != TlsMode::Off;
        Some(if bound.ip().is_unspecified() || has_tls { member } else { bound.into() })
    }

    /// Returns `port` on the host that the other regions dial.
    fn member_host(&self, port: u16) -> Option<PeerAddress> {
        let members = self.region.members();
        let (host, _) = members.member(self.region.name())?.address.as_str().rsplit_once(':')?;
        format!("{host}:{port}").parse().ok()
    }
}

fn is_loopback(address: &PeerAddress) -> bool {
    address.host() == "localhost" || address.host().parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}
