//! A placement puts a region on a host, and decides its ports and listening addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use tombolo_causality::RegionId;
use tombolo_settings::{HostName, Listen, Listener, MemberSettings, Settings};

/// The distance between the ports of regions that share a host.
const PORT_STRIDE: u16 = 10;

/// A region and its host: `REGION=HOST` or `REGION=HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Placement {
    pub(super) name: RegionId,
    /// A name in lower case, or an IP address without brackets.
    pub(super) host: String,
    /// The replication port, if it is not the default.
    port: Option<u16>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PlacementError {
    #[error("expected REGION=HOST, such as us-east=db1.example.com")]
    Malformed,
    #[error("{0}")]
    Name(String),
    #[error(
        "expected a host name or an IP address that others can dial, without a scheme or a path"
    )]
    Host,
    #[error("expected a replication port from 3 to 65535")]
    Port,
    #[error("{0} and {1} would use the same port on one host; give each its own, as HOST:PORT")]
    SharedPort(RegionId, RegionId),
    #[error("{remote} could not reach {local}, whose host is a loopback address")]
    Loopback { local: RegionId, remote: RegionId },
}

impl FromStr for Placement {
    type Err = PlacementError;

    fn from_str(text: &str) -> Result<Self, PlacementError> {
        let (name, address) = text.split_once('=').ok_or(PlacementError::Malformed)?;
        let name = RegionId::new(name).map_err(|error| PlacementError::Name(error.to_string()))?;
        let has_port = parse_ip(address).is_none() && !address.contains('/');
        let (host, port) = match address.rsplit_once(':').filter(|_| has_port) {
            Some((host, port)) => (
                host,
                Some(port.parse().ok().filter(|port| *port > 2).ok_or(PlacementError::Port)?),
            ),
            None => (address, None),
        };
        let host = match parse_ip(host) {
            Some(ip) => (!ip.is_unspecified()).then(|| ip.to_string()),
            None => Some(host.to_ascii_lowercase()).filter(|it| it.parse::<HostName>().is_ok()),
        };
        Ok(Self { name, host: host.ok_or(PlacementError::Host)?, port })
    }
}

impl From<&MemberSettings> for Placement {
    fn from(member: &MemberSettings) -> Self {
        let host = member.replication.host();
        let host = parse_ip(host).map_or_else(|| host.to_ascii_lowercase(), |ip| ip.to_string());
        Self { name: member.name, host, port: Some(member.replication.port()) }
    }
}

fn parse_ip(host: &str) -> Option<IpAddr> {
    host.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(host).parse().ok()
}

impl Placement {
    /// Gives regions that share a host their own ports, and checks that all can dial each other.
    pub(super) fn arrange(given: impl Iterator<Item = Self>) -> Result<Vec<Self>, PlacementError> {
        let mut placed: Vec<Self> = Vec::new();
        for next in given {
            placed.push(next.beside(&placed)?);
        }
        Ok(placed)
    }

    /// Gives this region ports that `others` leave free, and checks that it and they can dial each other.
    pub(super) fn beside(mut self, others: &[Self]) -> Result<Self, PlacementError> {
        let port = |region: &Self| region.port(Listener::Replication);
        let highest = others.iter().filter(|other| other.shares_host_with(&self)).map(port).max();
        self.port = self.port.or(highest.map(|port| port.saturating_add(PORT_STRIDE)));
        for other in others {
            if other.shares_host_with(&self) && port(other).abs_diff(port(&self)) < 3 {
                return Err(PlacementError::SharedPort(other.name, self.name));
            }
            match (self.listen_ip().is_loopback(), other.listen_ip().is_loopback()) {
                (true, false) => {
                    return Err(PlacementError::Loopback { local: self.name, remote: other.name });
                }
                (false, true) => {
                    return Err(PlacementError::Loopback { local: other.name, remote: self.name });
                }
                _ => {}
            }
        }
        Ok(self)
    }

