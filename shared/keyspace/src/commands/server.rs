//! These commands need no keys.

use tombolo_resp::Reply;

use crate::arguments::Request;
use crate::command::Group;
use crate::fault::{Outcome, wrong_arity};
use crate::{Command, Transaction};

pub(super) const COMMANDS: &[Command] = &[
    Group("Pub/sub").plain("publish", 3, publish),
    Group("Connection").plain("echo", 2, ping),
    Group("Connection").plain("ping", -1, ping),
    Group("Server")
        .plain("time", 1, time)
        .differs("It has whole milliseconds, and stands still during a transaction or a script."),
];

fn ping(_: &mut Transaction, request: &Request) -> Outcome {
    match request {
        [_] => Ok(Reply::Status("PONG".into())),
        [_, message] => Ok(Reply::Bulk(message.clone())),
        _ => Err(wrong_arity(&request[0]).into()),
    }
}

fn time(tx: &mut Transaction, _: &Request) -> Outcome {
    let parts = [tx.now_ms / 1000, tx.now_ms % 1000 * 1000];
    Ok(Reply::Array(parts.map(|it| Reply::bulk(it.to_string())).into()))
}

fn publish(tx: &mut Transaction, request: &Request) -> Outcome {
    tx.budget.spend_bytes(size_of_val(request) + request[1].len() + request[2].len())?;
    Ok(tx.store.publish(&request[1], &request[2])?)
}
