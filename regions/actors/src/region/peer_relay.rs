//! A node without the lease passes the connections of other regions to the holder, byte for byte.
//!
//! TLS and the hello stay between the peer and the holder, which also closes the connections of strangers.

use core::convert::Infallible;
use core::future::pending;
use std::io;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::io::{AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::Nodes;
use crate::host::transport::configure;

/// The most connections of peers that one node relays. Further ones wait to be accepted.
const RELAYED_PEERS_MAX: usize = 256;

impl Nodes {
    /// Relays the connections of `listener`. Dropping the future closes the listener and all of them.
    pub async fn relay_peers(&self, listener: TcpListener) -> Infallible {
        let mut relays = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(ended) = relays.next() => if let Err(error) = ended {
                    tracing::debug!(%error, "a relayed peer connection failed");
                },
                accepted = listener.accept(), if relays.len() < RELAYED_PEERS_MAX => match accepted {
                    Ok((peer, _)) => relays.push(self.relay_peer(peer)),
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection");
                        sleep(self.settings.replication.hello_timeout / 10).await;
                    }
                },
            }
        }
    }

    async fn relay_peer(&self, peer: TcpStream) -> io::Result<()> {
        // A holder on another machine may announce a loopback address that is this node's too.
        let holder = self.holder().filter(|it| it.replication != self.own().replication);
        let holder = holder.ok_or_else(|| io::Error::other("no reachable node holds the lease"))?;
        let relay = async {
            let (mut from_holder, mut to_holder) =
                self.connect(&holder.replication).await?.into_split();
            let (mut from_peer, mut to_peer) = configure(peer)?.into_split();
            let inbound = async {
                copy(&mut from_peer, &mut to_holder).await?;
                to_holder.shutdown().await?;
                pending().await
            };
            tokio::select! {
                biased;
                ended = copy(&mut from_holder, &mut to_peer) => ended.map(drop),
                failed = inbound => failed,
            }
        };
        tokio::select! {
            biased;
            ended = relay => ended,
            () = self.deposed(holder.id) => Ok(()),
        }
    }

    /// Connects to a listener of another node.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        configure(
            timeout(self.settings.replication.dial_timeout, TcpStream::connect(address)).await??,
        )
    }
}
