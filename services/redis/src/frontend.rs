//! The executor also runs in the simulation, so it knows no Lua, channels or admission. This module supplies them.

use core::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::io::{Interest, Ready};
use tombolo_api::mount::{Admission, Socket};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_keyspace::{Abort, Acquisition, Script};
use tombolo_redis_executor::channel::ChannelMessage;
use tombolo_redis_executor::{ExecutionObserver, Frontend, ScriptLimits};
use tombolo_region::metrics::IntCounter;
use tombolo_region::{ForwardAnswer, ForwardHandler, ForwardRequest};
use tombolo_replication::TableId;
use tombolo_replication::request::ErrorCode;
use tombolo_resp::Reply;

use crate::ServerState;
use crate::clients::tcp_stream_of;
use crate::error::refused;

pub(crate) struct ConnectionFrontend<'a> {
    pub(crate) server: Arc<ServerState>,
    pub(crate) admission: &'a Admission,
    pub(crate) id: usize,
    pub(crate) socket: Rc<RefCell<Socket>>,
}

#[derive(Debug)]
pub(crate) struct BackgroundCounter(pub(crate) IntCounter);

impl Frontend for ConnectionFrontend<'_> {
    async fn define_table(&self, name: &str) -> Result<(), Reply> {
        let defined = self.admission.define_database(name).await;
        defined.map(drop).map_err(|refusal| refused(&refusal))
    }

    async fn publish(&self, after: &VersionVector, messages: Vec<ChannelMessage>) {
        self.server.publish(self.id, after, messages).await;
    }

    fn record_acquisitions(&self, table: TableId, acquisitions: Vec<Acquisition>) {
        self.server.contests.record(table, acquisitions);
    }

    async fn await_events(&self) {
        self.server.events.await_delivery().await;
    }

    fn is_closed(&self) -> bool {
        let socket = self.socket.borrow();
        let (stream, _) = tcp_stream_of(&socket);
        // The readiness shows the end of the input even behind unread requests.
        let readiness = stream.ready(Interest::READABLE).now_or_never();
        let has_ended = readiness.is_some_and(|ready| ready.map_or(true, Ready::is_read_closed));
        // `CLIENT KILL` removes the entry.
        has_ended || self.server.clients.get(self.id).is_none()
    }

    fn record_failure(&self, code: ErrorCode, units: usize) {
        self.admission.record_shortage(code.name(), units);
    }
}

impl ExecutionObserver for BackgroundCounter {
    fn began_in_background(&self) {
        self.0.inc();
    }
}

impl ForwardHandler for ServerState {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move { self.executor.answer(&request).await })
    }
}

pub(crate) fn run_lua(script: Script<'_>, limits: ScriptLimits) -> Result<Reply, Abort> {
    let Script { source, keys, arguments, call, lack } = script;
    // If the transaction has stopped the script, it knows the cause.
    tombolo_lua::run(source, keys, arguments, lua_limits(limits), call, lack).map_err(|stop| {
        if stop == tombolo_lua::Stop::Memory { Abort::NeedsMemory } else { Abort::Exhausted }
    })
}

pub(crate) fn lua_limits(limits: ScriptLimits) -> tombolo_lua::LuaLimits {
    let ScriptLimits { steps, memory_bytes, time, thread_clock } = limits;
    tombolo_lua::LuaLimits { steps, memory_bytes, time, thread_clock }
}
