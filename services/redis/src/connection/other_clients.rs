//! `CLIENT LIST`, `KILL` and `UNBLOCK` reach the other connections of this region.
//!
//! Applications with different tokens must not see or close each other's connections. So a token reaches its own, and
//! needs a grant for the whole region to reach more.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply, parse_integer};

use super::RedisConnection;
use super::commands::{CommandResult, subcommand};
use super::handshake::protocol_number;
use crate::clients::{Blockage, ClientEntry, ClientFacts};
use crate::error::{excerpt, integer, syntax};

/// The scopes that show the connections of other tokens.
const TO_LIST: &[Scope] = &[Scope::Read, Scope::Monitor, Scope::Operate];

/// The scopes that may act on the connections of other tokens.
const TO_CONTROL: &[Scope] = &[Scope::Operate];

#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientType {
    Normal,
    PubSub,
    /// A master or a replica. No connection has this type.
    Replication,
}

/// The conditions that a connection must meet.
#[derive(Default)]
struct ClientFilter<'a> {
    ids: Option<BTreeSet<usize>>,
    except: Option<usize>,
    client_type: Option<ClientType>,
    remote: Option<&'a [u8]>,
    local: Option<&'a [u8]>,
    user: Option<&'a [u8]>,
}

impl ClientType {
    fn parse(word: &[u8]) -> Result<Self, Reply> {
        match &*word.to_ascii_lowercase() {
            b"normal" => Ok(Self::Normal),
            b"pubsub" => Ok(Self::PubSub),
            b"master" | b"replica" | b"slave" => Ok(Self::Replication),
            _ => Err(Reply::error(format!("ERR Unknown client type '{}'", excerpt(word)))),
        }
    }
}

impl<'a> ClientFilter<'a> {
    fn for_kill(arguments: &'a [Bytes], own_id: usize) -> Result<Self, Reply> {
        let mut filter = Self { except: Some(own_id), ..Self::default() };
        for pair in arguments.chunks(2) {
            let (option, [value]) = subcommand(pair) else { return Err(syntax()) };
            match option.as_str() {
                "id" => match parse_id(value) {
                    Ok(id @ 1..) => filter.ids = Some([id].into()),
                    _ => return Err(Reply::error("ERR client-id should be greater than 0")),
                },
                "type" => filter.client_type = Some(ClientType::parse(value)?),
                "addr" => filter.remote = Some(value),
                "laddr" => filter.local = Some(value),
                "user" => filter.user = Some(value),
                "skipme" if value.eq_ignore_ascii_case(b"yes") => filter.except = Some(own_id),
                "skipme" if value.eq_ignore_ascii_case(b"no") => filter.except = None,
                _ => return Err(syntax()),
            }
        }
        Ok(filter)
    }

    fn matches(&self, client: &ClientEntry, facts: &ClientFacts) -> bool {
        let client_type =
            if facts.is_subscriber() { ClientType::PubSub } else { ClientType::Normal };
        self.except != Some(client.id)
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&client.id))
            && self.client_type.is_none_or(|wanted| wanted == client_type)
            && self
                .remote
                .is_none_or(|wanted| wanted == client.socket.remote.to_string().as_bytes())
            && self.local.is_none_or(|wanted| wanted == client.socket.local.to_string().as_bytes())
            && self.user.is_none_or(|wanted| wanted == facts.user().as_bytes())
    }
}

