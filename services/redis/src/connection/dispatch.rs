//! Most requests can share a pipeline. But `SELECT` changes what the next ones mean, and `BLPOP` may wait.
//!
//! So a request is admitted, and then joins the open transaction or the pipeline if it can. Any other request waits for
//! the pipeline, and then runs alone.

use core::time::Duration;

use tokio::time::Instant;
use tombolo_keyspace::{Command, KeyAccess, KeyCopy, check_arity};
use tombolo_redis_executor::{DATABASES, Invocation, Unit, error_reply, table_of};
use tombolo_region::SubmitError;
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Parser, Protocol, Reply};

use super::commands::{self, CommandAction, ConnectionCommand};
use super::{Closed, RedisConnection, discovery};
use crate::clients::Blockage;
use crate::error::{excerpt, refused};

const CACHING: &str = "client|caching";

/// A request that the connection may make.
pub(super) enum AdmittedRequest {
    Data(Invocation),
    Other(CommandAction, Vec<Bytes>),
}

impl AdmittedRequest {
    pub(super) fn words(&self) -> &[Bytes] {
        let (Self::Data(Invocation { request: words, .. }) | Self::Other(_, words)) = self;
        words
    }

    fn needs_data(&self) -> bool {
        match self {
            Self::Data(invocation) => invocation.command.access != KeyAccess::None,
            Self::Other(action, _) => {
                matches!(action, CommandAction::Watch | CommandAction::FlushAll)
            }
        }
    }
}

