//! A digest becomes its script's source at once, so a home region needs no copy of it.

use tombolo_actors::host::permits::run_blocking;
use tombolo_keyspace::Command;
use tombolo_redis_executor::{Invocation, ScriptLimits, error_reply};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::Connection;
use super::commands::{Action, Answer, subcommand, unknown_subcommand};
use super::dispatch::Request;
use super::flush::check_mode;
use crate::frontend::lua_limits;

pub(super) fn unknown() -> Answer {
    Err(Reply::error("NOSCRIPT No matching script. Please use EVAL."))
}

impl Connection<'_> {
    /// Remembers the script of an `EVAL`, and turns an `EVALSHA` of a known one into that.
    pub(super) fn with_script(&self, request: Request) -> Request {
        let (name, source, words) = match &request {
            Request::Data(Invocation { command, request }) if command.name.starts_with("eval") => {
                self.server.scripts.add(&request[1]);
                (command.name, request[1].clone(), request)
            }
            Request::Other(Action::EvalSha(name), words)
                if let Some(source) = self.server.scripts.get(&words[1]) =>
            {
                (*name, source, words)
            }
            _ => return request,
        };
        let name = if declares_no_writes(&source) { "eval_ro" } else { name }.as_bytes();
        let call = Command::find(name).map(|command| Invocation {
            command,
            request: [&[name.into(), source], &words[2..]].concat(),
        });
        call.map_or(request, Request::Data)
    }

    pub(super) async fn script(&mut self, arguments: &[Bytes]) -> Answer {
        let (name, arguments) = subcommand(arguments);
        let server = &self.server;
        match (name.as_str(), arguments) {
            ("load", [source]) => {
                let permit = server.executor.command_permits().acquire().await;
                let copy = source.clone();
                let check = move || tombolo_lua::check(&copy, lua_limits(ScriptLimits::LONG));
                let checked = async { run_blocking(permit?, check).await }.await;
                checked.map_err(error_reply)?.map_err(Reply::error)?;
                Ok(Reply::bulk(server.scripts.add(source)))
            }
            ("exists", [_, ..]) => Ok(Reply::Array(
                arguments
                    .iter()
                    .map(|it| Reply::Integer(server.scripts.get(it).is_some().into()))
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

fn declares_no_writes(source: &[u8]) -> bool {
    let shebang =
        source.strip_prefix(b"#!").and_then(|rest| rest.split(|byte| *byte == b'\n').next());
    shebang.is_some_and(|line| String::from_utf8_lossy(line).contains("no-writes"))
}
