//! A node without the lease passes the connections of other regions to the holder, byte for byte.
//!
//! TLS and the hello stay between the peer and the holder, which also closes the connections of strangers.
//! The connections of Redis clients are relayed in the same way.

use core::convert::Infallible;
use core::future::pending;
use std::io;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::io::{AsyncWriteExt as _, copy};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tombolo_protocol::Preamble;
use tombolo_storage::NodeEntry;

use super::Nodes;
use crate::host::port::{Arrival, Taker};
use crate::host::transport::configure;

/// The most connections of peers that one node relays for a space. Further ones are closed.
const RELAYED_PEERS_MAX: usize = 256;

impl Nodes {
    /// Relays the connections and tunnels of this node's space. Dropping the future closes all of them.
    pub async fn relay_peers(&self) -> Infallible {
        let mut arrivals = loop {
            match self.process.port.listen(&self.settings, Taker::Relay) {
                Ok(arrivals) => break arrivals,
                Err(error) => tracing::warn!(%error, "cannot relay peers; retrying"),
            }
            sleep(self.settings.replication.hello_timeout).await;
        };
        let peers = Semaphore::new(RELAYED_PEERS_MAX);
        let mut relays = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(ended) = relays.next() => if let Err(error) = ended {
                    tracing::debug!(%error, "a relayed peer connection failed");
                },
                arrival = arrivals.next() => relays.push(self.relay_peer(arrival, &peers)),
            }
        }
    }

    async fn relay_peer(&self, arrival: Arrival, peers: &Semaphore) -> io::Result<()> {
        let Arrival { stream, preamble, pending, .. } = arrival;
        drop(pending);
        let is_tunnel = preamble.is_some_and(|preamble| preamble.tunnel.is_some());
        let permits = if is_tunnel { self.process.port.relayed_tunnels() } else { peers };
        let _permit =
            permits.try_acquire().map_err(|_| io::Error::other("too many connections"))?;
        let (id, mut holder) = self.connect_to_holder(|node| Some(&node.replication)).await?;
        if let Some(preamble) = preamble {
            holder.write_all(&Preamble { is_relayed: true, ..preamble }.encode()).await?;
        }
        self.relay(TcpStream::from_std(stream)?, (id, holder)).await
    }

    /// Connects to one listener of the holder. Returns the holder's id and the connection.
    pub async fn connect_to_holder(
        &self,
        listener: fn(&NodeEntry) -> Option<&str>,
    ) -> io::Result<(u64, TcpStream)> {
        let absent = || io::Error::other("no reachable node holds the lease");
        // A holder on another machine may announce a loopback address that is this node's too.
        let holder =
            self.holder().filter(|it| listener(it) != listener(&self.own())).ok_or_else(absent)?;
        let address = listener(&holder)
            .ok_or_else(|| io::Error::other("the holder of the lease lacks this listener"))?;
        tokio::select! {
            biased;
            stream = self.connect(address) => Ok((holder.id, stream?)),
            () = self.deposed(holder.id) => Err(absent()),
        }
    }

    /// Copies in both directions, until the holder closes its connection or is deposed.
    pub async fn relay(&self, peer: TcpStream, (id, holder): (u64, TcpStream)) -> io::Result<()> {
        let relay = async {
            let (mut from_holder, mut to_holder) = holder.into_split();
            let (mut from_peer, mut to_peer) = peer.into_split();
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
            () = self.deposed(id) => Ok(()),
        }
    }

    /// Connects to a listener of another node.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        configure(
            timeout(self.settings.replication.dial_timeout, TcpStream::connect(address)).await??,
        )
    }
}
