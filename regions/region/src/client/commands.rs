//! Some protocols have commands that the client does not know, such as Redis's `LPOP`, which reads and then writes.
//!
//! Such a protocol runs its reads on a view, and sends its writes through the [pipeline](super::pipeline) as a
//! procedure. If another region must answer, it gets the commands as bytes that only the protocol reads.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::{Finished, Procedure, ProcedureScope, RequestError};
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::access::Scope;
use tombolo_replication::idempotency::Sending;
use tombolo_replication::leader::PerItem;
use tombolo_replication::request::Guarantees;
use tombolo_replication::{Consistency, Strategy, TableDefinition, TableId};
use tombolo_storage::View;

use super::call::{ClientCall, Routing, Served};
use super::home::{HomeTable, survives_failover};
use super::pipeline::{Confirmation, WriteMessage, WriteRoute};
use super::{CheckedView, Client};

/// Commands on one table.
#[derive(Clone, Copy)]
pub struct Commands<'a> {
    /// The table's name.
    pub table: &'a str,
    /// Encodes them for the [handler](crate::RestrictedRegion::set_command_handler) of another region.
    pub encode: &'a dyn Fn() -> Vec<u8>,
}

/// The place where commands are executed.
#[derive(Debug)]
pub enum Executed<T> {
    /// This region has executed the commands, with the given result.
    Here(T),
    /// Another region, whose handler has answered this.
    Elsewhere(Vec<u8>),
}

impl Commands<'_> {
    fn to_request(self, scope: Scope, sending: Option<Sending>) -> ItemRequest {
        let writes = scope == Scope::Write;
        ItemRequest::Commands {
            table: self.table.to_owned(),
            body: (self.encode)(),
            writes,
            sending,
        }
    }
}

impl core::fmt::Debug for Commands<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_tuple("Commands").field(&self.table).finish()
    }
}

impl Client<'_> {
    /// Returns a view at the table's read level. The caller adds what it reads to the session, and judges
    /// deadlines by [`Self::expiry_ms`].
    pub async fn view_for(
        &mut self,
        commands: Commands<'_>,
    ) -> Result<Executed<CheckedView>, RequestError> {
        self.grants()?.check_some_key(Scope::Read, commands.table)?;
        let typed = || commands.to_request(Scope::Read, None);
        let mut call = self.call(Guarantees::default(), Some(&typed))?;
        let served = call.read(Some(commands.table), None, None).await?;
        self.served_view(served)
    }

    /// Works like [`Self::view_for`], for commands whose cursors only this region knows. It waits longer for the
    /// session's changes, and turns to another region only for a `strong` table.
    pub async fn view_here(
        &mut self,
        commands: Commands<'_>,
    ) -> Result<Executed<CheckedView>, RequestError> {
        let table = self.region.data().view().catalog().by_name(commands.table).cloned();
        if table.is_none_or(|table| table.shape.consistency == Consistency::Strong) {
            return self.view_for(commands).await;
        }
        let patient = Guarantees { wait: Guarantees::default().timeout, ..Guarantees::default() };
        let view = self.view(Some(commands.table), None, patient).await?;
        Ok(Executed::Here(view))
    }

    /// Works like [`Self::view_for`]. But if the table has a home, it returns the view on which the home decides writes.
    pub async fn view_at_home(
        &mut self,
        commands: Commands<'_>,
    ) -> Result<Executed<CheckedView>, RequestError> {
        let table = self.region.data().view().catalog().by_name(commands.table).cloned();
        let Some(table) = table.filter(|table| table.shape.strategy.home().is_some()) else {
            return self.view_for(commands).await;
        };
        self.grants()?.check_some_key(Scope::Read, commands.table)?;
        let typed = || commands.to_request(Scope::Read, None);
        let served = self.call(Guarantees::default(), Some(&typed))?.view_at_home(&table).await?;
        self.served_view(served)
    }

    /// Returns the time up to which deadlines have passed for the last of these views, in ms since 1970.
    pub fn expiry_ms(&self) -> u64 {
        self.context.expiry_ms(self.region)
    }

    /// Returns the latest view and its time, for commands whose reads the leader checks afterwards.
    pub fn timed_view(&self) -> Result<(CheckedView, u64), RequestError> {
        let (view, expiry_ms) = self.region.data().timed_view()?;
        Ok((self.checked(view)?, expiry_ms))
    }

    /// Runs a procedure from `create`, and returns its output once its writes have the table's guarantees.
    /// It calls `create` again only after an attempt that has written nothing.
    pub async fn run<P: Procedure>(
        &mut self,
        commands: Commands<'_>,
        create: &dyn Fn() -> P,
    ) -> Result<Executed<P::Output>, RequestError> {
        self.grants()?.check_some_key(Scope::Write, commands.table)?;
        let table = self.table(commands.table)?;
        let sending = self.context.sending;
        let typed = || commands.to_request(Scope::Write, sending);
        let mut call = self.call(Guarantees::default(), Some(&typed))?;
        let served = call.run(ProcedureMessage { table, create }).await?;
        self.executed(served)
    }

    fn served_view(
        &mut self,
        served: Served<Arc<View>>,
    ) -> Result<Executed<CheckedView>, RequestError> {
        self.check_caught_up()?;
        match self.executed(served)? {
            Executed::Here(view) => Ok(Executed::Here(self.checked(view)?)),
            Executed::Elsewhere(answer) => Ok(Executed::Elsewhere(answer)),
        }
    }

    fn executed<T>(&mut self, served: Served<T>) -> Result<Executed<T>, RequestError> {
        match served {
            Served::Here(output) => Ok(Executed::Here(output)),
            Served::Elsewhere(reply) => self.receive(reply, |response| match response {
                ItemResponse::Replies(replies) => Some(Executed::Elsewhere(replies)),
                _ => None,
            }),
        }
    }
}

