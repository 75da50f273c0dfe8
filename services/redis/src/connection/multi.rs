//! A transaction queues commands until `EXEC`. Those on data then run as one unit, and the others after it.

use tombolo_keyspace::KeyAccess;
use tombolo_redis_executor::{Invocation, RepeatedScripts, Unit, WatchedKeys};
use tombolo_resp::{Bytes, Parser, Reply};

use super::RedisConnection;
use super::commands::{CommandAction, CommandResult, PlainHandler, full_name};
use super::dispatch::AdmittedRequest;
use super::handshake::parse_database;
use super::scripts::QueuedScripts;

const NOT_ALLOWED: &str = "ERR Command not allowed inside a transaction";

/// The memory of a queued command beside its arguments. A larger value would refuse transactions that fit before.
const COMMAND_BYTES: usize = 48;
const _: () = assert!(size_of::<AdmittedRequest>() <= COMMAND_BYTES);

pub(super) const DISCARDED: &str = "EXECABORT Transaction discarded because of previous errors.";

#[derive(Default)]
pub(super) struct Multi {
    invocations: Vec<Invocation>,
    repeated_scripts: RepeatedScripts,
    others: Vec<QueuedCommand>,
    /// The database after the queued commands.
    pub(super) selected: usize,
    /// The database of the invocations.
    database: Option<usize>,
    /// The reply to `EXEC`, if the transaction has failed. It then keeps no commands.
    failure: Option<Reply>,
    pub(super) scripts: QueuedScripts,
    pub(super) bytes: usize,
}

/// A queued command that is not on data.
struct QueuedCommand {
    /// Its place among all commands of the transaction.
    place: usize,
    /// Its handler, or its error if that is known already.
    handler: Result<PlainHandler, Reply>,
    words: Vec<Bytes>,
}

impl Multi {
    /// Takes back the bytes of an earlier script that `request` shares, before the request adds them again.
    fn discount(&mut self, request: &AdmittedRequest) {
        if let AdmittedRequest::Data(invocation) = request
            && self.repeated_scripts.number_of(invocation).is_some()
        {
            self.bytes -= invocation.request[1].len();
        }
    }

    pub(super) fn fail(&mut self, failure: Reply) {
        *self = Self { failure: Some(failure), ..Self::default() };
    }

    pub(super) fn len(&self) -> usize {
        self.invocations.len() + self.others.len()
    }

    fn add(&mut self, request: AdmittedRequest, bytes_max: usize) -> Result<(), Reply> {
        match request {
            AdmittedRequest::Data(invocation) => {
                self.reserve(&invocation.request, bytes_max)?;
                if invocation.command.access != KeyAccess::None
                    && *self.database.get_or_insert(self.selected) != self.selected
                {
                    return Err(Reply::error("ERR a transaction cannot use two databases"));
                }
                self.invocations.push(invocation);
                self.forget_if_failed();
                Ok(())
            }
            AdmittedRequest::Other(CommandAction::Plain(handler), words) => {
                if words[0].eq_ignore_ascii_case(b"select") {
                    self.selected = parse_database(&words[1]).unwrap_or(self.selected);
                }
                self.add_other(Ok(handler), words, bytes_max)
            }
            AdmittedRequest::Other(CommandAction::EvalSha(_), words) => {
                self.add_other(Err(super::scripts::unknown()), words, bytes_max)
            }
            AdmittedRequest::Other(..) => Err(Reply::error(NOT_ALLOWED)),
        }
    }

    pub(super) fn add_other(
        &mut self,
        handler: Result<PlainHandler, Reply>,
        words: Vec<Bytes>,
        bytes_max: usize,
    ) -> Result<(), Reply> {
        self.reserve(&words, bytes_max)?;
        self.others.push(QueuedCommand { place: self.len(), handler, words });
        self.forget_if_failed();
        Ok(())
    }

    fn reserve(&mut self, words: &[Bytes], bytes_max: usize) -> Result<(), Reply> {
        let bytes = self.bytes + COMMAND_BYTES + Parser::bytes_of(words);
        if bytes > bytes_max {
            return Err(Reply::error(format!(
                "ERR the transaction exceeds {bytes_max} bytes; split it"
            )));
        }
        self.bytes = bytes;
        Ok(())
    }

    /// True if it has queued this subcommand of `CLIENT`.
    fn has(&self, subcommand: &str) -> bool {
        self.others.iter().any(|queued| full_name("client", &queued.words) == subcommand)
    }

    fn forget_if_failed(&mut self) {
        if let Some(failure) = self.failure.take() {
            self.fail(failure);
        }
    }
}

