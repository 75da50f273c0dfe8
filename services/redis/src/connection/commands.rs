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
    /// The only kind that a transaction queues, beside commands on data.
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
pub(super) static COMMANDS: [ConnectionCommand; 24] = [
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
    row("pubsub", -2, CommandAction::Plain(|connection, arguments| connection.pubsub(arguments))),
    row("auth", -2, CommandAction::Auth),
    row("hello", -1, CommandAction::Hello),
    row("select", 2, CommandAction::Plain(|connection, arguments| connection.select(arguments))),
    row("client", -2, CommandAction::Plain(|connection, arguments| connection.client(arguments))),
    row("quit", -1, CommandAction::Quit),
    row("reset", 1, CommandAction::Reset),
    row("wait", 3, CommandAction::Wait),
    row("flushall", -1, CommandAction::FlushAll),
    row("info", -1, CommandAction::Plain(|connection, arguments| connection.info(arguments))),
    row("config", -2, CommandAction::Plain(|_, arguments| super::information::config(arguments))),
    row("command", -1, CommandAction::Plain(|_, arguments| super::information::command(arguments))),
];

pub(super) fn find(name: &[u8]) -> Option<&'static ConnectionCommand> {
    COMMANDS.iter().find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()))
}

/// Returns the first argument in lower case, and the others.
pub(super) fn subcommand(arguments: &[Bytes]) -> (String, &[Bytes]) {
    match arguments {
        [first, rest @ ..] => (excerpt(first).to_ascii_lowercase(), rest),
        [] => (String::new(), &[]),
    }
}

pub(super) fn unknown_subcommand(command: &str, name: &str) -> CommandResult {
    Err(Reply::error(format!(
        "ERR unknown subcommand or wrong number of arguments for '{command}|{name}'"
    )))
}
