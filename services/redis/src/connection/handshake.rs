//! These commands set a connection's token, protocol and database.

use tokio::time::Instant;
use tombolo_redis_executor::DATABASES;
use tombolo_resp::{Bytes, Protocol, Reply, parse_integer};

use super::RedisConnection;
use super::client::ReplyMode;
use super::client::{CLIENT_NAMES, parse_name};
use super::commands::{CommandResult, subcommand};
use super::info::VERSION;
use crate::error::{integer, refused, syntax};

pub(super) fn parse_database(text: &[u8]) -> Result<usize, Reply> {
    match usize::try_from(integer(text)?) {
        Ok(database) if database < DATABASES => Ok(database),
        _ => Err(Reply::error("ERR DB index is out of range")),
    }
}

fn parse_protocol(version: &[u8]) -> Result<Protocol, Reply> {
    match parse_integer(version) {
        Some(2) => Ok(Protocol::Resp2),
        Some(3) => Ok(Protocol::Resp3),
        Some(_) => Err(Reply::error("NOPROTO unsupported protocol version")),
        None => Err(Reply::error("ERR Protocol version is not an integer or out of range")),
    }
}

pub(super) fn protocol_number(protocol: Protocol) -> i64 {
    if protocol == Protocol::Resp2 { 2 } else { 3 }
}

impl RedisConnection<'_> {
    /// Takes a token as the password of any user. As in REST, a region without tokens does not read it.
    pub(super) async fn auth(&mut self, arguments: &[Bytes]) -> CommandResult {
        let ([token] | [_, token]) = arguments else { return Err(syntax()) };
        if self.server.region.settings().security.tokens {
            let principal = self.admission.authenticate(&String::from_utf8_lossy(token)).await;
            let principal = principal.map_err(|refusal| refused(&refusal))?;
            self.client.set_principal(principal.clone());
            self.memory.set_user(self.client.context.user());
            self.entry.facts.lock().principal.clone_from(&self.client.context.principal);
            *self.entry.outbox.principal.lock() = Some(principal.clone());
            self.server.with_tracking(|table| table.set_principal(self.entry.id, principal));
            self.drop_forbidden_subscriptions();
        }
        Ok(Reply::OK)
    }

    pub(super) async fn hello(&mut self, mut arguments: &[Bytes]) -> CommandResult {
        let protocol = match arguments.split_off_first() {
            Some(version) => parse_protocol(version)?,
            None => self.client.protocol,
        };
        let mut credentials = None;
        let mut name = None;
        while !arguments.is_empty() {
            let (option, rest) = subcommand(arguments);
            match option.as_str() {
                "auth" if rest.len() >= 2 => {
                    credentials = Some(&rest[..2]);
                    arguments = &rest[2..];
                }
                "setname" if !rest.is_empty() => {
                    name = Some(parse_name(CLIENT_NAMES, &rest[0])?);
                    arguments = &rest[1..];
                }
                _ => {
                    return Err(Reply::error(format!(
                        "ERR Syntax error in HELLO option '{option}'"
                    )));
                }
            }
        }
        if let Some(credentials) = credentials {
            self.auth(credentials).await?;
        } else if self.needs_token() {
            return Err(Reply::error("NOAUTH send AUTH first, or HELLO 3 AUTH default TOKEN"));
        }
        if let Some(name) = name {
            self.entry.facts.lock().name = name;
        }
        // Queued invalidations have the form of the earlier protocol.
        self.send_all_messages();
        self.client.protocol = protocol;
        self.share_facts();
        let mut facts = vec![
            ("server", Reply::bulk("redis")),
            ("version", Reply::bulk(VERSION)),
            ("proto", Reply::Integer(protocol_number(protocol))),
            ("id", Reply::count(self.entry.id)),
            ("mode", Reply::bulk(self.mode())),
        ];
        if !self.entry.socket.is_to_sentinel() {
            let role = if self.server.region.is_ready() { "master" } else { "replica" };
            facts.push(("role", Reply::bulk(role)));
        }
        facts.push(("modules", Reply::Array(Vec::new())));
        Ok(Reply::Map(
            facts.into_iter().flat_map(|(name, value)| [Reply::bulk(name), value]).collect(),
        ))
    }

    pub(super) fn select(&mut self, arguments: &[Bytes]) -> CommandResult {
        self.client.database = parse_database(&arguments[0])?;
        Ok(Reply::OK)
    }

    pub(super) fn reset(&mut self) -> CommandResult {
        if self.client.context.principal.take().is_some() {
            self.admission.log_out();
            self.entry.facts.lock().principal = None;
            self.login_deadline = Instant::now() + self.server.region.settings().http.keep_alive;
        }
        self.multi = None;
        self.entry.facts.lock().name = None;
        self.reply_mode = ReplyMode::On;
        self.client.database = 0;
        self.client.protocol = Protocol::Resp2;
        self.stop_tracking();
        self.subscriptions.clear();
        self.unwatch()?;
        Ok(Reply::Status("RESET".into()))
    }
}
