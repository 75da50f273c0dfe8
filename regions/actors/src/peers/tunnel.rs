//! An outsider dials a member's replication port as a peer does, and then speaks HTTP there.

use core::time::Duration;
use std::io;

use tokio::time::timeout_at;
use tombolo_causality::RegionId;
use tombolo_protocol::{Preamble, TunnelKind};
use tombolo_replication::space::SpaceId;
use tombolo_settings::{PeerAddress, TlsMode};
use tombolo_tls::{Accepted, Tls, TlsStream};

use super::endpoint::{DialError, Encryption, PeerEndpoint};

/// The place where one member of a space takes tunnels.
#[derive(Debug)]
pub struct TunnelEndpoint {
    space: SpaceId,
    member: RegionId,
    endpoint: PeerEndpoint,
}

impl TunnelEndpoint {
    /// Describes `member`, whose replication port is at `address`.
    pub fn new(space: SpaceId, member: RegionId, address: &PeerAddress, tls: Tls) -> Self {
        Self { space, member, endpoint: PeerEndpoint::new(address.host(), address.port(), tls) }
    }

    /// Opens a tunnel, and lets `greet` make its first exchange. Silence for `wait` gives `TimedOut`.
    ///
    /// If TLS is optional and fails, plain text may take as long again.
    pub async fn dial<T>(
        &self,
        kind: TunnelKind,
        wait: Duration,
        greet: impl AsyncFn(Accepted<Box<TlsStream>>) -> io::Result<T>,
    ) -> io::Result<T> {
        let preamble = Preamble { space: self.space, tunnel: Some(kind), is_relayed: false };
        let dial = async |encryption| {
            let mut attempt = self.endpoint.attempt(wait).await.map_err(io_error)?;
            let (_, stream) = attempt.open(Some(preamble)).await.map_err(io_error)?;
            let greeted = timeout_at(attempt.deadline, async {
                let socket = match encryption {
                    Encryption::None => Accepted::Plain(stream),
                    Encryption::Tls => {
                        let secured = self.endpoint.tls.connect(stream, self.member).await;
                        Accepted::Tls(secured.map_err(|error| io_error(error.into()))?.stream)
                    }
                };
                greet(socket).await
            });
            greeted.await?.inspect(|_| attempt.confirm())
        };
        match self.endpoint.tls_mode() {
            TlsMode::Off => dial(Encryption::None).await,
            TlsMode::Required => dial(Encryption::Tls).await,
            TlsMode::Optional => match dial(Encryption::Tls).await {
                Err(error) if error.kind() != io::ErrorKind::TimedOut => {
                    dial(Encryption::None).await
                }
                dialled => dialled,
            },
        }
    }
}

fn io_error(error: DialError) -> io::Error {
    let kind = if error.is_timeout() { io::ErrorKind::TimedOut } else { io::ErrorKind::Other };
    io::Error::new(kind, error)
}
