//! A pipeline may be executed in several parts, but a transaction must not be. A *unit* is what is never split:
//! one command, or all commands between `MULTI` and `EXEC`. It has one reply.

use std::collections::BTreeMap;

use tombolo_datatypes::Work;
use tombolo_keyspace::{Abort, Command, KeyAccess, Transaction, check_arity};
use tombolo_resp::{Bytes, Reply};

/// The work of a typical script beside its arguments.
const SCRIPT_WORK: Work = Work(32);

/// A command on data, with the right number of arguments.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// The command.
    pub command: &'static Command,
    /// Its name and its arguments.
    pub request: Vec<Bytes>,
    /// The digest of an `EVAL`'s source, unless the script is new to the region. It can travel in place of the source.
    /// It is boxed, because a transaction may queue a hundred thousand commands without one.
    pub digest: Option<Box<Bytes>>,
}

/// Commands that are executed atomically.
#[derive(Clone, Debug)]
pub enum Unit {
    /// One command.
    One(Invocation),
    /// A transaction.
    Multi {
        /// Keys, each followed by a version. The transaction runs only if the keys still have those versions.
        watched: Vec<Bytes>,
        /// Its commands.
        invocations: Vec<Invocation>,
    },
    /// A request for the versions of these keys.
    Watch(Vec<Bytes>),
}

impl Invocation {
    /// Returns `None` if the command is unknown, or the number of arguments is wrong.
    pub fn parse(request: Vec<Bytes>) -> Option<Self> {
        let command = Command::find(request.first()?)?;
        check_arity(command.name, command.arity, &request).ok()?;
        Some(Self { command, request, digest: None })
    }

    /// Returns the source of an `EVAL`.
    pub(crate) fn script(&self) -> Option<&Bytes> {
        self.command.name.starts_with("eval").then(|| &self.request[1])
    }

    /// Counts each argument after the first key as an element.
    fn work(&self) -> Work {
        let bytes = self.request.iter().map(|argument| argument.len()).sum();
        Work::ITEM
            + Work::of_cells(self.request.len().saturating_sub(2).max(1))
            + Work::of_bytes(bytes)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.command.keys_of(&self.request)
    }
}

impl Unit {
    /// Returns its commands with their arguments.
    pub fn invocations(&self) -> &[Invocation] {
        match self {
            Self::One(invocation) => core::slice::from_ref(invocation),
            Self::Multi { invocations, .. } => invocations,
            Self::Watch(_) => &[],
        }
    }

    pub(crate) fn commands(&self) -> impl Iterator<Item = &'static Command> {
        self.invocations().iter().map(|invocation| invocation.command)
    }

    /// Estimates its work from its arguments. The allowance bounds what depends on stored keys.
    pub(crate) fn work(&self) -> Work {
        let arguments: Work = self.invocations().iter().map(Invocation::work).sum();
        if self.has_script() { arguments + SCRIPT_WORK } else { arguments }
    }

    /// True if it has an effect, and so must never be executed twice.
    pub(crate) fn writes(&self) -> bool {
        self.commands().any(|command| command.access == KeyAccess::Write) || self.publishes()
    }

    pub(crate) fn publishes(&self) -> bool {
        self.commands().any(|command| matches!(command.name, "publish" | "spublish"))
    }

    pub(crate) fn has_script(&self) -> bool {
        self.invocations().iter().any(|invocation| invocation.script().is_some())
    }

    pub(crate) fn uses_keys(&self) -> bool {
        self.names_versions() || self.commands().any(|command| command.access != KeyAccess::None)
    }

    pub(crate) fn names_versions(&self) -> bool {
        match self {
            Self::One(_) => false,
            Self::Multi { watched, .. } => !watched.is_empty(),
            Self::Watch(_) => true,
        }
    }

    pub(crate) fn execute(&self, transaction: &mut Transaction<'_>) -> Result<Reply, Abort> {
        let mut replies = Vec::new();
        match self {
            Self::One(Invocation { command, request, .. }) => {
                return transaction.execute(command, request);
            }
            Self::Watch(keys) => {
                for key in keys {
                    replies.push(Reply::Bulk(transaction.version(key)?));
                }
            }
            Self::Multi { watched, invocations } => {
                let (pairs, _) = watched.as_chunks();
                for [key, version] in pairs {
                    if !transaction.has_version(key, version)? {
                        return Ok(Reply::NullArray);
                    }
                }
                for Invocation { command, request, .. } in invocations {
                    transaction.check_lengths(request)?;
                    replies.push(transaction.execute(command, request)?);
                }
            }
        }
        Ok(Reply::Array(replies))
    }
}

/// Numbers the sources of some commands, in the order of their first use. The commands must outlive its use.
///
/// A transaction of 1,000 jobs names one script of 26 KB a thousand times, by its digest. Those commands share the
/// source in memory, so it must count once, and travel to a home once.
#[derive(Debug, Default)]
pub struct RepeatedScripts {
    by_address: BTreeMap<usize, usize>,
}

impl RepeatedScripts {
    /// Returns the number of the command's script, if an earlier command shares it.
    pub fn number_of(&mut self, invocation: &Invocation) -> Option<usize> {
        let source = invocation.script()?;
        let unused = self.by_address.len();
        let number = *self.by_address.entry(source.as_ptr().addr()).or_insert(unused);
        (number < unused).then_some(number)
    }
}
