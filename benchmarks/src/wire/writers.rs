//! Writes a workload to one region in a closed loop.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::workload::{GeneratedRequest, RequestGenerator, WireWorkload};
use crate::http::{self, KeepAliveConnection};

/// The clients of one region.
#[derive(Debug)]
pub(super) struct Writers {
    server: SocketAddr,
    generator: Rc<RequestGenerator>,
    /// The number of writes so far, which keeps them distinct.
    writes: Rc<Cell<u64>>,
}

/// The totals of the acknowledged writes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct WriteTotals {
    pub(super) changes: u64,
    /// The size of all request bodies.
    pub(super) payload_bytes: u64,
}

impl Writers {
    pub(super) fn new(server: SocketAddr) -> Self {
        Self { server, generator: Rc::new(RequestGenerator::new()), writes: Rc::default() }
    }

    /// Runs `clients` writers for `time`.
    pub(super) async fn write(
        &self,
        workload: WireWorkload,
        clients: u32,
        time: Duration,
    ) -> anyhow::Result<WriteTotals> {
        let mut writing = JoinSet::new();
        let end = Instant::now() + time;
        for _ in 0..clients {
            let (generator, writes) = (Rc::clone(&self.generator), Rc::clone(&self.writes));
            writing.spawn_local(client(self.server, generator, writes, workload, end));
        }
        let mut all = WriteTotals::default();
        while let Some(written) = writing.join_next().await {
            let WriteTotals { changes, payload_bytes } = written??;
            all.changes += changes;
            all.payload_bytes += payload_bytes;
        }
        Ok(all)
    }
}

async fn client(
    server: SocketAddr,
    generator: Rc<RequestGenerator>,
    writes: Rc<Cell<u64>>,
    workload: WireWorkload,
    end: Instant,
) -> anyhow::Result<WriteTotals> {
    let mut connection = KeepAliveConnection::open(server).await?;
    let mut written = WriteTotals::default();
    while Instant::now() < end {
        let GeneratedRequest { method, path, body } =
            generator.write(workload, writes.replace(writes.get() + 1));
        let request = http::request(server, method, &path, Some(&body));
        connection.exchange(request.as_bytes()).await?.check()?;
        written.changes += 1;
        written.payload_bytes += u64::try_from(body.len())?;
    }
    Ok(written)
}
