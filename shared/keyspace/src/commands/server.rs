//! These commands run scripts, or need no keys.

use tombolo_resp::Reply;

use crate::arguments::{Request, integer, magnitude};
use crate::budget::STEP_BYTES;
use crate::command::Group;
use crate::fault::{Outcome, ensure, wrong_arity};
use crate::{Abort, Access, Command, Transaction, check_arity};

const SCRIPTS: Group = Group("Scripts");
const NOT_IN_SCRIPTS: [&str; 8] =
    ["eval", "eval_ro", "blpop", "brpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax"];
const BOUNDED: &str = "A script that exceeds its limits ends and writes nothing.";

pub(super) const COMMANDS: &[Command] = &[
    SCRIPTS
        .write("eval", -3, |tx, it| eval(tx, it, Access::Write))
        .key_count_at(2)
        .differs(BOUNDED),
    SCRIPTS
        .read("eval_ro", -3, |tx, it| eval(tx, it, Access::Read))
        .key_count_at(2)
        .differs(BOUNDED),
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

fn eval(tx: &mut Transaction, request: &Request, access: Access) -> Outcome {
    let count = integer(&request[2])?;
    ensure(count >= 0, "ERR Number of keys can't be negative")?;
    let (keys, arguments) = request[3..]
        .split_at_checked(magnitude(count))
        .ok_or("ERR Number of keys can't be greater than number of args")?;
    let mut abort = None;
    let reply = (tx.eval)(&request[1], keys, arguments, &mut |request| {
        call(tx, &request, access).map_err(|it| abort = Some(it)).ok()
    });
    Ok(abort.map_or(reply, Err)?)
}

fn call(tx: &mut Transaction, request: &Request, access: Access) -> Result<Reply, Abort> {
    let reply = match callable(request, access) {
        Ok(command) => tx.run(command, request)?,
        Err(line) => Reply::error(line),
    };
    // The interpreter copies the reply into its own memory, so it costs only time here.
    let bytes = reply.bytes();
    tx.budget.check_room(bytes)?;
    tx.budget.spend_steps(1 + bytes / STEP_BYTES)?;
    Ok(reply)
}

fn callable(request: &Request, access: Access) -> Result<&'static Command, &'static str> {
    let name = request
        .first()
        .ok_or("ERR Please specify at least one argument for this redis lib call")?;
    let command = Command::find(name).ok_or("ERR Unknown Redis command called from script")?;
    if check_arity(command.name, command.arity, request).is_err() {
        Err("ERR Wrong number of args calling Redis command from script")
    } else if NOT_IN_SCRIPTS.contains(&command.name) {
        Err("ERR This Redis command is not allowed from script")
    } else if access == Access::Read
        && (command.access == Access::Write || command.name == "publish")
    {
        Err("ERR Write commands are not allowed from read-only scripts.")
    } else {
        Ok(command)
    }
}
