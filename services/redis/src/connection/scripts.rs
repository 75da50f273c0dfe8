//! `EVALSHA` names a script that only this region may know, but the database's home may have to run it.
//!
//! So the connection turns it into an `EVAL` with the source, before it is queued or forwarded.

use tombolo_actors::SubmitError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_actors::memory::{Purpose, SMALL_BYTES};
use tombolo_keyspace::Command;
use tombolo_redis_executor::{Invocation, ScriptLimits, error_reply};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::{CommandAction, CommandResult, subcommand, unknown_subcommand};
use super::dispatch::AdmittedRequest;
use super::flush::check_mode;
use crate::frontend::lua_limits;

/// The memory that compiling takes for each byte of a script.
const COMPILED_BYTES: usize = 16;

pub(super) fn unknown() -> CommandResult {
    Err(Reply::error("NOSCRIPT No matching script. Please use EVAL."))
}

impl RedisConnection<'_> {
    /// Remembers the script of an `EVAL`, and turns an `EVALSHA` of a known one into that.
    pub(super) fn with_script(&self, request: AdmittedRequest) -> AdmittedRequest {
        let (name, source, words) = match &request {
            AdmittedRequest::Data(Invocation { command, request })
                if command.name.starts_with("eval") =>
            {
                let source = &request[1];
                self.server.scripts.add(source);
                (command.name, source.clone(), request)
            }
            AdmittedRequest::Other(CommandAction::EvalSha(name), words)
                if let Some(source) = self.server.scripts.get(&words[1]) =>
            {
                (*name, source, words)
            }
            _ => return request,
        };
        let name = if declares_no_writes(&source) { "eval_ro" } else { name };
        let Some(command) = Command::find(name.as_bytes()) else { return request };
        let after_script = &words[2..];
        let request = [&[name.as_bytes().into(), source], after_script].concat();
        AdmittedRequest::Data(Invocation { command, request })
    }

    pub(super) async fn script(&mut self, arguments: &[Bytes]) -> CommandResult {
        let (name, arguments) = subcommand(arguments);
        let server = &self.server;
        match (name.as_str(), arguments) {
            ("load", [source]) => {
                let account = self.client.context.account(server.region.memory());
                let bytes = COMPILED_BYTES * source.len().saturating_sub(SMALL_BYTES);
                let memory = account.reserve(Purpose::Work, bytes).await;
                let _memory = memory.map_err(|cause| error_reply(SubmitError::from(cause)))?;
                let permit =
                    server.executor.command_permits().acquire().await.map_err(error_reply)?;
                let copy = source.clone();
                let check = move || tombolo_lua::check(&copy, lua_limits(ScriptLimits::LONG));
                let checked = run_blocking(permit, check).await.map_err(error_reply)?;
                checked.map_err(Reply::error)?;
                Ok(Reply::bulk(server.scripts.add(source)))
            }
            ("exists", [_, ..]) => Ok(Reply::Array(
                arguments
                    .iter()
                    .map(|digest| Reply::Integer(server.scripts.get(digest).is_some().into()))
                    .collect(),
            )),
            ("flush", mode) => {
                check_mode(mode)?;
                self.client.context.grant().check_unconfined(Scope::Write).map_err(error_reply)?;
                server.scripts.clear();
                Ok(Reply::OK)
            }
            _ => unknown_subcommand("script", &name),
        }
    }
}

/// True if the script begins like `#!lua flags=no-writes`.
fn declares_no_writes(source: &[u8]) -> bool {
    let Some(rest) = source.strip_prefix(b"#!") else { return false };
    let first_line = rest.split(|byte| *byte == b'\n').next().unwrap_or_default();
    String::from_utf8_lossy(first_line).contains("no-writes")
}
