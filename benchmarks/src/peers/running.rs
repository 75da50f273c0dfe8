//! Describes a running store: its address, protocol, processes and replica.

use std::net::SocketAddr;

use anyhow::Context as _;
use tombolo_wan::{LinkShape, Wan, WanPlan};

use crate::cluster::ServerProcess;
use crate::load::{KeyNumber, StoreClient, StoreProtocol};

/// One server, or several that make up one store.
#[derive(Debug)]
pub(super) struct RunningStore {
    /// The address that takes writes.
    pub(super) server: SocketAddr,
    pub(super) protocol: StoreProtocol,
    pub(super) processes: Vec<ServerProcess>,
    pub(super) replica: Option<StoreReplica>,
}

/// A replica that is read to measure replication.
#[derive(Debug)]
pub(super) struct StoreReplica {
    pub(super) server: SocketAddr,
    /// The number of replicas, including this one.
    pub(super) replicas: u64,
    /// The relay that carries all replication traffic.
    pub(super) wan: Wan,
}

impl RunningStore {
    pub(super) fn new(server: SocketAddr, protocol: StoreProtocol, process: ServerProcess) -> Self {
        Self { server, protocol, processes: vec![process], replica: None }
    }

    /// Adds a replica that replicates through `relay`. It ends before the server that it follows.
    pub(super) fn with_replica(mut self, replica: Self, relay: CountingRelay) -> Self {
        self.processes.splice(..0, replica.processes);
        Self { replica: Some(relay.into_replica(replica.server, 1)), ..self }
    }

    /// Runs `work`, and leaves the store quiet. A region is stopped, so it pays for its background work in
    /// its next turn. Another store finishes that work for free.
    pub(super) async fn turn<T>(
        &self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        if let (StoreProtocol::Tombolo, [region]) = (&self.protocol, &*self.processes) {
            return region.turn(work).await;
        }
        let done = work.await?;
        self.wait_idle().await?;
        Ok(done)
    }

    pub(super) async fn wait_idle(&self) -> anyhow::Result<()> {
        for process in &self.processes {
            process.wait_idle().await?;
        }
        Ok(())
    }
}

impl StoreReplica {
    /// Returns the bytes sent over all links, in both directions.
    pub(super) fn carried_bytes(&self) -> anyhow::Result<u64> {
        let links = self.wan.links().map(|(from, to)| self.wan.counters(from, to));
        let carried = links.map(|counters| Ok(counters?.carried_bytes));
        carried.sum()
    }
}

/// A relay that counts the bytes to and from each server and adds no delay.
#[derive(Debug)]
pub(super) struct CountingRelay {
    wan: Wan,
}

impl CountingRelay {
    const OTHERS: &str = "others";

    /// Starts a relay in front of the named servers.
    pub(super) fn start(servers: &[(&str, SocketAddr)]) -> anyhow::Result<Self> {
        let mut plan = WanPlan::new(0);
        for (name, address) in servers {
            // Nobody dials `OTHERS`, but every place needs an address.
            plan = plan.place(name, *address).place(Self::OTHERS, *address);
            plan = plan.link(Self::OTHERS, name, LinkShape::default());
        }
        Ok(Self { wan: Wan::start(&plan)? })
    }

    /// Returns the relayed address of `server`.
    pub(super) fn address(&self, server: &str) -> anyhow::Result<SocketAddr> {
        Ok(self.wan.address(Self::OTHERS, server)?)
    }

    /// Attaches the relay's counters to the replica at `server`.
    pub(super) fn into_replica(self, server: SocketAddr, replicas: u64) -> StoreReplica {
        StoreReplica { server, replicas, wan: self.wan }
    }
}

/// Fails unless `server` answers a read.
pub(super) async fn check_ready(
    server: SocketAddr,
    protocol: &StoreProtocol,
) -> anyhow::Result<()> {
    let mut client = StoreClient::open(server, protocol).await?;
    client.value(KeyNumber(0)).await.context("the first request failed").map(drop)
}
