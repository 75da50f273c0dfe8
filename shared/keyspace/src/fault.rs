//! Commands fail in two ways. An *error*, such as `WRONGTYPE`, is the reply of one command, and the others go on.
//! An *abort*, such as an exceeded limit, ends the whole transaction.

use std::borrow::Cow;

use tombolo_resp::Reply;

/// The reason why a whole transaction ends. Nothing of it is written.
#[derive(Debug)]
pub enum Abort {
    /// It exceeds its limits, or the store cannot do this here.
    Exhausted,
    /// It needs more memory than is reserved for it.
    NeedsMemory,
    /// It fails with this reply.
    Failed(Reply),
}

pub(crate) enum CommandFault {
    /// The line of an error reply. The command has written nothing.
    Error(Cow<'static, str>),
    Abort(Abort),
}

pub(crate) type Outcome<T = Reply> = Result<T, CommandFault>;

pub(crate) const SYNTAX: &str = "ERR syntax error";
pub(crate) const NO_KEY: &str = "ERR no such key";
pub(crate) const NO_INTEGER: &str = "ERR value is not an integer or out of range";
pub(crate) const NO_FLOAT: &str = "ERR value is not a valid float";

pub(crate) fn ensure(holds: bool, error: &'static str) -> Outcome<()> {
    if holds { Ok(()) } else { Err(error.into()) }
}

pub(crate) fn wrong_arity(name: &[u8]) -> String {
    format!("ERR wrong number of arguments for '{}' command", lower_case(name))
}

pub(crate) fn invalid_deadline(name: &[u8]) -> CommandFault {
    format!("ERR invalid expire time in '{}' command", lower_case(name)).into()
}

pub(crate) fn lower_case(name: &[u8]) -> String {
    String::from_utf8_lossy(name).to_ascii_lowercase()
}

impl From<&'static str> for CommandFault {
    fn from(line: &'static str) -> Self {
        Self::Error(line.into())
    }
}

impl From<String> for CommandFault {
    fn from(line: String) -> Self {
        Self::Error(line.into())
    }
}

impl From<Abort> for CommandFault {
    fn from(abort: Abort) -> Self {
        Self::Abort(abort)
    }
}