impl RedisConnection<'_> {
    /// Answers a request that is not executed. It fails the open transaction.
    pub(super) fn refuse(&mut self, error: Reply) {
        if let Some(multi) = &mut self.multi {
            multi.fail(Reply::error(DISCARDED));
        }
        self.end_caching();
        self.pending.add_reply(error);
    }

    /// Takes `request` if it belongs to a transaction and need not wait for the pipeline. Otherwise returns it.
    pub(super) fn queue(
        &mut self,
        request: AdmittedRequest,
    ) -> Result<Option<AdmittedRequest>, Reply> {
        let bytes_max = self.limits().request_bytes_max;
        let Some(multi) = &mut self.multi else {
            if !matches!(request, AdmittedRequest::Other(CommandAction::Multi, _)) {
                return Ok(Some(request));
            }
            self.multi = Some(Multi { selected: self.client.database, ..Multi::default() });
            self.pending.add_reply(Reply::OK);
            return Ok(None);
        };
        let has_watched = self.client.watched.bytes() > 0 || self.client.watched.is_incomplete();
        let fits_pipeline = multi.failure.is_none() && multi.others.is_empty() && !has_watched;
        match request {
            AdmittedRequest::Other(CommandAction::Exec, _) if fits_pipeline => {
                let invocations = core::mem::take(&mut multi.invocations);
                self.add_unit(Unit::Multi { watched: Vec::new(), invocations });
                self.multi = None;
            }
            AdmittedRequest::Other(action, _) if is_never_queued(action) => {
                return Ok(Some(request));
            }
            // `SCRIPT` queues itself, once it has compiled its source.
            AdmittedRequest::Other(CommandAction::Script, _) => return Ok(Some(request)),
            _ if self.command == "client|reply" => return Err(Reply::error(NOT_ALLOWED)),
            _ => {
                multi.discount(&request);
                multi.add(request, bytes_max)?;
                self.pending.add_reply(Reply::Status("QUEUED".into()));
            }
        }
        Ok(None)
    }

    pub(super) async fn exec(&mut self) -> CommandResult {
        let multi = self.multi.take().ok_or_else(|| Reply::error("ERR EXEC without MULTI"))?;
        if multi.failure.is_some() || self.client.watched.is_incomplete() {
            self.unwatch()?;
            return Err(multi.failure.unwrap_or_else(|| Reply::error(DISCARDED)));
        }
        let database = multi.database.unwrap_or(self.client.database);
        // `CLIENT` runs after the reads, so a queued one cannot choose among them.
        let has_untracked_reads = multi.has("client|tracking") && !multi.invocations.is_empty();
        match &mut self.tracking {
            Some(tracking) if multi.has("client|caching") => {
                tracking.begin_all_reads(&multi.invocations);
            }
            Some(tracking) => tracking.begin_reads(&multi.invocations),
            None => {}
        }
        let mut data_replies = self.client.exec(database, multi.invocations).await?.into_iter();
        let mut replies = Vec::new();
        let mut room = self.limits().request_bytes_max;
        for QueuedCommand { place, handler, words } in multi.others {
            replies.extend(data_replies.by_ref().take(place - replies.len()));
            let answer = if room > 0 {
                handler.and_then(|handler| handler(self, &words[1..]))
            } else {
                Err(Reply::error("ERR the reply is too large"))
            };
            let reply = answer.unwrap_or_else(|error| error);
            room = room.saturating_sub(reply.bytes());
            replies.push(reply);
        }
        replies.extend(data_replies);
        if has_untracked_reads {
            self.server.with_tracking(|table| table.invalidate_client(self.entry.id));
        }
        Ok(Reply::Array(replies))
    }

    pub(super) async fn watch(&mut self, keys: &[Bytes]) -> CommandResult {
        if self.multi.is_some() {
            return Err(Reply::error("ERR WATCH inside MULTI is not allowed"));
        }
        self.client.watch(keys).await
    }

    pub(super) fn unwatch(&mut self) -> CommandResult {
        self.client.watched = WatchedKeys::default();
        Ok(Reply::OK)
    }

    pub(super) fn discard(&mut self) -> CommandResult {
        self.multi.take().ok_or_else(|| Reply::error("ERR DISCARD without MULTI"))?;
        self.unwatch()
    }
}

fn is_never_queued(action: CommandAction) -> bool {
    matches!(
        action,
        CommandAction::Multi
            | CommandAction::Exec
            | CommandAction::Discard
            | CommandAction::Watch
            | CommandAction::Quit
            | CommandAction::Reset
    )
}
