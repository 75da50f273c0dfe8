//! Loads the records into a store, and runs workloads on them. Equal options give equal records.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use tokio::time::{Instant, timeout_at};

use super::choice::{KeyChooser, Popularity};
use super::client::{self, YcsbClient};
use super::mix::YcsbWorkload;
use super::records::{self, ReadableRecords};
use super::table::WorkloadTrial;
use crate::load::{StoreClient, StoreProtocol};
use crate::report::per_second;

/// The overrun after which a server counts as stuck.
const GRACE: Duration = Duration::from_mins(1);

pub(crate) struct YcsbDriver {
    servers: Vec<(SocketAddr, Rc<RefCell<ReadableRecords>>)>,
    protocol: StoreProtocol,
    items: u64,
    connections: u64,
    /// Overrides the workloads' key distribution.
    pub(super) popularity: Option<Popularity>,
    /// The number of clients so far, which gives each its own seed.
    clients: u64,
}

impl YcsbDriver {
    /// Drives regions, or Postgres, which takes only workload E.
    pub(crate) fn new(
        servers: &[SocketAddr],
        protocol: StoreProtocol,
        items: u64,
        connections: u64,
    ) -> Self {
        let records = |nth| Rc::new(ReadableRecords::new(items, nth, servers.len() as u64).into());
        let servers = servers.iter().copied().zip((0..).map(records)).collect();
        Self { servers, protocol, items, connections, popularity: None, clients: 0 }
    }

    /// Writes every record once, each through one of the servers. Returns their rate.
    pub(crate) async fn load(&mut self) -> anyhow::Result<f64> {
        let items = self.items;
        let step = usize::try_from(self.connections)?;
        let started = Instant::now();
        let clients = self.connect(Popularity::Uniform).await?.into_iter().zip(0..);
        let loading = clients.map(|(mut client, first)| async move {
            for number in (first..items).step_by(step) {
                client.write(&records::key(number)).await?;
            }
            anyhow::Ok(())
        });
        try_join_all(loading).await.context("loading")?;
        Ok(per_second(items, started.elapsed()))
    }

    pub(crate) async fn work(
        &mut self,
        workload: YcsbWorkload,
        warm_up_seconds: u64,
        seconds: u64,
    ) -> anyhow::Result<WorkloadTrial> {
        let clients = self.connect(self.popularity.unwrap_or(workload.popularity())).await?;
        let times_ns = RefCell::new(client::times()?);
        let measured = Duration::from_secs(seconds);
        let from = Instant::now() + Duration::from_secs(warm_up_seconds);
        let end = from + measured;
        let working = clients.into_iter().map(|client| client.run(workload, from, end, &times_ns));
        timeout_at(end + GRACE, try_join_all(working)).await.context("a server is stuck")??;
        Ok(WorkloadTrial { times_ns: times_ns.into_inner(), measured, convergence: Duration::ZERO })
    }

    /// Connects new clients to the servers, round-robin.
    async fn connect(&mut self, popularity: Popularity) -> anyhow::Result<Vec<YcsbClient>> {
        let mut clients = Vec::new();
        for ((server, records), _) in self.servers.iter().cycle().zip(0..self.connections) {
            self.clients += 1;
            clients.push(YcsbClient {
                server: *server,
                protocol: self.protocol.clone(),
                connection: StoreClient::open(*server, &self.protocol).await?,
                chooser: KeyChooser::new(popularity, self.items, self.clients)?,
                records: Rc::clone(records),
            });
        }
        Ok(clients)
    }
}
