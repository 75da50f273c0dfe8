//! `INFO`, `CONFIG GET` and `COMMAND` give the facts that clients and tools ask for.

use tombolo_keyspace::{Command, KeyAccess, matches};
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::{COMMANDS, CommandResult, subcommand, unknown_subcommand};

/// The version of Redis whose replies these are.
pub(super) const VERSION: &str = "7.0.15";

/// The settings with which Redis comes nearest.
const SETTINGS: [[&str; 2]; 6] = [
    ["save", ""],
    ["appendonly", "yes"],
    ["appendfsync", "always"],
    ["databases", "16"],
    ["maxmemory", "0"],
    ["maxmemory-policy", "noeviction"],
];

/// The length of a command's description in Redis 7.
const COMMAND_INFO_FIELDS: usize = 10;

/// The facts that `COMMAND INFO` gives, as in [`Command`].
struct CommandInfo {
    name: &'static str,
    arity: i8,
    access: KeyAccess,
    keys: [i8; 3],
}

impl RedisConnection<'_> {
    pub(super) fn info(&self, asked: &[Bytes]) -> CommandResult {
        let region = &self.server.region;
        let release = env!("CARGO_PKG_VERSION");
        let metrics = &self.server.metrics;
        let name = region.name();
        let replica = region.replica();
        let uptime_s = region.now_ms().saturating_sub(region.started_at_ms()) / 1_000;
        let connected = metrics.connections.get();
        let blocked = metrics.blocked.get();
        let commands = metrics.commands.get();
        let errors = metrics.errors.get();
        let server = format!(
            "redis_version:{VERSION} redis_mode:standalone tombolo_version:{release} tombolo_region:{name} \
             run_id:{replica} arch_bits:{} uptime_in_seconds:{uptime_s}",
            usize::BITS
        );
        let sections = [
            ("Server", server),
            ("Clients", format!("connected_clients:{connected} blocked_clients:{blocked}")),
            ("Memory", "maxmemory:0 maxmemory_policy:noeviction".to_owned()),
            ("Persistence", format!("loading:{} aof_enabled:1", u8::from(region.is_catching_up()))),
            ("Stats", format!("total_commands_processed:{commands} total_error_replies:{errors}")),
            ("Replication", "role:master".to_owned()),
            ("Cluster", "cluster_enabled:0".to_owned()),
        ];
        let is_asked = |name: &str| {
            asked.is_empty()
                || asked.iter().any(|section| section.eq_ignore_ascii_case(name.as_bytes()))
        };
        let shown = sections
            .iter()
            .filter(|(name, _)| [name, "all", "default", "everything"].into_iter().any(is_asked));
        let texts: Vec<_> = shown
            .map(|(name, facts)| format!("# {name}\r\n{}\r\n", facts.replace(' ', "\r\n")))
            .collect();
        Ok(Reply::Verbatim(texts.join("\r\n")))
    }
}

pub(super) fn config(arguments: &[Bytes]) -> CommandResult {
    let (name, patterns) = subcommand(arguments);
    if name != "get" || patterns.is_empty() {
        return unknown_subcommand("config", &name);
    }
    let is_asked = |[name, _]: &&[&str; 2]| {
        patterns.iter().any(|pattern| matches(&pattern.to_ascii_lowercase(), name.as_bytes()))
    };
    Ok(Reply::Map(SETTINGS.iter().filter(is_asked).flatten().map(Reply::bulk).collect()))
}

pub(super) fn command(arguments: &[Bytes]) -> CommandResult {
    let on_data = Command::all().map(|&Command { name, arity, access, keys, .. }| CommandInfo {
        name,
        arity,
        access,
        keys,
    });
    let others = COMMANDS.iter().map(|command| CommandInfo {
        name: command.name,
        arity: command.arity,
        access: KeyAccess::None,
        keys: [0; 3],
    });
    let all: Vec<_> = on_data.chain(others).collect();
    let find = |name: &Bytes| {
        all.iter().find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()))
    };
    let (name, arguments) = subcommand(arguments);
    match (name.as_str(), arguments) {
        ("" | "info", []) => Ok(Reply::Array(all.iter().map(describe).collect())),
        ("info", names) if names.len() <= all.len() => Ok(Reply::Array(
            names.iter().map(|name| find(name).map_or(Reply::Null, describe)).collect(),
        )),
        ("count", []) => Ok(Reply::count(all.len())),
        ("list", []) => {
            Ok(Reply::Array(all.iter().map(|command| Reply::bulk(command.name)).collect()))
        }
        // Without `COMMAND DOCS`, redis-cli shows its own help.
        _ => unknown_subcommand("command", &name),
    }
}

fn describe(&CommandInfo { name, arity, access, keys }: &CommandInfo) -> Reply {
    let flags = match access {
        KeyAccess::None => Vec::new(),
        KeyAccess::Read => vec![Reply::Status("readonly".into())],
        KeyAccess::Write => vec![Reply::Status("write".into())],
    };
    let mut parts = vec![Reply::bulk(name), Reply::Integer(arity.into()), Reply::Set(flags)];
    parts.extend(keys.map(|number| Reply::Integer(number.into())));
    // Categories, tips, key specifications and subcommands stay empty.
    parts.resize(COMMAND_INFO_FIELDS, Reply::Set(Vec::new()));
    Reply::Array(parts)
}