    /// Checks that the ports of `others` do not begin among those for Redis clients, which are a region's last.
    pub(super) fn check_redis_ports(
        &self,
        settings: &Settings,
        others: &[Self],
    ) -> Result<(), PlacementError> {
        let optional = [Listener::Sentinel, Listener::Redis];
        let last = optional.into_iter().find(|listener| settings.address(*listener).is_some());
        let Some(last) = last else { return Ok(()) };
        let ports = self.port(Listener::Redis)..=self.port(last);
        let mut neighbours = others.iter().filter(|other| other.shares_host_with(self));
        match neighbours.find(|other| ports.contains(&other.port(Listener::Api))) {
            Some(other) => Err(PlacementError::SharedPort(self.name, other.name)),
            None => Ok(()),
        }
    }

    pub(super) fn shares_host_with(&self, other: &Self) -> bool {
        self.host == other.host
            || self.listen_ip().is_loopback() && self.listen_ip() == other.listen_ip()
    }

    pub(super) fn has_host_name(&self) -> bool {
        parse_ip(&self.host).is_none()
    }

    /// Returns the `host:port` that others dial.
    pub(super) fn address(&self, listener: Listener) -> String {
        match parse_ip(&self.host) {
            Some(ip) => SocketAddr::new(ip, self.port(listener)).to_string(),
            None => format!("{}:{}", self.host, self.port(listener)),
        }
    }

    pub(super) fn listen_address(&self, listener: Listener) -> SocketAddr {
        SocketAddr::new(self.listen_ip(), self.port(listener))
    }

    /// Returns a wildcard, unless the host is loopback. Behind NAT, a machine does not own its public address.
    fn listen_ip(&self) -> IpAddr {
        match parse_ip(&self.host) {
            Some(ip) if ip.is_loopback() => ip,
            Some(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
            None if self.host == "localhost" => Ipv4Addr::LOCALHOST.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        }
    }

    fn port(&self, listener: Listener) -> u16 {
        let replication = self.port.unwrap_or(Listen::default().replication.port());
        match listener {
            Listener::Api => replication.saturating_sub(2),
            Listener::Admin => replication.saturating_sub(1),
            Listener::Replication => replication,
            Listener::Redis => replication.saturating_add(1),
            // The demo and the manual give the port between them to a space.
            Listener::Sentinel => replication.saturating_add(3),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns each region's API as it is dialled and as it listens.
    fn apis(text: &str) -> Result<Vec<String>, PlacementError> {
        let given = text.split(' ').map(str::parse).collect::<Result<Vec<Placement>, _>>()?;
        let api = |it: &Placement| {
            format!("{} {}", it.address(Listener::Api), it.listen_address(Listener::Api))
        };
        Ok(Placement::arrange(given.into_iter())?.iter().map(api).collect())
    }

    #[test]
    fn a_host_is_a_name_or_an_address_with_an_optional_port() {
        assert_eq!(
            apis("a=DB.example b=192.0.2.1:9003 c=2001:db8::1 d=[2001:db8::2]:3").unwrap(),
            [
                "db.example:7401 0.0.0.0:7401",
                "192.0.2.1:9001 0.0.0.0:9001",
                "[2001:db8::1]:7401 [::]:7401",
                "[2001:db8::2]:1 [::]:1",
            ]
        );
    }

    #[test]
    fn regions_on_loopback_stay_there_and_get_their_own_ports() {
        assert_eq!(
            apis("a=localhost b=127.0.0.1 c=127.0.0.2").unwrap(),
            [
                "localhost:7401 127.0.0.1:7401",
                "127.0.0.1:7411 127.0.0.1:7411",
                "127.0.0.2:7401 127.0.0.2:7401"
            ]
        );
    }

    #[test]
    fn a_placement_that_cannot_work_is_refused() {
        let [a, b] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        for (text, error) in [
            ("a", PlacementError::Malformed),
            ("a=", PlacementError::Host),
            ("a=0.0.0.0", PlacementError::Host),
            ("a=https://db.example:1", PlacementError::Host),
            ("a=db\"", PlacementError::Host),
            ("a=db:2", PlacementError::Port),
            ("a=db:65536", PlacementError::Port),
            ("a=db b=db:7405", PlacementError::SharedPort(a, b)),
            ("a=db:65535 b=db", PlacementError::SharedPort(a, b)),
            ("a=db b=localhost", PlacementError::Loopback { local: b, remote: a }),
        ] {
            assert_eq!(apis(text), Err(error), "{text}");
        }
    }
}
