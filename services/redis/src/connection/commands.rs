//! These commands concern the connection or the server. Those on data are in `tombolo-keyspace`.

use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use crate::channels::SubscribeBy;
use crate::error::excerpt;

/// A reply, or an error.
pub(super) type CommandResult = Result<Reply, Reply>;

/// Answers the arguments of a command at once.
pub(super) type PlainHandler = fn(&mut RedisConnection<'_>, &[Bytes]) -> CommandResult;

#[derive(Clone, Copy)]
pub(super) enum CommandAction {
    /// A transaction queues it, and runs it after the commands on data.
    Plain(PlainHandler),
    Auth,
    Hello,
    Quit,
    Reset,
    Multi,
    Exec,
    Discard,
    Watch,
    Wait,
    FlushAll,
    Script,
    /// It runs as the named command, once its digest is replaced by the script's source.
    EvalSha(&'static str),
    Subscribe(SubscribeBy),
    Unsubscribe(SubscribeBy),
}

pub(super) struct ConnectionCommand {
    pub(super) name: &'static str,
    /// The length of a request with its name. A negative arity is a minimum.
    pub(super) arity: i8,
    pub(super) action: CommandAction,
}

const fn row(name: &'static str, arity: i8, action: CommandAction) -> ConnectionCommand {
    ConnectionCommand { name, arity, action }
}

#[expect(
    clippy::redundant_closure_for_method_calls,
    reason = "a method's path would fix the lifetime"
)]
pub(super) static COMMANDS: &[ConnectionCommand] = &[
    row("multi", 1, CommandAction::Multi),
    row("exec", 1, CommandAction::Exec),
    row("discard", 1, CommandAction::Discard),
    row("watch", -2, CommandAction::Watch),
    row("unwatch", 1, CommandAction::Plain(|connection, _| connection.unwatch())),
    row("evalsha", -3, CommandAction::EvalSha("eval")),
    row("evalsha_ro", -3, CommandAction::EvalSha("eval_ro")),
    row("script", -2, CommandAction::Script),
    row("subscribe", -2, CommandAction::Subscribe(SubscribeBy::Name)),
    row("psubscribe", -2, CommandAction::Subscribe(SubscribeBy::Pattern)),
    row("unsubscribe", -1, CommandAction::Unsubscribe(SubscribeBy::Name)),
    row("punsubscribe", -1, CommandAction::Unsubscribe(SubscribeBy::Pattern)),
    row("ssubscribe", -2, CommandAction::Subscribe(SubscribeBy::Shard)),
    row("sunsubscribe", -1, CommandAction::Unsubscribe(SubscribeBy::Shard)),
    row("pubsub", -2, CommandAction::Plain(|connection, arguments| connection.pubsub(arguments))),
    row("auth", -2, CommandAction::Auth),
    row("hello", -1, CommandAction::Hello),
    row("select", 2, CommandAction::Plain(|connection, arguments| connection.select(arguments))),
    row("client", -2, CommandAction::Plain(|connection, arguments| connection.client(arguments))),
    row("quit", -1, CommandAction::Quit),
    row("reset", 1, CommandAction::Reset),
    row("wait", 3, CommandAction::Wait),
    row("flushall", -1, CommandAction::FlushAll),
    row(
        "sentinel",
        -2,
        CommandAction::Plain(|connection, arguments| connection.sentinel(arguments)),
    ),
    row("role", 1, CommandAction::Plain(|connection, _| connection.role())),
    row("info", -1, CommandAction::Plain(|connection, arguments| connection.info(arguments))),
    row("config", -2, CommandAction::Plain(|connection, arguments| connection.config(arguments))),
    row(
        "command",
        -1,
        CommandAction::Plain(|_, arguments| super::command_info::command(arguments)),
    ),
];

pub(super) fn find(name: &[u8]) -> Option<&'static ConnectionCommand> {
    COMMANDS.iter().find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()))
}

/// The subcommands that `CLIENT LIST` and `INFO` name, as Redis does.
const SUBCOMMANDS: &str = "client|caching client|getname client|getredir client|id client|info client|kill \
    client|list client|no-evict client|reply client|setinfo client|setname client|tracking client|trackinginfo \
    client|unblock command|count command|info command|list config|get config|resetstat config|set pubsub|channels \
    pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub script|exists script|flush script|load";

/// Returns the name of a command with that of its subcommand, if it has one.
pub(super) fn full_name(name: &'static str, request: &[Bytes]) -> &'static str {
    let ("client" | "command" | "config" | "pubsub" | "script", [_, word, ..]) = (name, request)
    else {
        return name;
    };
    let wanted = format!("{name}|{}", excerpt(word));
    SUBCOMMANDS.split(' ').find(|known| known.eq_ignore_ascii_case(&wanted)).unwrap_or(name)
}

/// Returns the first argument in lower case, and the others.
pub(super) fn subcommand(arguments: &[Bytes]) -> (String, &[Bytes]) {
    match arguments {
        [first, rest @ ..] => (excerpt(first).to_ascii_lowercase(), rest),
        [] => (String::new(), &[]),
    }
}

pub(super) fn unknown_subcommand<T>(command: &str, name: &str) -> Result<T, Reply> {
    Err(Reply::error(format!(
        "ERR unknown subcommand or wrong number of arguments for '{command}|{name}'"
    )))
}
