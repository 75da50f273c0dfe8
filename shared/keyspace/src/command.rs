//! A command describes itself: its arity, its keys, and whether it writes, scans or blocks.

use std::sync::LazyLock;

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply};

use crate::Transaction;
use crate::arguments::{Request, key_count};
use crate::commands::GROUPS;
use crate::fault::{Outcome, wrong_arity};

type Run = fn(&mut Transaction, &Request) -> Outcome;
type Wait = fn(&Request) -> Outcome<Blocking>;

/// A command's use of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It needs no database.
    None,
    /// It only reads.
    Read,
    /// It may write.
    Write,
}

/// One data command.
#[derive(Debug)]
pub struct Command {
    /// The name in lower case.
    pub name: &'static str,
    /// Its heading in the manual.
    pub group: &'static str,
    /// The length of a request with its name. A negative arity is a minimum.
    pub arity: i8,
    /// Its use of the keys.
    pub access: Access,
    /// The first key, the last key and the step, as in `COMMAND INFO`.
    pub keys: [i8; 3],
    /// A sentence on how one region differs from Redis, or nothing.
    pub difference: &'static str,
    key_count_at: Option<usize>,
    wait: Option<Wait>,
    pub(crate) run: Run,
}

/// What a blocking command waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocking {
    /// Any of these keys can serve it.
    pub keys: Vec<Bytes>,
    /// The kind that such a key must have.
    pub kind: Kind,
    /// The longest wait, if there is one.
    pub timeout_ms: Option<u64>,
}

impl Command {
    /// Finds a command by its name in any case.
    pub fn find(name: &[u8]) -> Option<&'static Self> {
        static SORTED: LazyLock<Vec<(u128, &Command)>> = LazyLock::new(|| {
            let mut all: Vec<_> =
                Command::all().map(|it| (packed(it.name.as_bytes()), it)).collect();
            all.sort_unstable_by_key(|it| it.0);
            all
        });
        let at = SORTED.binary_search_by_key(&packed(name), |it| it.0).ok()?;
        Some(SORTED[at].1).filter(|it| it.name.len() == name.len())
    }

    /// Returns all commands, group by group.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        GROUPS.iter().copied().flatten()
    }

    /// Returns the keys that a request names. The request may be invalid.
    pub fn keys_of<'a>(&self, request: &'a [Bytes]) -> impl Iterator<Item = &'a Bytes> + use<'a> {
        let [first, last, step] = self.keys.map(|it| usize::from(it.unsigned_abs()));
        let keys = match self.key_count_at {
            Some(at) => request.get(at).and_then(|it| request[at + 1..].get(..key_count(it).ok()?)),
            None if first == 0 => None,
            None if self.keys[1] < 0 => request.get(first..=request.len().saturating_sub(last)),
            None => request.get(first..=last),
        };
        keys.unwrap_or_default().iter().step_by(step.max(1))
    }

    /// Returns `None` if the command never blocks, or its arguments are invalid.
    pub fn blocking(&self, request: &[Bytes]) -> Option<Blocking> {
        let wait = self.wait?;
        check_arity(self.name, self.arity, request).ok()?;
        wait(request).ok()
    }

    /// True if it visits the keys of the whole database.
    pub fn scans(&self) -> bool {
        self.access != Access::None && self.keys[0] == 0 && self.key_count_at.is_none()
    }

    pub(crate) const fn keys(self, first: i8, last: i8, step: i8) -> Self {
        Self { keys: [first, last, step], ..self }
    }

    pub(crate) const fn no_keys(self) -> Self {
        self.keys(0, 0, 0)
    }

    pub(crate) const fn key_count_at(self, at: usize) -> Self {
        Self { key_count_at: Some(at), ..self.no_keys() }
    }

    pub(crate) const fn waits(self, wait: Wait) -> Self {
        Self { wait: Some(wait), ..self }
    }

    pub(crate) const fn differs(self, difference: &'static str) -> Self {
        Self { difference, ..self }
    }
}

/// A heading, which creates its commands. They have one key unless they say otherwise.
#[derive(Clone, Copy)]
pub(crate) struct Group(pub(crate) &'static str);

impl Group {
    pub(crate) const fn read(self, name: &'static str, arity: i8, run: Run) -> Command {
        Command {
            name,
            group: self.0,
            arity,
            access: Access::Read,
            keys: [1; 3],
            difference: "",
            key_count_at: None,
            wait: None,
            run,
        }
    }

    pub(crate) const fn write(self, name: &'static str, arity: i8, run: Run) -> Command {
        Command { access: Access::Write, ..self.read(name, arity, run) }
    }

    pub(crate) const fn plain(self, name: &'static str, arity: i8, run: Run) -> Command {
        Command { access: Access::None, ..self.read(name, arity, run).no_keys() }
    }
}

/// Checks the length of a request against the arity of the command `name`.
pub fn check_arity(name: &str, arity: i8, request: &[Bytes]) -> Result<(), Reply> {
    let least = usize::from(arity.unsigned_abs());
    if request.len() == least || arity < 0 && request.len() > least {
        return Ok(());
    }
    Err(Reply::error(wrong_arity(name.as_bytes())))
}

/// No name has more than 16 bytes.
fn packed(name: &[u8]) -> u128 {
    name.iter().take(16).fold(0, |bits, byte| bits << 8 | u128::from(byte.to_ascii_lowercase()))
}
