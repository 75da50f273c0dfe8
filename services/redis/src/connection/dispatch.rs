//! A request joins the open transaction or the pipeline. Any other waits for the pipeline, and then runs alone.

use tombolo_keyspace::{Access, Command, check_arity};
use tombolo_redis_executor::{DATABASES, Invocation, Unit, error_reply};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Parser, Protocol, Reply};

use super::commands::{self, Action};
use super::{Closed, Connection};
use crate::error::{excerpt, refused};

/// A request that the connection may make.
pub(super) enum Request {
    Data(Invocation),
    Other(Action, Vec<Bytes>),
}

impl Connection<'_> {
    pub(super) async fn dispatch(&mut self, request: Vec<Bytes>) -> Result<(), Closed> {
        self.server.metrics.commands.inc();
        // A web page can make a browser send commands in the body of an HTTP request.
        if request[0].eq_ignore_ascii_case(b"post") || request[0].eq_ignore_ascii_case(b"host:") {
            self.server.metrics.closed_invalid.inc();
            return Err(Closed);
        }
        match self.admit(request).and_then(|request| self.queue(request)) {
            Err(error) => self.refuse(error),
            Ok(None) => {}
            Ok(Some(Request::Data(call))) if is_pipelined(&call) => {
                self.pending.add(Unit::One(call));
            }
            Ok(Some(request)) => Box::pin(self.run_alone(request)).await?,
        }
        self.request_bytes = 0;
        Ok(())
    }

    fn admit(&mut self, request: Vec<Bytes>) -> Result<Request, Reply> {
        self.request_bytes = Parser::bytes_of(&request);
        let (name, request) = if let Some(command) = Command::find(&request[0]) {
            check_arity(command.name, command.arity, &request)?;
            (command.name, Request::Data(Invocation { command, request }))
        } else if let Some(&(name, arity, action)) = commands::find(&request[0]) {
            check_arity(name, arity, &request)?;
            (name, Request::Other(action, request))
        } else {
            let name = excerpt(&request[0]);
            return Err(Reply::error(format!(
                "ERR unknown command '{name}', or one that Tombolo does not support"
            )));
        };
        if self.needs_token() && !matches!(name, "auth" | "hello" | "quit" | "reset") {
            return Err(Reply::error("NOAUTH Authentication required."));
        }
        if self.only_listens()
            && !name.ends_with("subscribe")
            && !matches!(name, "ping" | "quit" | "reset")
        {
            return Err(Reply::error(format!(
                "ERR Can't execute '{name}': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
            )));
        }
        let request = self.with_script(request);
        if matches!(&request, Request::Data(call) if call.command.access == Access::Write) {
            self.client.context.grant().check_scope(Scope::Write).map_err(error_reply)?;
        }
        // In a transaction it runs after the writes, which is too late to refuse it.
        if let ("pubsub", Request::Other(_, words)) = (name, &request) {
            self.check_pubsub(&words[1..])?;
        }
        // The rest of a pipeline would run wrongly without these.
        if !matches!(name, "multi" | "exec" | "discard" | "watch" | "unwatch" | "select") {
            self.admission.admit().map_err(|refusal| refused(&refusal))?;
        }
        Ok(request)
    }

    /// True if the client could not tell a reply from a message.
    fn only_listens(&self) -> bool {
        self.client.protocol == Protocol::Resp2 && self.subscriptions.count() > 0
    }

    async fn run_alone(&mut self, request: Request) -> Result<(), Closed> {
        self.flush().await?;
        let (action, request) = match request {
            Request::Other(action, request) => (action, request),
            Request::Data(call) => {
                let reply = match call.command.blocking(&call.request) {
                    Some(blocking) => self.block(call, blocking).await?,
                    None if self.only_listens() => pong(&call),
                    None if call.command.access == Access::None => {
                        self.client.execute_one(self.client.database, Unit::One(call)).await
                    }
                    None => self
                        .delete_all(&[self.client.database], &call.request[1..])
                        .await
                        .unwrap_or_else(|it| it),
                };
                self.send(&reply);
                return Ok(());
            }
        };
        let arguments = &request[1..];
        let answer = match action {
            Action::Plain(handler) => handler(self, arguments),
            Action::Auth => self.auth(arguments).await,
            Action::Hello => self.hello(arguments).await,
            Action::Quit => {
                self.send(&Reply::OK);
                return Err(Closed);
            }
            Action::Reset => self.reset(),
            Action::Multi => Err(Reply::error("ERR MULTI calls can not be nested")),
            Action::Exec => self.exec().await,
            Action::Discard => self.discard(),
            Action::Watch => self.watch(arguments).await,
            Action::Wait => self.wait_for_regions(arguments).await?,
            Action::FlushAll => {
                self.delete_all(&(0..DATABASES).collect::<Vec<_>>(), arguments).await
            }
            Action::Script => self.script(arguments).await,
            Action::EvalSha(_) => super::scripts::unknown(),
            Action::Subscribe(by) => return self.subscribe(by, arguments).await,
            Action::Unsubscribe(by) => return self.unsubscribe(by, arguments).await,
        };
        self.send(&answer.unwrap_or_else(|error| error));
        Ok(())
    }
}

fn pong(call: &Invocation) -> Reply {
    Reply::Array(vec![
        Reply::bulk("pong"),
        Reply::Bulk(call.request.get(1).cloned().unwrap_or_default()),
    ])
}

fn is_pipelined(Invocation { command, request }: &Invocation) -> bool {
    command.access != Access::None
        && command.name != "flushdb"
        && command.blocking(request).is_none()
}
