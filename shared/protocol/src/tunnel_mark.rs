//! A tunnel carries HTTP/1.1 for many clients, so each request has a header that says whose it is.

use core::net::{IpAddr, SocketAddr};

use tombolo_causality::RegionId;
use tombolo_replication::space::SpaceId;

use crate::envelope::{append, decode_exact, strip_version};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "tunnel mark";

/// An outsider's statement about one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TunnelMark {
    /// The id of the cluster, without a space's.
    pub cluster: String,
    /// The space.
    pub space: SpaceId,
    /// The outsider.
    pub from: RegionId,
    /// The member that it means to call.
    pub to: RegionId,
    /// The client. Without one, the outsider only asks whether the member serves.
    pub client: Option<TunnelClient>,
}

/// The facts about a client's connection to an outsider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TunnelClient {
    /// The client's address.
    pub address: Option<SocketAddr>,
    /// True if it uses TLS.
    pub is_tls: bool,
    /// The address to which the outsider's listener is bound.
    pub bound: IpAddr,
    /// The host names of the outsider's admin listener, with commas between them.
    pub hosts: String,
}

impl TunnelMark {
    /// Encodes the mark.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let Self { cluster, space, from, to, client } = self;
        let client = client
            .as_ref()
            .map(|client| (client.address, client.is_tls, client.bound, &client.hosts));
        append(WHAT, vec![VERSION], &(cluster, space.0, from, to, client))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (cluster, space, from, to, client): (_, _, _, _, Option<_>) =
            decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        let client = client.map(|(address, is_tls, bound, hosts)| TunnelClient {
            address,
            is_tls,
            bound,
            hosts,
        });
        Ok(Self { cluster, space: SpaceId(space), from, to, client })
    }
}
