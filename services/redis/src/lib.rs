//! This crate serves Redis clients.
//!
//! ```text
//! socket ─▶ connection ─▶ batch ─▶ execute ─┬─ reads ──▶ a view
//!               │                           ├─ writes ─▶ the leader, or the home region
//!               └─ channels ◀─▶ regions     └─ long work ─▶ a blocking thread, then the leader
//! ```
//!
//! Each connection is a task on an HTTP worker. The commands that have arrived together form one batch, which shares a
//! sync. No reply rests on a write that is not durable.

mod attempt;
mod batch;
mod blocked;
mod budget;
mod caches;
mod channels;
mod combining;
mod connection;
mod error;
mod execute;
mod forwarding;
mod metrics;
mod procedure;
mod reads;
mod stream;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::LocalBoxFuture;
use tokio::sync::RwLock;
use tokio::task::{JoinHandle, spawn_local};
use tombolo_actors::host::permits::ReadPermits;
use tombolo_actors::metrics::{IntCounter, Page};
use tombolo_actors::{ForwardHandler, Region};
use tombolo_api::mount::{Admission, Resource, Socket, SocketService};

use self::batch::{DATABASES, table_of};
use self::blocked::Blocked;
use self::budget::Budget;
use self::caches::{Cursors, Scripts};
use self::channels::Channels;
use self::metrics::RedisMetrics;

/// The long scripts that run at once.
const BACKGROUND_SCRIPTS: usize = 1;

/// The Redis server of one region.
#[derive(Debug)]
pub struct Redis {
    server: Arc<Server>,
    tasks: [JoinHandle<()>; 3],
}

/// The state that all connections share.
#[derive(Debug)]
struct Server {
    region: Region,
    budget: Budget,
    metrics: RedisMetrics,
    channels: Channels,
    blocked: Blocked,
    scripts: Scripts,
    cursors: Cursors,
    /// Runaway scripts have permits of their own, so that they delay no scan.
    script_permits: ReadPermits,
    command_permits: ReadPermits,
    /// Long scripts share their table's lock until they have written. One that was overtaken takes it alone.
    script_locks: HashMap<&'static str, RwLock<()>>,
}

impl Redis {
    /// Starts the server's tasks in the current actix system. It answers forwarded commands until it is dropped.
    pub fn start(region: &Region) -> Arc<dyn SocketService> {
        let shares = region.settings().memory_shares();
        let metrics = RedisMetrics::default();
        let server = Arc::new(Server {
            region: region.clone(),
            budget: Budget::new(metrics.memory_bytes.clone(), shares.redis_bytes),
            metrics,
            channels: Channels::default(),
            blocked: Blocked::default(),
            scripts: Scripts::default(),
            cursors: Cursors::default(),
            script_permits: ReadPermits::new(BACKGROUND_SCRIPTS),
            command_permits: ReadPermits::for_pages(shares),
            script_locks: (0..DATABASES).map(|it| (table_of(it), RwLock::default())).collect(),
        });
        region.set_command_handler(&(Arc::clone(&server) as Arc<dyn ForwardHandler>));
        let tasks = [
            spawn_local(Arc::clone(&server).receive_publications()),
            spawn_local(Arc::clone(&server).release_messages()),
            spawn_local(Arc::clone(&server).wake_blocked()),
        ];
        Arc::new(Self { server, tasks })
    }
}

impl SocketService for Redis {
    fn serve(self: Arc<Self>, socket: Socket, admission: Admission) -> LocalBoxFuture<'static, ()> {
        Box::pin(connection::serve(Arc::clone(&self.server), socket, admission))
    }

    fn report_metrics(&self, page: &mut Page) {
        self.server.metrics.report(page);
    }

    fn command_counter(&self) -> Option<IntCounter> {
        Some(self.server.metrics.commands.clone())
    }

    fn resources(&self) -> Vec<Resource> {
        let Server { budget, blocked, channels, .. } = &*self.server;
        [budget.resource(), blocked.resource()].into_iter().chain(channels.resources()).collect()
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns a number that clients cannot predict.
fn random() -> u64 {
    std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), ())
}
