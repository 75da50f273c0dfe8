//! These commands need no keys.

use tombolo_resp::Reply;

use crate::arguments::{Request, all_arguments, arguments, arity_error};
use crate::command::CommandSection;
use crate::fault::Outcome;
use crate::{ChannelKind, Command, Transaction};

pub(super) const COMMANDS: &[Command] = &[
    CommandSection("Pub/sub").without_database("publish", 3, publish),
    CommandSection("Pub/sub").without_database("spublish", 3, spublish),
    CommandSection("Connection").without_database("echo", 2, ping),
    CommandSection("Connection").without_database("ping", -1, ping),
    CommandSection("Server")
        .without_database("time", 1, time)
        .differs("It has whole milliseconds, and stands still during a transaction or a script."),
];

fn ping(_: &mut Transaction, request: &Request) -> Outcome {
    match all_arguments(request) {
        [] => Ok(Reply::Status("PONG".into())),
        [message] => Ok(Reply::Bulk(message.clone())),
        _ => Err(arity_error(request)),
    }
}

fn time(tx: &mut Transaction, _: &Request) -> Outcome {
    let seconds = tx.now_ms / 1000;
    let microseconds = tx.now_ms % 1000 * 1000;
    Ok(Reply::Array(vec![Reply::bulk(seconds.to_string()), Reply::bulk(microseconds.to_string())]))
}

fn publish(tx: &mut Transaction, request: &Request) -> Outcome {
    publish_on(ChannelKind::Ordinary, tx, request)
}

fn spublish(tx: &mut Transaction, request: &Request) -> Outcome {
    publish_on(ChannelKind::Shard, tx, request)
}

fn publish_on(kind: ChannelKind, tx: &mut Transaction, request: &Request) -> Outcome {
    let [channel, message] = arguments(request)?;
    tx.budget.spend_bytes(size_of_val(request) + channel.len() + message.len())?;
    Ok(tx.store.publish(kind, channel, message)?)
}
