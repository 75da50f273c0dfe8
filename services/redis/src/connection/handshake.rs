//! These commands set a connection's token, protocol, database and name.

use tokio::time::Instant;
use tombolo_redis_executor::DATABASES;
use tombolo_resp::{Bytes, Protocol, Reply, parse_integer};

use super::RedisConnection;
use super::commands::{CommandResult, subcommand, unknown_subcommand};
use super::information::VERSION;
use super::subscriptions::Subscriptions;
use crate::error::{integer, refused, syntax};

/// The longest name of a connection.
const NAME_BYTES: usize = 1_024;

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

impl RedisConnection<'_> {
    /// Takes a token as the password of any user. As in REST, a region without tokens does not read it.
    pub(super) async fn auth(&mut self, arguments: &[Bytes]) -> CommandResult {
        let ([token] | [_, token]) = arguments else { return Err(syntax()) };
        if self.server.region.settings().security.tokens {
            let principal = self.admission.authenticate(&String::from_utf8_lossy(token)).await;
            self.client.context.principal = Some(principal.map_err(|refusal| refused(&refusal))?);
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
                    name = rest.first();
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
            self.set_name(name)?;
        }
        self.client.protocol = protocol;
        let facts = [
            ("server", Reply::bulk("redis")),
            ("version", Reply::bulk(VERSION)),
            ("proto", Reply::Integer(self.protocol_number())),
            ("id", Reply::count(self.id)),
            ("mode", Reply::bulk("standalone")),
            ("role", Reply::bulk("master")),
            ("modules", Reply::Array(Vec::new())),
        ];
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
            self.login_deadline = Instant::now() + self.server.region.settings().http.keep_alive;
        }
        self.multi = None;
        self.name = None;
        self.client.database = 0;
        self.client.protocol = Protocol::Resp2;
        self.subscriptions = Subscriptions::new(&self.server);
        self.unwatch()?;
        Ok(Reply::Status("RESET".into()))
    }

    pub(super) fn client(&mut self, arguments: &[Bytes]) -> CommandResult {
        let (name, arguments) = subcommand(arguments);
        match (name.as_str(), arguments) {
            ("id", []) => Ok(Reply::count(self.id)),
            ("getname", []) => Ok(self.name.clone().into()),
            ("setname", [name]) => self.set_name(name),
            ("setinfo", [_, _]) => Ok(Reply::OK),
            ("info", []) => Ok(Reply::Verbatim(format!(
                "id={} addr={} name={} db={} resp={}\n",
                self.id,
                self.admission.remote().map(|address| address.to_string()).unwrap_or_default(),
                String::from_utf8_lossy(self.name.as_deref().unwrap_or_default()),
                self.client.database,
                self.protocol_number(),
            ))),
            _ => unknown_subcommand("client", &name),
        }
    }

    fn set_name(&mut self, name: &Bytes) -> CommandResult {
        if name.len() > NAME_BYTES {
            return Err(Reply::error(format!("ERR the name exceeds {NAME_BYTES} bytes")));
        }
        if !name.iter().all(u8::is_ascii_graphic) {
            return Err(Reply::error(
                "ERR Client names cannot contain spaces, newlines or special characters.",
            ));
        }
        self.name = if name.is_empty() { None } else { Some(name.clone()) };
        Ok(Reply::OK)
    }

    fn protocol_number(&self) -> i64 {
        if self.client.protocol == Protocol::Resp2 { 2 } else { 3 }
    }
}
