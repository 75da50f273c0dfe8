//! `EVALSHA` names a script that only this region may know, but the database's home may have to run it.
//!
//! So the connection turns it into an `EVAL` with the source, before it is queued or forwarded. It adds the digest
//! of a known script, so that nothing on the way to the home hashes the source again.

use std::collections::BTreeMap;

use tombolo_keyspace::Command;
use tombolo_redis_executor::{Invocation, ScriptLimits, error_reply};
use tombolo_region::SubmitError;
use tombolo_region::host::permits::run_blocking;
use tombolo_region::memory::{Purpose, SMALL_BYTES};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::{CommandAction, CommandResult, PlainHandler, subcommand, unknown_subcommand};
use super::dispatch::AdmittedRequest;
use super::flush::check_mode;
use super::multi::DISCARDED;
use crate::frontend::lua_limits;

/// The memory that compiling takes for each byte of a script.
const COMPILED_BYTES: usize = 16;

/// The effects that a transaction's `SCRIPT` commands will have. Its later `EVALSHA`s must see them already.
#[derive(Default)]
pub(super) struct QueuedScripts {
    loaded: BTreeMap<Vec<u8>, Bytes>,
    is_flushed: bool,
}

pub(super) fn unknown() -> Reply {
    Reply::error("NOSCRIPT No matching script. Please use EVAL.")
}

impl RedisConnection<'_> {
    /// Remembers the script of an `EVAL`, and turns an `EVALSHA` of a known one into that.
    pub(super) fn with_script(&mut self, request: AdmittedRequest) -> AdmittedRequest {
        let (name, source, digest, words) = match &request {
            AdmittedRequest::Data(Invocation { command, request, .. })
                if command.name.starts_with("eval") =>
            {
                let source = &request[1];
                let digest = tombolo_lua::sha1_hex(source);
                // A new script may never run again, so a home should neither be asked for it nor keep it.
                let known_digest =
                    self.server.scripts.get(digest.as_bytes()).map(|_| digest.as_bytes().into());
                self.server.scripts.insert(digest.as_bytes(), source);
                if let Some(multi) = self.multi.as_mut().filter(|multi| multi.scripts.is_flushed) {
                    multi.scripts.loaded.insert(digest.into(), source.clone());
                }
                (command.name, source.clone(), known_digest, request)
            }
            AdmittedRequest::Other(CommandAction::EvalSha(name), words)
                if let Some(source) = self.find_script(&words[1]) =>
            {
                (*name, source, Some(words[1].clone()), words)
            }
            _ => return request,
        };
        let name = if declares_no_writes(&source) { "eval_ro" } else { name };
        let Some(command) = Command::find(name.as_bytes()) else { return request };
        let after_script = &words[2..];
        let request = [&[name.as_bytes().into(), source], after_script].concat();
        AdmittedRequest::Data(Invocation { command, request, digest: digest.map(Box::new) })
    }

    fn find_script(&self, digest: &[u8]) -> Option<Bytes> {
        if let Some(multi) = &self.multi {
            let loaded = multi.scripts.loaded.get(&digest.to_ascii_lowercase());
            if loaded.is_some() || multi.scripts.is_flushed {
                return loaded.cloned();
            }
        }
        self.server.scripts.get(digest)
    }

    /// Runs `SCRIPT`, or queues it in the open transaction.
    pub(super) async fn script(&mut self, request: Vec<Bytes>) -> CommandResult {
        let handler = self.prepare_script(&request[1..]).await;
        let bytes_max = self.limits().request_bytes_max;
        let Some(multi) = &mut self.multi else {
            return handler.and_then(|handler| handler(self, &request[1..]));
        };
        let queued = match handler {
            // As in Redis, only a fault of the command itself waits for `EXEC`.
            Err(Reply::Error(line)) if !line.starts_with("ERR") => Err(Reply::Error(line)),
            handler => multi.add_other(handler, request, bytes_max),
        };
        queued.inspect_err(|_| multi.fail(Reply::error(DISCARDED)))?;
        Ok(Reply::Status("QUEUED".into()))
    }

    /// Does the part of `SCRIPT` that can wait or fail, and returns the rest.
    async fn prepare_script(&mut self, arguments: &[Bytes]) -> Result<PlainHandler, Reply> {
        let (name, arguments) = subcommand(arguments);
        match (name.as_str(), arguments) {
            ("load", [source]) => {
                self.compile(source.clone()).await?;
                if let Some(multi) = &mut self.multi {
                    multi
                        .scripts
                        .loaded
                        .insert(tombolo_lua::sha1_hex(source).into(), source.clone());
                }
                Ok(load)
            }
            ("exists", [_, ..]) => Ok(exists),
            ("flush", mode) => {
                check_mode(mode)?;
                self.client.context.grants().check_unconfined(Scope::Write).map_err(error_reply)?;
                if let Some(multi) = &mut self.multi {
                    multi.scripts = QueuedScripts { is_flushed: true, ..QueuedScripts::default() };
                }
                Ok(flush)
            }
            _ => unknown_subcommand("script", &name),
        }
    }

    async fn compile(&mut self, source: Bytes) -> Result<(), Reply> {
        let account = self.client.context.account(self.server.region.memory());
        let bytes = COMPILED_BYTES * source.len().saturating_sub(SMALL_BYTES);
        let memory = account.reserve(Purpose::Work, bytes).await;
        let _memory = memory.map_err(|cause| error_reply(SubmitError::from(cause)))?;
        let permit = self.server.executor.command_permits().acquire().await.map_err(error_reply)?;
        let check = move || tombolo_lua::check(&source, lua_limits(ScriptLimits::LONG));
        run_blocking(permit, check).await.map_err(error_reply)?.map_err(Reply::error)
    }
}

fn load(connection: &mut RedisConnection<'_>, arguments: &[Bytes]) -> CommandResult {
    let digest = tombolo_lua::sha1_hex(&arguments[1]);
    connection.server.scripts.insert(digest.as_bytes(), &arguments[1]);
    Ok(Reply::bulk(digest))
}

fn exists(connection: &mut RedisConnection<'_>, arguments: &[Bytes]) -> CommandResult {
    let found = arguments[1..].iter().map(|digest| connection.server.scripts.get(digest));
    Ok(Reply::Array(found.map(|source| Reply::Integer(source.is_some().into())).collect()))
}

fn flush(connection: &mut RedisConnection<'_>, _: &[Bytes]) -> CommandResult {
    connection.server.scripts.clear();
    Ok(Reply::OK)
}

/// True if the script begins like `#!lua flags=no-writes`.
fn declares_no_writes(source: &[u8]) -> bool {
    let Some(rest) = source.strip_prefix(b"#!") else { return false };
    let first_line = rest.split(|byte| *byte == b'\n').next().unwrap_or_default();
    String::from_utf8_lossy(first_line).contains("no-writes")
}