impl RedisConnection<'_> {
    /// Finds a connection on which this one may act.
    pub(super) fn visible_client(&self, id: usize) -> Option<Arc<ClientEntry>> {
        self.server.clients.get(id).filter(|client| self.reaches(&client.facts(), TO_CONTROL))
    }

    fn reaches(&self, other: &ClientFacts, scopes: &[Scope]) -> bool {
        let Some(own) = &self.client.context.principal else { return true };
        // One subject can have JWTs with different grants.
        other
            .principal
            .as_ref()
            .is_some_and(|other| other.id == own.id && other.grants == own.grants)
            || scopes.iter().any(|scope| own.grants.check_unconfined(*scope).is_ok())
    }

    pub(super) fn list_clients(&self, arguments: &[Bytes]) -> CommandResult {
        let mut filter = ClientFilter::default();
        let (option, values) = subcommand(arguments);
        match (option.as_str(), values) {
            _ if arguments.is_empty() => {}
            ("type", [word]) => filter.client_type = Some(ClientType::parse(word)?),
            ("id", [_, ..]) => {
                filter.ids = Some(values.iter().map(|id| parse_id(id)).collect::<Result<_, _>>()?);
            }
            _ => return Err(syntax()),
        }
        let bytes_max = self.limits().request_bytes_max;
        let mut text = String::new();
        for client in self.server.clients.all() {
            let facts = client.facts();
            if self.reaches(&facts, TO_LIST) && filter.matches(&client, &facts) {
                text += &describe(&client, &facts);
            }
            if text.len() > bytes_max {
                return Err(Reply::error(
                    "ERR the reply is too large; select clients by TYPE or ID",
                ));
            }
        }
        Ok(Reply::Verbatim(text))
    }

    pub(super) fn kill_clients(&self, arguments: &[Bytes]) -> CommandResult {
        let [address] = arguments else {
            return Ok(Reply::count(self.kill(&ClientFilter::for_kill(arguments, self.entry.id)?)));
        };
        match self.kill(&ClientFilter { remote: Some(address), ..ClientFilter::default() }) {
            0 => Err(Reply::error("ERR No such client")),
            _ => Ok(Reply::OK),
        }
    }

    fn kill(&self, filter: &ClientFilter<'_>) -> usize {
        let mut killed = 0;
        for client in self.server.clients.all() {
            let facts = client.facts();
            if self.reaches(&facts, TO_CONTROL) && filter.matches(&client, &facts) {
                self.server.clients.kill(&client);
                killed += 1;
            }
        }
        killed
    }

    pub(super) fn unblock_client(&self, id: &[u8], reason: &[Bytes]) -> CommandResult {
        let outcome = match reason.first().map(|word| word.to_ascii_lowercase()).as_deref() {
            None | Some(b"timeout") => Blockage::TimedOut,
            Some(b"error") => Blockage::Failed,
            _ => return Err(Reply::error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")),
        };
        if let Ok(id) = usize::try_from(integer(id)?)
            && let Some(client) = self.visible_client(id)
            && client.change_blockage(Blockage::Blocked, outcome)
        {
            client.outbox.wake();
            return Ok(Reply::Integer(1));
        }
        Ok(Reply::Integer(0))
    }
}

/// A negative id becomes 0, which no connection has.
fn parse_id(text: &[u8]) -> Result<usize, Reply> {
    let id = parse_integer(text).ok_or_else(|| Reply::error("ERR Invalid client ID"))?;
    Ok(usize::try_from(id).unwrap_or(0))
}

/// Returns a line of `CLIENT LIST`. It lacks the fields about buffers that only Redis has.
pub(super) fn describe(client: &ClientEntry, facts: &ClientFacts) -> String {
    let text = |name: &Option<Bytes>| {
        String::from_utf8_lossy(name.as_deref().unwrap_or_default()).into_owned()
    };
    let optional =
        |number: Option<usize>| number.map_or("-1".to_owned(), |number| number.to_string());
    let (command, active_at) = facts.command.unwrap_or(("NULL", client.opened_at));
    let output_bytes = facts.output_bytes + client.outbox.bytes();
    let fields = [
        ("id", client.id.to_string()),
        ("addr", client.socket.remote.to_string()),
        ("laddr", client.socket.local.to_string()),
        ("fd", client.socket.descriptor.to_string()),
        ("name", text(&facts.name)),
        ("age", client.opened_at.elapsed().as_secs().to_string()),
        ("idle", active_at.elapsed().as_secs().to_string()),
        ("flags", flags(facts)),
        ("db", facts.database.to_string()),
        ("sub", facts.channels.to_string()),
        ("psub", facts.patterns.to_string()),
        ("ssub", facts.shard_channels.to_string()),
        ("multi", optional(facts.queued)),
        ("qbuf", facts.input_bytes.to_string()),
        ("qbuf-free", facts.spare_input_bytes.to_string()),
        ("argv-mem", facts.request_bytes.to_string()),
        ("multi-mem", facts.queued_bytes.to_string()),
        ("obl", facts.output_bytes.to_string()),
        ("oll", client.outbox.len().to_string()),
        ("omem", output_bytes.to_string()),
        ("tot-mem", (facts.held_bytes + output_bytes).to_string()),
        ("cmd", command.to_owned()),
        ("user", facts.user()),
        ("redir", optional(facts.redirect)),
        ("resp", protocol_number(facts.protocol).to_string()),
        ("lib-name", text(&facts.lib_name)),
        ("lib-ver", text(&facts.lib_version)),
    ];
    fields.map(|(name, value)| format!("{name}={value}")).join(" ") + "\n"
}

fn flags(facts: &ClientFacts) -> String {
    let all = [
        ('P', facts.is_subscriber()),
        ('x', facts.queued.is_some()),
        ('b', facts.blockage == Blockage::Blocked),
        ('t', facts.redirect.is_some()),
    ];
    let flags: String =
        all.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).collect();
    if flags.is_empty() { "N".to_owned() } else { flags }
}
