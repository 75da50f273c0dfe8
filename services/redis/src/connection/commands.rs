//! These commands concern the connection or the server. Those on data are in `tombolo-keyspace`.

use tombolo_resp::{Bytes, Reply};

use super::Connection;
use crate::channels::By;
use crate::error::excerpt;

/// A reply, or an error.
pub(super) type Answer = Result<Reply, Reply>;

/// Answers the arguments of a command at once.
pub(super) type Handler = fn(&mut Connection<'_>, &[Bytes]) -> Answer;

#[derive(Clone, Copy)]
pub(super) enum Action {
    /// The only kind that a transaction queues, beside commands on data.
    Plain(Handler),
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
    /// Stands for this command, with the script's source.
    EvalSha(&'static str),
    Subscribe(By),
    Unsubscribe(By),
}

/// Each name, with its arity as Redis gives it.
#[expect(
    clippy::redundant_closure_for_method_calls,
    reason = "a method's path would fix the lifetime"
)]
pub(super) static COMMANDS: [(&str, i8, Action); 24] = [
    ("multi", 1, Action::Multi),
    ("exec", 1, Action::Exec),
    ("discard", 1, Action::Discard),
    ("watch", -2, Action::Watch),
    ("unwatch", 1, Action::Plain(|it, _| it.unwatch())),
    ("evalsha", -3, Action::EvalSha("eval")),
    ("evalsha_ro", -3, Action::EvalSha("eval_ro")),
    ("script", -2, Action::Script),
    ("subscribe", -2, Action::Subscribe(By::Name)),
    ("psubscribe", -2, Action::Subscribe(By::Pattern)),
    ("unsubscribe", -1, Action::Unsubscribe(By::Name)),
    ("punsubscribe", -1, Action::Unsubscribe(By::Pattern)),
    ("pubsub", -2, Action::Plain(|it, arguments| it.pubsub(arguments))),
    ("auth", -2, Action::Auth),
    ("hello", -1, Action::Hello),
    ("select", 2, Action::Plain(|it, arguments| it.select(arguments))),
    ("client", -2, Action::Plain(|it, arguments| it.client(arguments))),
    ("quit", -1, Action::Quit),
    ("reset", 1, Action::Reset),
    ("wait", 3, Action::Wait),
    ("flushall", -1, Action::FlushAll),
    ("info", -1, Action::Plain(|it, arguments| it.info(arguments))),
    ("config", -2, Action::Plain(|_, arguments| super::information::config(arguments))),
    ("command", -1, Action::Plain(|_, arguments| super::information::command(arguments))),
];

pub(super) fn find(name: &[u8]) -> Option<&'static (&'static str, i8, Action)> {
    COMMANDS.iter().find(|(known, ..)| name.eq_ignore_ascii_case(known.as_bytes()))
}

/// Returns the first argument in lower case, and the others.
pub(super) fn subcommand(arguments: &[Bytes]) -> (String, &[Bytes]) {
    arguments
        .split_first()
        .map_or_else(Default::default, |(first, rest)| (excerpt(first).to_ascii_lowercase(), rest))
}

pub(super) fn unknown_subcommand(command: &str, name: &str) -> Answer {
    Err(Reply::error(format!(
        "ERR unknown subcommand or wrong number of arguments for '{command}|{name}'"
    )))
}
