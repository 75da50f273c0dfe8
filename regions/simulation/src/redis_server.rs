//! A simulated process has no sockets for clients and no Lua. This server runs the production executor without them.
//!
//! Its one script is written in Rust. It counts the ways that commands take, and can plant bugs in combining and in resends.

use std::sync::Arc;

use tombolo_causality::{RegionId, VersionVector};
use tombolo_keyspace::{Abort, Script};
use tombolo_protocol::{ForwardedRequest, ItemRequest};
use tombolo_redis_executor::channel::{ChannelKind, ChannelMessage, Subscribers};
use tombolo_redis_executor::{
    Combiner, ExecutionObserver, Executor, Frontend, RedisClient, ScriptLimits,
};
use tombolo_region::{ForwardAnswer, ForwardHandler, ForwardRequest, Region};
use tombolo_replication::request::ErrorCode;
use tombolo_resp::{Bytes, Reply};

use crate::bug::Bug;
use crate::coverage::PathKind;
use crate::events::{Events, ObservedEvent};
use crate::network::RegionIndex;

/// The script that reads its first key by the command in `ARGV`, deletes it, and pushes what it has read to its second.
pub(crate) const DISCARD: &str = "discard";

/// A script that acts like `DISCARD`, but takes too many steps to run in the leader.
pub(crate) const LONG_DISCARD: &str = "long-discard";

/// The Redis server of one process. It has one worker.
#[derive(Debug)]
pub(crate) struct SimulatedRedis {
    executor: Arc<Executor>,
    combiner: Combiner,
    bug: Option<Bug>,
}

/// A frontend that defines no tables and has no subscribers.
#[derive(Debug)]
pub(crate) struct BareFrontend;

#[derive(Debug)]
struct PathObserver {
    region: RegionIndex,
    events: Events,
    bug: Option<Bug>,
}

impl SimulatedRedis {
    /// The server answers forwarded commands until it is dropped.
    pub(crate) fn start(
        region: &Region,
        index: RegionIndex,
        events: Events,
        bug: Option<Bug>,
    ) -> Arc<Self> {
        let observer = Box::new(PathObserver { region: index, events, bug });
        let executor =
            Executor::new(region.restricted(), discard, Arc::new(BareFrontend), observer);
        let server = Arc::new(Self { executor, combiner: Combiner::default(), bug });
        let handler: Arc<dyn ForwardHandler> = Arc::<Self>::clone(&server);
        region.peers().set_command_handler(&handler);
        server
    }

    pub(crate) fn connect(&self, database: usize) -> RedisClient<BareFrontend> {
        let mut client =
            RedisClient::new(Arc::clone(&self.executor), self.combiner.clone(), BareFrontend);
        client.database = database;
        client
    }
}

impl ForwardHandler for SimulatedRedis {
    fn answer(self: Arc<Self>, _: RegionId, mut request: ForwardRequest) -> ForwardAnswer {
        if self.bug == Some(Bug::ResendKeyIgnored)
            && let Some(body) = without_key(&request.body)
        {
            request.body = body;
        }
        Box::pin(async move { self.executor.answer(&request).await })
    }
}

impl Frontend for BareFrontend {
    async fn define_table(&self, name: &str) -> Result<(), Reply> {
        Err(Reply::error(format!("TRYAGAIN table {name} has not arrived")))
    }

    async fn publish(&self, _: &VersionVector, _: Vec<ChannelMessage>) {}

    fn record_failure(&self, _: ErrorCode, _: usize) {}
}

impl Subscribers for BareFrontend {
    fn receivers(&self, _: ChannelKind, _: &[u8]) -> usize {
        0
    }

    fn pattern_bytes(&self) -> usize {
        0
    }
}

impl PathObserver {
    fn record(&self, path: PathKind) {
        self.events.push(ObservedEvent::PathTaken(self.region, path));
    }
}

impl ExecutionObserver for PathObserver {
    fn began_in_background(&self) {
        self.record(PathKind::RedisRanLong);
    }

    fn overtaken(&self) {
        self.record(PathKind::RedisOvertaken);
    }

    fn combined(&self, replies: &mut Vec<Reply>) {
        self.record(PathKind::RedisCombined);
        if self.bug == Some(Bug::CombinedReplyDropped) {
            replies.pop();
        }
    }
}

/// Returns forwarded commands without their idempotency key.
fn without_key(body: &[u8]) -> Option<Vec<u8>> {
    let mut forwarded = ForwardedRequest::decode(body).ok()?;
    let ItemRequest::Commands { sending, .. } = &mut forwarded.request else { return None };
    *sending = None;
    forwarded.encode().ok()
}

/// Runs [`DISCARD`] or [`LONG_DISCARD`], and replies with what it has read.
fn discard(
    Script { source, keys, arguments, call, .. }: Script<'_>,
    limits: ScriptLimits,
) -> Result<Reply, Abort> {
    if **source == *LONG_DISCARD.as_bytes() && limits.steps < ScriptLimits::LONG.steps {
        return Err(Abort::Exhausted);
    }
    let [key, removed] = keys else { return Ok(Reply::error("ERR the script takes two keys")) };
    let mut call = |request| call(request).ok_or(Abort::Exhausted);
    let read = call(arguments.to_vec())?;
    call(vec![Bytes::from(*b"DEL"), key.clone()])?;
    for string in strings(&read) {
        call(vec![Bytes::from(*b"RPUSH"), removed.clone(), string])?;
    }
    Ok(read)
}

/// Returns the strings in a reply.
pub(crate) fn strings(reply: &Reply) -> Vec<Bytes> {
    match reply {
        Reply::Bulk(string) => vec![string.clone()],
        Reply::Array(parts) | Reply::Keyed(parts) => parts.iter().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}
