//! `COMMAND` describes the commands to clients and tools.

use tombolo_keyspace::{Command, KeyAccess};
use tombolo_resp::{Bytes, Reply};

use super::commands::{COMMANDS, CommandResult, subcommand, unknown_subcommand};

/// The length of a command's description in Redis 7.
const COMMAND_INFO_FIELDS: usize = 10;

/// The facts that `COMMAND INFO` gives, as in [`Command`].
struct CommandInfo {
    name: &'static str,
    arity: i8,
    access: KeyAccess,
    keys: [i8; 3],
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
