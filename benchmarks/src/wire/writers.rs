//! Writes a workload to one region in a closed loop.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::workload::{Author, Workload, Write};
use crate::http::{self, Connection};

/// The clients of one region.
#[derive(Debug)]
pub(super) struct Writers {
    server: SocketAddr,
    author: Rc<Author>,
    /// The number of writes so far, which keeps them distinct.
    writes: Rc<Cell<u64>>,
}

/// The totals of the acknowledged writes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Written {
    pub(super) changes: u64,
    /// The size of all request bodies.
    pub(super) payload_bytes: u64,
}

impl Writers {
    pub(super) fn new(server: SocketAddr) -> Self {
        Self { server, author: Rc::new(Author::new()), writes: Rc::default() }
    }

    /// Runs `clients` writers for `time`.
    pub(super) async fn write(
        &self,
        workload: Workload,
        clients: u32,
        time: Duration,
    ) -> anyhow::Result<Written> {
        let mut writing = JoinSet::new();
        let end = Instant::now() + time;
        for _ in 0..clients {
            let (author, writes) = (Rc::clone(&self.author), Rc::clone(&self.writes));
            writing.spawn_local(client(self.server, author, writes, workload, end));
        }
        let mut all = Written::default();
        while let Some(written) = writing.join_next().await {
            let Written { changes, payload_bytes } = written??;
            all.changes += changes;
            all.payload_bytes += payload_bytes;
        }
        Ok(all)
    }
}

async fn client(
    server: SocketAddr,
    author: Rc<Author>,
    writes: Rc<Cell<u64>>,
    workload: Workload,
    end: Instant,
) -> anyhow::Result<Written> {
    let mut connection = Connection::open(server).await?;
    let mut written = Written::default();
    while Instant::now() < end {
        let Write { method, path, body } = author.write(workload, writes.replace(writes.get() + 1));
        let request = http::request(server, method, &path, Some(&body));
        connection.exchange(request.as_bytes()).await?.check()?;
        written.changes += 1;
        written.payload_bytes += u64::try_from(body.len())?;
    }
    Ok(written)
}