impl RedisConnection<'_> {
    pub(super) async fn dispatch(&mut self, request: Vec<Bytes>) -> Result<(), Closed> {
        self.server.metrics.commands.inc();
        let name = &request[0];
        // A web page can make a browser send commands in the body of an HTTP request.
        if name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:") {
            self.server.metrics.closed_invalid.inc();
            return Err(Closed);
        }
        let executor = &self.server.executor;
        let lengths = if executor.exceeds_protocol(&request) {
            Box::pin(executor.require_long_arguments()).await.map_err(error_reply)
        } else {
            Ok(())
        };
        match self.take_request(request, lengths) {
            Err(error) => self.refuse(error),
            Ok(None) => {}
            Ok(Some(AdmittedRequest::Data(invocation)))
                if is_pipelined(&invocation, self.client.database) =>
            {
                self.add_unit(Unit::One(invocation));
            }
            // It comes before each cached read, so it must not split the pipeline.
            Ok(Some(request)) if self.command == CACHING => {
                let answer = self.set_caching(&request.words()[2..]);
                self.pending.add_reply(answer.unwrap_or_else(|error| error));
            }
            Ok(Some(request)) => Box::pin(self.run_alone(request)).await?,
        }
        self.request_bytes = 0;
        if !self.command.starts_with("client") {
            self.end_caching();
        }
        Ok(())
    }

    /// Admits and counts a request. Returns it, unless a transaction has queued it.
    ///
    /// `lengths` is the verdict on its long arguments.
    fn take_request(
        &mut self,
        request: Vec<Bytes>,
        lengths: Result<(), Reply>,
    ) -> Result<Option<AdmittedRequest>, Reply> {
        self.request_bytes = Parser::bytes_of(&request);
        let (name, arity, request) = look_up(request)?;
        self.command = commands::full_name(name, request.words());
        let taken = check_arity(name, arity, request.words())
            .and_then(|()| self.check_connection(name))
            .and(lengths)
            .and_then(|()| self.admit(name, request))
            .and_then(|request| self.queue(request));
        let calls = self.tally.of(self.command);
        calls.admitted += u64::from(taken.is_ok());
        calls.rejected += u64::from(taken.is_err());
        taken
    }

    /// Refuses a command that does not fit the connection's state or its listener.
    fn check_connection(&self, name: &str) -> Result<(), Reply> {
        if self.needs_token() && !matches!(name, "auth" | "hello" | "quit" | "reset") {
            return Err(Reply::error("NOAUTH Authentication required."));
        }
        if self.entry.socket.is_to_sentinel() && !discovery::SENTINEL_COMMANDS.contains(&name) {
            return Err(Reply::error(format!(
                "ERR unknown command '{name}' on the Sentinel listener; send it to the master"
            )));
        }
        if self.only_listens()
            && !name.ends_with("subscribe")
            && !matches!(name, "ping" | "quit" | "reset")
        {
            return Err(Reply::error(format!(
                "ERR Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
            )));
        }
        Ok(())
    }

    fn admit(&mut self, name: &str, request: AdmittedRequest) -> Result<AdmittedRequest, Reply> {
        let request = self.with_script(request);
        if self.server.region.awaits_data() && request.needs_data() {
            return Err(error_reply(SubmitError::Empty));
        }
        if let AdmittedRequest::Data(Invocation { command, .. }) = &request {
            let executor = &self.server.executor;
            executor.check_forwardable(self.client.database, command).map_err(error_reply)?;
        }
        if matches!(&request, AdmittedRequest::Data(invocation) if invocation.command.access == KeyAccess::Write)
        {
            let grants = self.client.context.grants();
            grants.check_some_table(Scope::Write).map_err(error_reply)?;
            let database = self.multi.as_ref().map_or(self.client.database, |multi| multi.selected);
            let table = table_of(database);
            // Later, this refusal would also hit the reads of the same pipeline.
            if grants.allows_some_key(Scope::Read, table) {
                grants.check_some_key(Scope::Write, table).map_err(error_reply)?;
            }
        }
        // In a transaction `PUBSUB` runs after the writes, which is too late to refuse it.
        if let ("pubsub", AdmittedRequest::Other(_, words)) = (name, &request) {
            self.check_pubsub(&words[1..])?;
        }
        // No rate limit refuses these commands, because the rest of a pipeline would run wrongly without them.
        if !matches!(
            self.command,
            "multi" | "exec" | "discard" | "watch" | "unwatch" | "select" | CACHING
        ) {
            self.admission.admit().map_err(|refusal| refused(&refusal))?;
        }
        Ok(request)
    }

    /// True if the client could not tell a reply from a message.
    fn only_listens(&self) -> bool {
        self.client.protocol == Protocol::Resp2 && self.subscriptions.count() > 0
    }

    /// Runs a blocking pop, a command without keys, a `COPY` to another database, or `FLUSHDB`.
    async fn run_data_command(&mut self, invocation: Invocation) -> Result<Reply, Closed> {
        let database = self.client.database;
        if let Some(blocking) = invocation.command.blocking(&invocation.request) {
            return self.block(invocation, blocking).await;
        }
        if self.only_listens() {
            // No other command on data is admitted then.
            return Ok(pong(&invocation));
        }
        if invocation.command.access == KeyAccess::None {
            return Ok(self.client.execute_one(database, Unit::One(invocation)).await);
        }
        if let Some(copy) = KeyCopy::leaving(database, &invocation.request) {
            return Ok(self.copy_to_database(copy).await.unwrap_or_else(|error| error));
        }
        let flushed = self.delete_all(&[database], &invocation.request[1..]).await;
        Ok(flushed.unwrap_or_else(|error| error))
    }

    async fn run_alone(&mut self, request: AdmittedRequest) -> Result<(), Closed> {
        self.execute_pending().await?;
        let began = Instant::now();
        self.blocked_time = Duration::ZERO;
        let (action, request) = match request {
            AdmittedRequest::Other(action, request) => (action, request),
            AdmittedRequest::Data(invocation) => {
                let reply = self.run_data_command(invocation).await?;
                self.finish(began, reply);
                return Ok(());
            }
        };
        let arguments = &request[1..];
        let answer = match action {
            CommandAction::Plain(_)
                if request[0].eq_ignore_ascii_case(b"info")
                    && !self.entry.socket.is_to_sentinel() =>
            {
                self.info_after_count(arguments).await
            }
            CommandAction::Plain(handler) => handler(self, arguments),
            CommandAction::Auth => self.auth(arguments).await,
            CommandAction::Hello => self.hello(arguments).await,
            CommandAction::Quit => {
                self.send(Reply::OK);
                return Err(Closed);
            }
            CommandAction::Reset => self.reset(),
            CommandAction::Multi => Err(Reply::error("ERR MULTI calls can not be nested")),
            CommandAction::Exec => self.exec().await,
            CommandAction::Discard => self.discard(),
            CommandAction::Watch => self.watch(arguments).await,
            CommandAction::Wait => self.wait_for_regions(arguments).await?,
            CommandAction::FlushAll => {
                self.delete_all(&(0..DATABASES).collect::<Vec<_>>(), arguments).await
            }
            CommandAction::Script => self.script(request).await,
            CommandAction::EvalSha(_) => Err(super::scripts::unknown()),
            CommandAction::Subscribe(by) => return self.subscribe(by, arguments).await,
            CommandAction::Unsubscribe(by) => return self.unsubscribe(by, arguments).await,
        };
        self.finish(began, answer.unwrap_or_else(|error| error));
        self.end_reads().await
    }

    /// Answers a command that has run alone.
    fn finish(&mut self, began: Instant, mut reply: Reply) {
        if core::mem::take(&mut self.entry.facts.lock().blockage) == Blockage::Failed {
            reply = Reply::error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
        }
        self.answer(self.command, began.elapsed().saturating_sub(self.blocked_time), reply);
    }
}

/// Finds the request's command. Also returns its name in lower case, and its arity.
fn look_up(request: Vec<Bytes>) -> Result<(&'static str, i8, AdmittedRequest), Reply> {
    let name = &request[0];
    if let Some(command) = Command::find(name) {
        return Ok((
            command.name,
            command.arity,
            AdmittedRequest::Data(Invocation { command, request, digest: None }),
        ));
    }
    if let Some(&ConnectionCommand { name, arity, action }) = commands::find(name) {
        return Ok((name, arity, AdmittedRequest::Other(action, request)));
    }
    let name = excerpt(name);
    Err(Reply::error(format!("ERR unknown command '{name}', or one that Tombolo does not support")))
}

fn pong(invocation: &Invocation) -> Reply {
    Reply::Array(vec![
        Reply::bulk("pong"),
        Reply::Bulk(invocation.request.get(1).cloned().unwrap_or_default()),
    ])
}

fn is_pipelined(Invocation { command, request, .. }: &Invocation, database: usize) -> bool {
    command.access != KeyAccess::None
        && command.name != "flushdb"
        && KeyCopy::leaving(database, request).is_none()
        && command.blocking(request).is_none()
}
