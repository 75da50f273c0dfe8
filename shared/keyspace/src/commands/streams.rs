//! These commands work on streams.
//!
//! Two regions cannot both deliver an entry once, or both take one explicit id. So those commands need a home. A
//! group's position is one id, so without a home it would also skip an entry that arrives late.

mod claims;
mod entries;
mod groups;
mod ids;
mod info;
mod open_stream;
mod pending;
mod progress;
mod reads;
mod trimming;

use tombolo_datatypes::redis::stream::StreamId;
use tombolo_resp::Reply;

use self::reads::StreamRead;
pub(crate) use self::reads::keys_and_ids;
use crate::arguments::{ListEnd, Request, is};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{CommandFault, Outcome};
use crate::{Abort, Command, Transaction, check_arity};

const SECTION: CommandSection = CommandSection("Streams");
const BLOCKS: &str = "With `~`, it may keep another number of extra entries.";

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("xack", -4, pending::xack),
    SECTION.write("xadd", -5, entries::xadd).differs(BLOCKS),
    SECTION.write("xautoclaim", -6, claims::xautoclaim),
    SECTION.write("xclaim", -6, claims::xclaim),
    SECTION.write("xdel", -3, entries::xdel),
    SECTION.write("xgroup", -2, groups::xgroup).keys(KeyArguments::Second),
    SECTION
        .read("xinfo", -2, info::xinfo)
        .keys(KeyArguments::Second)
        .differs("The sizes of the radix tree are estimates from the length."),
    SECTION.read("xlen", 2, entries::xlen),
    SECTION.read("xpending", -3, pending::xpending),
    SECTION.read("xrange", -4, |tx, request| entries::range(tx, request, ListEnd::Front)),
    SECTION.read("xread", -4, reads::read).keys(KeyArguments::Streams).waits(StreamRead::wait),
    SECTION
        .write("xreadgroup", -7, reads::read)
        .keys(KeyArguments::Streams)
        .waits(StreamRead::wait)
        .differs("Without `COUNT`, it returns a long backlog in parts."),
    SECTION.read("xrevrange", -4, |tx, request| entries::range(tx, request, ListEnd::Back)),
    SECTION.write("xsetid", -3, entries::xsetid),
    SECTION.write("xtrim", -4, entries::xtrim).differs(BLOCKS),
];

/// A subcommand's name, its arity, and its arguments for `HELP`.
type Subcommand = (&'static str, i8, &'static str);

/// Ends the whole unit unless one region decides. A script that went on could drop a job that it has popped.
fn require_home(tx: &Transaction, feature: &str) -> Outcome<()> {
    let Some(rivals) = tx.store.rivals() else { return Ok(()) };
    let command = rivals.home_command();
    let line = format!("ERR {feature} need a database with a home; set one with: {command}");
    Err(Abort::Failed(Reply::error(line)).into())
}

/// Returns the name of the request's subcommand, whose arity it checks.
fn subcommand(request: &Request, known: &[Subcommand]) -> Outcome<&'static str> {
    let Some(&(name, arity, _)) = known.iter().find(|(name, ..)| is(&request[1], name)) else {
        return Err(try_help("unknown subcommand", request));
    };
    match check_arity(&format!("{}|{name}", shown(&request[0])), arity, request) {
        Err(Reply::Error(line)) => Err(CommandFault::Error(line)),
        _ => Ok(name),
    }
}

fn subcommand_syntax(request: &Request) -> CommandFault {
    try_help("unknown subcommand or wrong number of arguments for", request)
}

fn try_help(problem: &str, request: &Request) -> CommandFault {
    let command = shown(&request[0]).to_ascii_uppercase();
    format!("ERR {problem} '{}'. Try {command} HELP.", shown(&request[1])).into()
}

fn help(command: &str, known: &[Subcommand]) -> Reply {
    let title = format!("{command} <subcommand> [<argument> ...], with one of:");
    let usages = known.iter().map(|(name, _, usage)| name.to_ascii_uppercase() + usage);
    Reply::Array([title].into_iter().chain(usages).map(|line| Reply::Status(line.into())).collect())
}

fn no_key_or_group(key: &[u8], group: &[u8]) -> String {
    format!("NOGROUP No such key '{}' or consumer group '{}'", shown(key), shown(group))
}

fn no_group(key: &[u8], group: &[u8]) -> String {
    format!("NOGROUP No such consumer group '{}' for key name '{}'", shown(group), shown(key))
}

/// Returns an argument for the line of an error.
fn shown(argument: &[u8]) -> String {
    String::from_utf8_lossy(argument).replace(['\r', '\n'], " ")
}

fn id_reply(id: StreamId) -> Reply {
    Reply::bulk(id.to_string())
}

fn number_reply(number: u64) -> Reply {
    Reply::Integer(number.cast_signed())
}
