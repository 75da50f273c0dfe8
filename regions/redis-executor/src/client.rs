//! A connection's commands depend on its earlier ones: a `GET` must see the last `SET`, and `EXEC` needs the watched keys.
//!
//! A Redis client holds that state, without a socket. The server and the simulation both execute commands through it.

mod deletion;
mod history;
mod watch;

use std::sync::Arc;

use tombolo_causality::{Session, VersionVector};
use tombolo_datatypes::DataType;
use tombolo_keyspace::Acquisition;
use tombolo_region::ClientContext;
use tombolo_replication::access::{Principal, Scope};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::ErrorCode;
use tombolo_replication::{TableDefinition, TableId};
use tombolo_resp::{Protocol, Reply};

pub use self::deletion::DeletionProgress;
pub use self::history::ConnectionHistory;
pub use self::watch::WatchedKeys;
use crate::channel::ChannelMessage;
use crate::combining::Combiner;
use crate::error::error_reply;
use crate::events::PipelineAuthor;
use crate::executor::Executor;
use crate::memory::UnitMemory;
use crate::pipeline::Pipeline;
use crate::unit::Unit;

const DROPPED: &str =
    "TRYAGAIN the connection was closed while an earlier command waited for its home";

/// The server that has accepted a client. An ordinary read or write needs none of it.
pub trait Frontend {
    /// Defines a database's table, for its first write.
    fn define_table(&self, name: &str) -> impl Future<Output = Result<(), Reply>>;

    /// Publishes messages that must follow the changes `after`.
    fn publish(
        &self,
        after: &VersionVector,
        messages: Vec<ChannelMessage>,
    ) -> impl Future<Output = ()>;

    /// Records pops and locks that other regions may have granted too.
    fn record_acquisitions(&self, _table: TableId, _acquisitions: Vec<Acquisition>) {}

    /// Waits until the listeners have the events of the writes so far.
    fn await_events(&self) -> impl Future<Output = ()> {
        core::future::ready(())
    }

    /// Returns true if the connection is closed, so that its client may be retrying elsewhere.
    fn is_closed(&self) -> bool {
        false
    }

    /// Records that a number of units have failed.
    fn record_failure(&self, code: ErrorCode, units: usize);
}

/// The state of one connection, as far as commands on data need it.
#[derive(Debug)]
pub struct RedisClient<F> {
    executor: Arc<Executor>,
    combiner: Combiner,
    memory: Arc<UnitMemory>,
    frontend: F,
    /// The protocol of its replies.
    pub protocol: Protocol,
    /// The selected database.
    pub database: usize,
    /// Its principal. The context has a session only while a pipeline runs: that of the pipeline's database.
    pub context: ClientContext,
    /// Its earlier reads and writes.
    pub history: ConnectionHistory,
    /// Its watched keys.
    pub watched: WatchedKeys,
    /// The author of its pipelines.
    pub author: PipelineAuthor,
    /// True once a command may have read a key, also within a script.
    pub has_read: bool,
    /// True once a waiting command was dropped because the connection is closed. No later one may pass it.
    has_dropped: bool,
}

impl<F: Frontend> RedisClient<F> {
    /// Creates the state of a new connection.
    pub fn new(executor: Arc<Executor>, combiner: Combiner, frontend: F) -> Self {
        let mut context = ClientContext::new(Hop::First, Session::new());
        Self {
            memory: executor.unit_memory(&mut context),
            executor,
            combiner,
            frontend,
            protocol: Protocol::Resp2,
            database: 0,
            context,
            history: ConnectionHistory::default(),
            watched: WatchedKeys::default(),
            author: PipelineAuthor::Anyone,
            has_read: false,
            has_dropped: false,
        }
    }

    /// Works like [`Self::execute`], but splits no unit.
    async fn execute_atomic(&mut self, pipeline: &mut Pipeline) -> Vec<Reply> {
        if self.compares_versions() {
            Box::pin(self.execute_and_compare(pipeline)).await
        } else {
            self.execute_unwatched(pipeline).await
        }
    }

    /// Executes one unit, without a look at the watched keys.
    pub async fn execute_one(&mut self, database: usize, unit: Unit) -> Reply {
        let mut pipeline = Pipeline::new(database, self.protocol, vec![unit]);
        Box::pin(self.execute_unwatched(&mut pipeline)).await.swap_remove(0)
    }

