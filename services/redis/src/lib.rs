//! This crate serves Redis clients.
//!
//! ```text
//! socket ─▶ connection ─┬─ commands on data ─▶ tombolo-redis-executor ─▶ a view, the leader or the home
//!                       ├─ blocking pops ◀─ blocked
//!                       ├─ invalidations ◀─ tracking ◀─ events ◀─ the leader
//!                       └─ subscriptions ◀─ channels ◀─▶ other regions
//! ```
//!
//! Each connection is a task on an HTTP worker. The commands that have arrived together form one pipeline, which shares
//! a sync.

mod blocked;
mod channels;
mod clients;
mod connection;
mod contests;
mod edit;
mod error;
mod events;
mod frontend;
mod metrics;
mod peers;
mod sentinel;
mod statistics;
mod stream;
mod tracking;

use std::collections::HashMap;
use std::sync::Arc;
use std::thread::{self, ThreadId};

use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use tokio::task::{JoinHandle, spawn_local};
use tombolo_api::mount::{Admission, Fills, RedisEdit, Resource, Socket, SocketService};
use tombolo_bodies::region::RedisContestBody;
use tombolo_redis_executor::{Combiner, DATABASES, Executor, ScriptCache, table_of};
use tombolo_region::memory::Purpose;
use tombolo_region::metrics::{IntCounter, Page};
use tombolo_region::{ForwardHandler, RestrictedRegion};
use tombolo_replication::access::{Grants, Principal};
use tombolo_replication::request::Failure;

use self::blocked::{BLOCKED_KEYS_MAX, BlockedClients};
use self::channels::{Channels, MessageMemory};
use self::clients::ClientRegistry;
use self::contests::Contests;
use self::events::{Events, memory_share, notify_listeners};
use self::frontend::{BackgroundCounter, run_lua};
use self::metrics::RedisMetrics;
use self::peers::PeerListeners;
use self::sentinel::Sentinel;
use self::statistics::Statistics;
use self::tracking::{TRACKING_BYTES_MAX, TrackingTable};

/// The Redis server of one region.
#[derive(Debug)]
pub struct Redis {
    server: Arc<ServerState>,
    tasks: Vec<JoinHandle<()>>,
}

/// The state that all connections share.
#[derive(Debug)]
struct ServerState {
    region: RestrictedRegion,
    message_memory: Arc<MessageMemory>,
    metrics: RedisMetrics,
    channels: Arc<Channels>,
    clients: ClientRegistry,
    peers: PeerListeners,
    sentinel: Sentinel,
    statistics: Statistics,
    events: Arc<Events>,
    tracking: Mutex<TrackingTable>,
    blocked: BlockedClients,
    scripts: ScriptCache,
    contests: Arc<Contests>,
    executor: Arc<Executor>,
    /// Each worker combines its own connections, so that no reply wakes another thread.
    combiners: Mutex<HashMap<ThreadId, Combiner>>,
}

impl Redis {
    /// Starts the server's tasks in the current actix system. It answers forwarded commands until it is dropped.
    pub fn start(region: &RestrictedRegion) -> Arc<dyn SocketService> {
        let metrics = RedisMetrics::default();
        let channels = Arc::new(Channels::default());
        let observer = Box::new(BackgroundCounter(metrics.background_runs.clone()));
        let executor = Executor::new(region.clone(), run_lua, channels.clone(), observer);
        let events = Events::new(region, metrics.events_dropped.clone());
        executor.set_listener(events.clone());
        let server = Arc::new(ServerState {
            region: region.clone(),
            message_memory: MessageMemory::new(region.memory()),
            metrics,
            channels,
            clients: ClientRegistry::default(),
            peers: PeerListeners::new(region.memory()),
            sentinel: Sentinel::new(region),
            statistics: Statistics::default(),
            events,
            tracking: Mutex::new(TrackingTable::new(memory_share(region, TRACKING_BYTES_MAX))),
            blocked: BlockedClients::new(
                region.settings().pool_limit("blocked keys", BLOCKED_KEYS_MAX),
            ),
            scripts: ScriptCache::new(region.memory()),
            contests: Contests::new(region),
            executor,
            combiners: Mutex::default(),
        });
        region.set_command_handler(&(Arc::clone(&server) as Arc<dyn ForwardHandler>));
        let mut tasks = vec![
            spawn_local(Arc::clone(&server.contests).exchange()),
            spawn_local(Arc::clone(&server).receive_publications()),
            spawn_local(Arc::clone(&server).release_messages()),
            spawn_local(Arc::clone(&server).wake_blocked()),
            spawn_local(notify_listeners(Arc::clone(&server))),
        ];
        if region.settings().listen.redis.is_some() {
            tasks.push(spawn_local(Arc::clone(&server).receive_reports()));
            tasks.push(spawn_local(Arc::clone(&server).send_reports()));
            tasks.push(spawn_local(Arc::clone(&server).move_clients()));
            tasks.push(spawn_local(Arc::clone(&server).follow_masters()));
            tasks.push(spawn_local(Arc::clone(&server).measure_rate()));
        }
        Arc::new(Self { server, tasks })
    }
}

impl ServerState {
    fn combiner_of_this_worker(&self) -> Combiner {
        self.combiners.lock().entry(thread::current().id()).or_default().clone()
    }
}

impl SocketService for Redis {
    fn serve(self: Arc<Self>, socket: Socket, admission: Admission) -> LocalBoxFuture<'static, ()> {
        Box::pin(connection::serve(Arc::clone(&self.server), socket, admission))
    }

    fn edit_key(
        &self,
        principal: Option<Arc<Principal>>,
        table: &str,
        key: &[u8],
        edit: &RedisEdit,
    ) -> Option<LocalBoxFuture<'static, Result<(), Failure>>> {
        let database = (0..DATABASES).find(|database| table_of(*database) == table)?;
        let command = edit::command(key, edit);
        Some(Box::pin(edit::run(Arc::clone(&self.server), principal, database, command)))
    }

    fn report_metrics(&self, page: &mut Page) {
        let usage = self.server.region.memory().usage(Purpose::RedisBuffers);
        self.server.metrics.memory_bytes.set(usage.bytes.try_into().unwrap_or(i64::MAX));
        let contested = self.server.contests.count();
        self.server.metrics.contested.set(contested.try_into().unwrap_or(i64::MAX));
        self.server.metrics.report(page);
    }

    fn contests(&self, grants: &Grants) -> Vec<RedisContestBody> {
        self.server.contests.report(grants)
    }

    fn command_counter(&self) -> Option<IntCounter> {
        Some(self.server.metrics.commands.clone())
    }

    fn resources(&self) -> Vec<Resource> {
        let ServerState { region, blocked, channels, .. } = &*self.server;
        let usage = region.memory().usage(Purpose::RedisBuffers);
        let memory = Resource::bytes(
            "redis_memory",
            "the buffers of Redis clients",
            "Shorten pipelines, find the clients that read slowly, or give the region more memory.",
        )
        .set_by("region.memory_bytes_max")
        .fills(Fills::InBursts)
        .at(usage.bytes, usage.bytes_max);
        [memory, blocked.resource()].into_iter().chain(channels.resources()).collect()
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}
