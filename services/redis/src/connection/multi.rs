//! A transaction queues commands until `EXEC`. Those on data then run as one unit, and the others after it.

use tombolo_keyspace::Access;
use tombolo_resp::{Bytes, Parser, Reply};

use super::Connection;
use super::commands::{Action, Answer, Handler};
use super::dispatch::Request;
use super::handshake::parse_database;
use crate::batch::{Call, DATABASES, Unit};

#[derive(Default)]
pub(super) struct Multi {
    calls: Vec<Call>,
    /// The other commands, each with its place among all.
    others: Vec<(usize, Handler, Vec<Bytes>)>,
    /// The database after the queued commands.
    selected: usize,
    /// The database of the calls.
    database: Option<usize>,
    has_failed: bool,
    pub(super) bytes: usize,
}

impl Multi {
    fn add(&mut self, request: Request, bytes_max: usize) -> Result<(), Reply> {
        let (Request::Data(Call { request: words, .. }) | Request::Other(_, words)) = &request;
        let bytes = Some(self.bytes + size_of::<Request>() + Parser::bytes_of(words))
            .filter(|it| *it <= bytes_max);
        self.bytes = bytes.ok_or_else(|| {
            Reply::error(format!("ERR the transaction exceeds {bytes_max} bytes"))
        })?;
        let place = self.calls.len() + self.others.len();
        match request {
            Request::Data(call) => {
                if call.command.access != Access::None
                    && *self.database.get_or_insert(self.selected) != self.selected
                {
                    return Err(Reply::error("ERR a transaction cannot use two databases"));
                }
                self.calls.push(call);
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
        self.pipeline.add_reply(error);
    }

    /// Takes `request` if it belongs to a transaction and need not wait for the pipeline.
    pub(super) fn queue(&mut self, request: Request) -> Result<Option<Request>, Reply> {
        let bytes_max = self.limits().request_bytes_max;
        match (&mut self.multi, request) {
            (None, Request::Other(Action::Multi, _)) => {
                self.multi = Some(Multi { selected: self.database, ..Multi::default() });
                self.pipeline.add_reply(Reply::OK);
            }
            (Some(multi), Request::Other(Action::Exec, _))
                if !multi.has_failed
                    && multi.others.is_empty()
                    && self.watched.bytes == 0
                    && !self.watched.is_incomplete =>
            {
                self.pipeline.add(Unit::Multi {
                    watched: Vec::new(),
                    calls: core::mem::take(&mut multi.calls),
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
                self.pipeline.add_reply(Reply::Status("QUEUED".into()));
            }
        }
        Ok(None)
    }

    pub(super) async fn exec(&mut self) -> Answer {
        let multi = self.multi.take().ok_or_else(|| Reply::error("ERR EXEC without MULTI"))?;
        let watched = core::mem::take(&mut self.watched);
        if multi.has_failed || watched.is_incomplete {
            return Err(Reply::error(
                "EXECABORT Transaction discarded because of previous errors.",
            ));
        }
        if watched.has_changed {
            return Ok(Reply::NullArray);
        }
        let database = multi.database.unwrap_or(self.database);
        // The keys of other databases are checked just before.
        for other in (0..DATABASES).filter(|other| *other != database) {
            let watched = watched.of(other);
            if !watched.is_empty() {
                self.transact(other, watched, Vec::new()).await?;
            }
        }
        let mut of_calls =
            self.transact(database, watched.of(database), multi.calls).await?.into_iter();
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

    /// Returns the replies to `calls`. A home compares the versions, even if the calls only read.
    async fn transact(
        &mut self,
        database: usize,
        watched: Vec<Bytes>,
        calls: Vec<Call>,
    ) -> Result<Vec<Reply>, Reply> {
        let unit = Unit::Multi { watched, calls };
        let reply = if unit.names_versions() {
            self.execute_at_home(database, unit).await
        } else {
            self.execute_one(database, unit).await
        };
        if let Reply::Array(replies) = reply { Ok(replies) } else { Err(reply) }
    }

    pub(super) fn discard(&mut self) -> Answer {
        self.multi.take().ok_or_else(|| Reply::error("ERR DISCARD without MULTI"))?;
        self.unwatch()
    }
}
