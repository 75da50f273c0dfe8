//! `COMMAND` describes the commands to clients and tools.

use tombolo_keyspace::{Command, KeyAccess, check_arity};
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
        ("getkeys", [_, ..]) => keys_of(find(&arguments[0]), arguments),
        // Without `COMMAND DOCS`, redis-cli shows its own help.
        _ => unknown_subcommand("command", &name),
    }
}

/// Answers `COMMAND GETKEYS`.
fn keys_of(info: Option<&CommandInfo>, request: &[Bytes]) -> CommandResult {
    let info = info.ok_or_else(|| Reply::error("ERR Invalid command specified"))?;
    // These commands of the connection have their keys where these data commands do.
    let name = match info.name {
        "watch" => "exists",
        "evalsha" | "evalsha_ro" => "eval",
        name => name,
    };
    let command = Command::find(name.as_bytes()).filter(|command| command.takes_keys());
    let command = command.ok_or_else(|| Reply::error("ERR The command has no key arguments"))?;
    if check_arity(info.name, info.arity, request).is_err() {
        return Err(Reply::error("ERR Invalid number of arguments specified for command"));
    }
    let keys: Vec<_> = command.keys_of(request).cloned().map(Reply::Bulk).collect();
    if keys.is_empty() && !command.is_script() {
        return Err(Reply::error("ERR Invalid arguments specified for command"));
    }
    Ok(Reply::Array(keys))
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
