//! These subcommands of `CLIENT` concern the connection itself. Those on other connections are in `other_clients`.

use core::mem::take;

use tokio::time::Instant;
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::{CommandResult, subcommand, unknown_subcommand};
use super::multi::Multi;
use super::other_clients::describe;
use crate::channels::SubscribeBy;
use crate::error::{excerpt, syntax};

/// The longest name of a connection or of its library.
const NAME_BYTES: usize = 1_024;

/// The subject of the error for a bad name.
pub(super) const CLIENT_NAMES: &str = "Client names";

/// The setting of `CLIENT REPLY`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplyMode {
    On,
    Off,
    /// It drops the reply to `CLIENT REPLY SKIP`, and the next.
    SkipTwo,
    SkipOne,
}

impl ReplyMode {
    /// Moves on by one reply. Returns true if the client wants it.
    pub(super) fn advance(&mut self) -> bool {
        let is_wanted = *self == Self::On;
        *self = match *self {
            Self::On | Self::SkipOne => Self::On,
            Self::Off => Self::Off,
            Self::SkipTwo => Self::SkipOne,
        };
        is_wanted
    }
}

impl RedisConnection<'_> {
    pub(super) fn client(&mut self, arguments: &[Bytes]) -> CommandResult {
        let (name, arguments) = subcommand(arguments);
        self.share_facts();
        match (name.as_str(), arguments) {
            ("id", []) => Ok(Reply::count(self.entry.id)),
            ("getname", []) => Ok(self.entry.facts().name.into()),
            ("setname", [name]) => self.set_name(name),
            ("setinfo", [attribute, value]) => Ok(self.set_library(attribute, value)),
            ("info", []) => Ok(Reply::Verbatim(describe(&self.entry, &self.entry.facts()))),
            ("reply", [mode]) => self.set_reply_mode(mode),
            ("no-evict", [switch]) => no_evict(switch),
            ("tracking", [switch, options @ ..]) => self.set_tracking(switch, options),
            ("caching", _) => self.set_caching(arguments),
            ("getredir", []) => Ok(self.redirection()),
            ("trackinginfo", []) => Ok(self.tracking_info()),
            ("list", _) => self.list_clients(arguments),
            ("kill", [_, ..]) => self.kill_clients(arguments),
            ("unblock", [id, reason @ ..]) if reason.len() <= 1 => self.unblock_client(id, reason),
            _ => unknown_subcommand("client", &name),
        }
    }

    fn set_name(&self, name: &Bytes) -> CommandResult {
        self.entry.facts.lock().name = parse_name(CLIENT_NAMES, name)?;
        Ok(Reply::OK)
    }

    /// Keeps what `CLIENT LIST` can show. It refuses nothing, because clients send it as they connect.
    fn set_library(&self, attribute: &[u8], value: &Bytes) -> Reply {
        let attribute = excerpt(attribute).to_ascii_lowercase();
        let name = parse_name(&attribute, value).unwrap_or_default();
        let mut facts = self.entry.facts.lock();
        match attribute.as_str() {
            "lib-name" => facts.lib_name = name,
            "lib-ver" => facts.lib_version = name,
            _ => {}
        }
        Reply::OK
    }

    fn set_reply_mode(&mut self, mode: &[u8]) -> CommandResult {
        self.reply_mode = match &*mode.to_ascii_lowercase() {
            b"on" => ReplyMode::On,
            b"skip" if self.reply_mode != ReplyMode::Off => ReplyMode::SkipTwo,
            b"off" | b"skip" => ReplyMode::Off,
            _ => return Err(syntax()),
        };
        Ok(Reply::OK)
    }

    /// Shows the connection's state and calls to other connections.
    pub(super) fn share_facts(&mut self) {
        let mut facts = self.entry.facts.lock();
        if !self.tally.is_empty() {
            facts.command = Some((self.command, Instant::now()));
        }
        facts.protocol = self.client.protocol;
        facts.database = self.client.database;
        facts.channels = self.subscriptions.count_by(SubscribeBy::Name);
        facts.patterns = self.subscriptions.count_by(SubscribeBy::Pattern);
        facts.shard_channels = self.subscriptions.count_by(SubscribeBy::Shard);
        facts.queued = self.multi.as_ref().map(Multi::len);
        facts.queued_bytes = self.multi.as_ref().map_or(0, |multi| multi.bytes);
        facts.input_bytes = self.stream.input_bytes();
        facts.spare_input_bytes = self.stream.spare_input_bytes();
        facts.request_bytes = self.request_bytes;
        // Short replies leave at once.
        facts.output_bytes =
            if self.stream.is_congested() { self.stream.output_bytes() } else { 0 };
        facts.held_bytes = self.held_bytes();
        drop(facts);
        self.tally.flush(take(&mut self.stream.received_bytes), take(&mut self.stream.sent_bytes));
    }
}

pub(super) fn parse_name(subject: &str, name: &Bytes) -> Result<Option<Bytes>, Reply> {
    if name.len() > NAME_BYTES {
        return Err(Reply::error(format!("ERR the name exceeds {NAME_BYTES} bytes")));
    }
    if !name.iter().all(u8::is_ascii_graphic) {
        return Err(Reply::error(format!(
            "ERR {subject} cannot contain spaces, newlines or special characters."
        )));
    }
    Ok(if name.is_empty() { None } else { Some(name.clone()) })
}

fn no_evict(switch: &[u8]) -> CommandResult {
    match &*switch.to_ascii_lowercase() {
        b"off" => Ok(Reply::OK),
        b"on" => Err(Reply::error("ERR no connection is exempt from the region's memory limit")),
        _ => Err(syntax()),
    }
}
