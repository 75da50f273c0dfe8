//! Runs PostgreSQL with TLS, an indexed table of orders, a table of idempotency keys, and two logical subscribers.

use std::array::from_fn;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use futures_util::future::try_join_all;
use tombolo_harness::loopback;
use tombolo_harness::postgres::Server;
use tombolo_settings::TlsSettings;

use super::times::{CpuTimes, TimedStore};
use crate::cluster::{EmulatedWan, tree_cpu, wait_tree_idle};
use crate::http::ClientCredentials;
use crate::load::order::STATUSES;
use crate::load::{KeyNumber, StoreProtocol, WriteNumber};
use crate::pair::REGIONS;
use crate::peers::POSTGRES_TABLE;

const INDEX: &str = "CREATE INDEX by_status ON bench ((value->>'status'))";
const REQUESTS_TABLE: &str = "CREATE TABLE requests \
                              (id text PRIMARY KEY, key text NOT NULL, at timestamptz DEFAULT now())";
const DIGEST: &str = "SELECT md5(string_agg(key || value::text, '' ORDER BY key)) FROM bench";

#[derive(Debug)]
pub(super) struct OrderDatabases {
    /// The primary, and then its subscribers.
    servers: [Server; 3],
    credentials: ClientCredentials,
    /// The relay to the subscribers, if they are apart.
    _distance: Option<EmulatedWan>,
}

impl OrderDatabases {
    /// Starts the servers below `folder`. The primary uses a region's certificate.
    ///
    /// If they are `apart`, they have the distances of Tombolo's regions.
    pub(super) fn start(folder: &Path, tls: &TlsSettings, apart: bool) -> anyhow::Result<Self> {
        let (Some(ca), Some(certificate), Some(key)) =
            (&tls.ca_file, &tls.cert_file, &tls.key_file)
        else {
            bail!("the region has no certificate");
        };
        let mut servers = [empty(folder)?, empty(folder)?, empty(folder)?];
        let places = from_fn::<_, 3, _>(|nth| (REGIONS[nth], loopback(servers[nth].port())));
        let distance = apart.then(|| EmulatedWan::around(&places)).transpose()?;
        let [primary, subscribers @ ..] = &mut servers;
        primary.write("server.crt", &fs::read(certificate)?)?;
        primary.write("server.key", &fs::read(key)?)?;
        primary.crash()?;
        primary.configure("ssl = on\nwal_level = logical")?;
        primary.start()?;
        primary.query("CREATE PUBLICATION orders FOR TABLE bench, requests")?;
        for (nth, subscriber) in subscribers.iter().enumerate() {
            let address = match &distance {
                Some(distance) => distance.address(REGIONS[nth + 1], REGIONS[0])?,
                None => loopback(primary.port()),
            };
            let url = format!("postgres://postgres@{address}/postgres");
            subscriber.query(&format!(
                "CREATE SUBSCRIPTION orders_{nth} CONNECTION '{url}?sslmode=require' \
                 PUBLICATION orders WITH (copy_data = false)"
            ))?;
        }
        Ok(Self { servers, credentials: ClientCredentials::trusting(ca), _distance: distance })
    }

    /// Fails unless all servers hold the same orders, and each index finds all `items` by their status.
    pub(super) fn check_copies(&self, items: u32) -> anyhow::Result<()> {
        ensure!(self.agreed(DIGEST)?.is_some(), "PostgreSQL's subscribers have other orders");
        let found = self.agreed(&format!(
            "SET enable_seqscan = off; SELECT count(*) FROM bench WHERE value->>'status' IN ('{}')",
            STATUSES.join("','")
        ))?;
        ensure!(
            found == Some(items.to_string()),
            "PostgreSQL's index lacks some of {items} orders"
        );
        Ok(())
    }

    /// Returns the result of `sql`, if all servers give the same.
    fn agreed(&self, sql: &str) -> anyhow::Result<Option<String>> {
        let [primary, first, second] = &self.servers;
        let result = primary.query(sql)?;
        Ok((first.query(sql)? == result && second.query(sql)? == result).then_some(result))
    }
}

/// Starts a server with default settings and the empty tables.
fn empty(folder: &Path) -> anyhow::Result<Server> {
    let server = Server::new_in(folder).context("cannot start PostgreSQL; is it installed?")?;
    // The harness keeps more of the log than the default, for physical standbys.
    server.configure("wal_keep_size = 0")?;
    for statement in ["CREATE ROLE bench SUPERUSER LOGIN", POSTGRES_TABLE, INDEX, REQUESTS_TABLE] {
        server.query(statement)?;
    }
    Ok(server)
}

fn pid(server: &Server) -> anyhow::Result<u32> {
    server.pid().context("PostgreSQL has ended")
}

impl TimedStore for OrderDatabases {
    fn server(&self) -> SocketAddr {
        loopback(self.servers[0].port())
    }

    fn protocol(&self) -> StoreProtocol {
        StoreProtocol::PostgresOrders(self.credentials.clone())
    }

    async fn wait_idle(&self) -> anyhow::Result<()> {
        let wait = async |server| wait_tree_idle("PostgreSQL", pid(server)?).await;
        try_join_all(self.servers.iter().map(wait)).await.map(drop)
    }

    async fn has_caught_up(&self) -> anyhow::Result<bool> {
        Ok(self.agreed("SELECT count(*) FROM requests")?.is_some())
    }

    fn cpu(&self) -> anyhow::Result<CpuTimes> {
        let mut cpu = CpuTimes::default();
        for (seconds, server) in cpu.servers.iter_mut().zip(&self.servers) {
            *seconds = tree_cpu(pid(server)?)?.as_secs_f64();
        }
        Ok(cpu)
    }

    async fn read_back(&self, written: &[(KeyNumber, WriteNumber)]) -> anyhow::Result<()> {
        let plain = StoreProtocol::PostgresOrders(ClientCredentials::default());
        for server in &self.servers {
            plain.read_back(loopback(server.port()), written).await.context("PostgreSQL")?;
        }
        Ok(())
    }
}