impl ClientCall<'_> {
    async fn view_at_home(
        &mut self,
        table: &TableDefinition,
    ) -> Result<Served<Arc<View>>, RequestError> {
        let freshness = self.freshness_of_write(None, None);
        if survives_failover(table) || table.shape.consistency == Consistency::Strong {
            return self.read_at_home(table.id, None, freshness).await;
        }
        // An `async` home decides without a majority.
        let deadline = Instant::now() + self.guarantees.timeout;
        Ok(match self.reach_home(&[table.id], freshness, deadline).await? {
            Routing::Here(_) | Routing::Rerouted => {
                let (view, expiry_ms) = self.region.data().timed_view()?;
                self.context.view_expiry_ms = Some(expiry_ms);
                Served::Here(view)
            }
            Routing::Elsewhere(reply) => Served::Elsewhere(reply),
        })
    }

    async fn run<P: Procedure>(
        &mut self,
        mut message: ProcedureMessage<'_, P>,
    ) -> Result<Served<P::Output>, RequestError> {
        loop {
            let table = &message.table;
            self.check_epoch(table)?;
            let strategy = table.shape.strategy;
            if let Strategy::Quorum(_) = strategy {
                return Err(RequestError::Unsupported("a quorum table takes no commands"));
            }
            if strategy.home().is_none()
                && let Some(reply) =
                    self.satisfy(self.freshness_of_write(Some(table), None)).await?
            {
                return Ok(Served::Elsewhere(reply));
            }
            match self.send(strategy, &mut message).await? {
                Routing::Here((output, _)) => return Ok(Served::Here(output)),
                Routing::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
                Routing::Rerouted => message.table = self.table(message.table.id)?,
            }
        }
    }
}

/// The message of a procedure. Each attempt sends a new one from `create`.
struct ProcedureMessage<'a, P> {
    table: Arc<TableDefinition>,
    create: &'a dyn Fn() -> P,
}

impl<P: Procedure> WriteMessage for ProcedureMessage<'_, P> {
    type Answer = Finished<P::Output>;

    fn tables(&self) -> PerItem<TableId> {
        [self.table.id].into()
    }

    fn change_bytes(&self) -> Option<usize> {
        // A procedure reserves its own memory.
        Some(0)
    }

    async fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        home_tables: &[HomeTable],
    ) -> Result<Self::Answer, RequestError> {
        let home_table = home_tables.first();
        let procedure = (self.create)();
        let mut user = None;
        if call.is_user() {
            let terms = call.terms_of_keys(self.table.name.as_str(), procedure.keys());
            user = Some(Box::pin(terms).await?.into());
        }
        let scope = ProcedureScope {
            table: Arc::clone(home_table.unwrap_or(&self.table)),
            principal: call.context.principal.clone(),
            user,
            commit_point: home_table.map(|table| call.region.peers().commit_point(table)),
        };
        let memory = call.context.memory.reserved();
        let (output, last_write) =
            call.region.data().run_procedure(procedure, scope, memory).await?;
        if let Some(write) = &last_write {
            write.record_in(&mut call.context.session);
        }
        Ok((output, last_write))
    }

    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        (_, last_write): &Self::Answer,
    ) -> Result<Confirmation, RequestError> {
        let Some(write) = last_write else { return call.confirm_read(route, None).await };
        call.confirm_write(route, write, None).await?;
        Ok(Confirmation::Stands)
    }
}
