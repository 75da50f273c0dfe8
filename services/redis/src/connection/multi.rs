//! A transaction queues commands until `EXEC`. Those on data then run as one unit, and the others after it.

use tombolo_keyspace::Access;
use tombolo_redis_executor::{Invocation, Unit, Watched};
use tombolo_resp::{Bytes, Parser, Reply};

use super::Connection;
use super::commands::{Action, Answer, Handler};
use super::dispatch::Request;
use super::handshake::parse_database;

#[derive(Default)]
pub(super) struct Multi {
    invocations: Vec<Invocation>,
    /// The other commands, each with its place among all.
    others: Vec<(usize, Handler, Vec<Bytes>)>,
    /// The database after the queued commands.
    selected: usize,
    /// The database of the invocations.
    database: Option<usize>,
    has_failed: bool,
    pub(super) bytes: usize,
}

impl Multi {
    fn add(&mut self, request: Request, bytes_max: usize) -> Result<(), Reply> {
        let (Request::Data(Invocation { request: words, .. }) | Request::Other(_, words)) =
            &request;
        let bytes = Some(self.bytes + size_of::<Request>() + Parser::bytes_of(words))
            .filter(|it| *it <= bytes_max);
        self.bytes = bytes.ok_or_else(|| {
            Reply::error(format!("ERR the transaction exceeds {bytes_max} bytes"))
        })?;
        let place = self.invocations.len() + self.others.len();
        match request {
            Request::Data(call) => {
                if call.command.access != Access::None
                    && *self.database.get_or_insert(self.selected) != self.selected
                {
                    return Err(Reply::error("ERR a transaction cannot use two databases"));
                }
                self.invocations.push(call);
            }
            Request::Other(Action::Plain(handler), words) => {
                if words[0].eq_ignore_ascii_case(b"select") {
                    self.selected = parse_database(&words[1]).unwrap_or(self.selected);
                }
                self.others.push((place, handler, words));
            }
            Request::Other(Action::EvalSha(_), words) => {
                self.others.push((place, |_, _| super::scripts::unknown(), words));
            }
            Request::Other(..) => {
                return Err(Reply::error("ERR Command not allowed inside a transaction"));
            }
        }
        Ok(())
    }
}

impl Connection<'_> {
    /// Answers a request that is not executed. It fails the open transaction.
    pub(super) fn refuse(&mut self, error: Reply) {
        if let Some(multi) = &mut self.multi {
            *multi = Multi { has_failed: true, ..Multi::default() };
        }
        self.pending.add_reply(error);
    }

    /// Takes `request` if it belongs to a transaction and need not wait for the pipeline.
    pub(super) fn queue(&mut self, request: Request) -> Result<Option<Request>, Reply> {
        let bytes_max = self.limits().request_bytes_max;
        match (&mut self.multi, request) {
            (None, Request::Other(Action::Multi, _)) => {
                self.multi = Some(Multi { selected: self.client.database, ..Multi::default() });
                self.pending.add_reply(Reply::OK);
            }
            (Some(multi), Request::Other(Action::Exec, _))
                if !multi.has_failed
                    && multi.others.is_empty()
                    && self.client.watched.bytes() == 0
                    && !self.client.watched.is_incomplete() =>
            {
                self.pending.add(Unit::Multi {
                    watched: Vec::new(),
                    invocations: core::mem::take(&mut multi.invocations),
                });
                self.multi = None;
            }
            (None, request)
            | (
                _,
                request @ Request::Other(
                    Action::Multi
                    | Action::Exec
                    | Action::Discard
                    | Action::Watch
                    | Action::Quit
                    | Action::Reset,
                    _,
                ),
            ) => {
                return Ok(Some(request));
            }
            (Some(multi), request) => {
                multi.add(request, bytes_max)?;
                self.pending.add_reply(Reply::Status("QUEUED".into()));
            }
        }
        Ok(None)
    }

    pub(super) async fn exec(&mut self) -> Answer {
        let multi = self.multi.take().ok_or_else(|| Reply::error("ERR EXEC without MULTI"))?;
        if multi.has_failed || self.client.watched.is_incomplete() {
            self.unwatch()?;
            return Err(Reply::error(
                "EXECABORT Transaction discarded because of previous errors.",
            ));
        }
        let database = multi.database.unwrap_or(self.client.database);
        let mut of_calls = self.client.exec(database, multi.invocations).await?.into_iter();
        let mut replies = Vec::new();
        let mut room = self.limits().request_bytes_max;
        for (place, handler, words) in multi.others {
            replies.extend(of_calls.by_ref().take(place - replies.len()));
            let answer = if room > 0 {
                handler(self, &words[1..])
            } else {
                Err(Reply::error("ERR the reply is too large"))
            };
            let reply = answer.unwrap_or_else(|error| error);
            room = room.saturating_sub(reply.bytes());
            replies.push(reply);
        }
        replies.extend(of_calls);
        Ok(Reply::Array(replies))
    }

    pub(super) async fn watch(&mut self, keys: &[Bytes]) -> Answer {
        if self.multi.is_some() {
            return Err(Reply::error("ERR WATCH inside MULTI is not allowed"));
        }
        self.client.watch(keys).await
    }

    pub(super) fn unwatch(&mut self) -> Answer {
        self.client.watched = Watched::default();
        Ok(Reply::OK)
    }

    pub(super) fn discard(&mut self) -> Answer {
        self.multi.take().ok_or_else(|| Reply::error("ERR DISCARD without MULTI"))?;
        self.unwatch()
    }
}