    /// Lets the database's home execute `unit`, if there is one.
    pub async fn execute_at_home(&mut self, database: usize, unit: Unit) -> Reply {
        let mut pipeline = Pipeline::new(database, self.protocol, vec![unit]);
        pipeline.needs_home = true;
        Box::pin(self.execute_unwatched(&mut pipeline)).await.swap_remove(0)
    }

    /// Works like [`Self::execute`] on any database, without a look at the watched keys. It takes at least one unit.
    pub async fn execute_unwatched(&mut self, pipeline: &mut Pipeline) -> Vec<Reply> {
        // A region that takes no writes refuses a pipeline with any write. Single units let its reads succeed.
        let units = if self.executor.region.refuses_writes() { 1 } else { pipeline.units().len() };
        let replies = match self.try_execute(pipeline.first(units)).await {
            Ok(replies) => replies,
            Err(error) => vec![error; units],
        };
        pipeline.advance(replies.len());
        replies
    }

    async fn try_execute(&mut self, mut pipeline: Pipeline) -> Result<Vec<Reply>, Reply> {
        if self.has_dropped {
            return Err(Reply::error(DROPPED));
        }
        pipeline.author = self.author;
        let table = if pipeline.uses_keys() { self.prepare_table(&pipeline).await? } else { None };
        let region = &self.executor.region;
        let units = pipeline.units().len();
        let writes = pipeline.writes();
        let attempt = async |context: &mut ClientContext| {
            let combiner = Some(&self.combiner);
            self.executor.execute(context, &self.memory, combiner, pipeline.clone()).await
        };
        let executed = if let Some(table) = &table {
            self.context.session = self.history.take_session(table, region);
            let scope = if writes { Scope::Write } else { Scope::Read };
            let has_left = || {
                self.has_dropped = self.frontend.is_closed();
                self.has_dropped
            };
            region.client(&mut self.context).through_failover(table, scope, has_left, attempt).await
        } else {
            attempt(&mut self.context).await
        };
        let session = core::mem::take(&mut self.context.session);
        if let Some(table) = &table {
            let failure = executed.as_ref().err().map(|error| error.failure().outcome);
            self.history.record(table, region, session, failure);
        }
        let effects = executed.map_err(|error| {
            self.frontend.record_failure(error.failure().code, units);
            error_reply(error)
        })?;
        if let Some(table) = &table
            && !effects.acquisitions.is_empty()
        {
            self.frontend.record_acquisitions(table.id, effects.acquisitions);
        }
        self.has_read |= !effects.only_writes;
        if writes {
            self.frontend.await_events().await;
        }
        if !effects.messages.is_empty() {
            let after = self.history.writes(&region.view());
            self.frontend.publish(&after, effects.messages).await;
        }
        Ok(effects.replies)
    }

    /// Checks the pipeline's table, or defines it for a write.
    async fn prepare_table(
        &self,
        pipeline: &Pipeline,
    ) -> Result<Option<Arc<TableDefinition>>, Reply> {
        let name = pipeline.table;
        // The error below must not tell the type of a table outside the grant.
        self.context.grants().check_definition(name).map_err(error_reply)?;
        match self.table(name) {
            Some(table) if table.shape.data_type != DataType::Redis => {
                let data_type = table.shape.data_type;
                Err(Reply::error(format!("ERR table {name:?} has the type {data_type}, not redis")))
            }
            None if pipeline.writes() => {
                Box::pin(self.frontend.define_table(name)).await?;
                Ok(self.table(name))
            }
            table => Ok(table),
        }
    }

    /// Acts for `principal` from now on.
    pub fn set_principal(&mut self, principal: Arc<Principal>) {
        self.context.principal = Some(principal);
        self.memory = self.executor.unit_memory(&mut self.context);
    }

    /// Releases the memory of the last units. The caller first counts the replies that it still holds.
    pub fn release_memory(&self) {
        self.memory.release();
    }

    /// Returns the definition of a table.
    pub fn table(&self, name: &str) -> Option<Arc<TableDefinition>> {
        self.executor.region.view().catalog().by_name(name).cloned()
    }
}
