//! The server must know a command's keys, and whether it writes, scans or blocks, before it runs the command.
//!
//! So each command has a row. `SECTION.write("mset", -3, mset).keys(KeyArguments::EveryOther)` says that `MSET`
//! writes, that its request has at least three words, and that every other argument is a key.

use std::sync::LazyLock;

use tombolo_resp::{Bytes, Reply};

use crate::arguments::{Request, key_count};
use crate::commands::{SECTIONS, keys_and_ids, sort_destination};
use crate::fault::{Outcome, wrong_arity};
use crate::{Blocking, Transaction};

/// The buckets of the table of names. Few hold more than one command.
const NAME_BUCKETS: usize = 512;

/// The bytes of a name that choose its bucket.
const HASHED_NAME_BYTES: usize = 16;

type Handler = fn(&mut Transaction, &Request) -> Outcome;
/// Reads from a request what it waits for.
type WaitParser = fn(&Request) -> Outcome<Blocking>;

/// A command's use of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyAccess {
    /// It needs no database.
    None,
    /// It only reads.
    Read,
    /// It may write.
    Write,
}

/// The arguments of a command that are keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyArguments {
    None,
    First,
    /// The first argument is a subcommand.
    Second,
    /// The first half of the words after `STREAMS`.
    Streams,
    FirstTwo,
    All,
    /// The first argument is an operator.
    AllButFirst,
    /// The last argument is a timeout.
    AllButLast,
    /// Keys and values alternate.
    EveryOther,
    /// The word at this position of the request counts the keys, which follow it.
    CountedAt(usize),
    /// A destination comes before the count of the other keys.
    FirstAndCounted,
    /// The option `STORE` may name a second key.
    FirstAndStored,
}

impl KeyArguments {
    /// Returns the first key, the last key and the step, as in `COMMAND INFO`.
    const fn positions(self) -> [i8; 3] {
        match self {
            Self::None | Self::Streams | Self::CountedAt(_) => [0, 0, 0],
            Self::First | Self::FirstAndCounted | Self::FirstAndStored => [1, 1, 1],
            Self::Second => [2, 2, 1],
            Self::FirstTwo => [1, 2, 1],
            Self::All => [1, -1, 1],
            Self::AllButFirst => [2, -1, 1],
            Self::AllButLast => [1, -2, 1],
            Self::EveryOther => [1, -1, 2],
        }
    }

    /// Returns the words from the first key to the last, if the request has them. It omits a destination.
    fn span(self, request: &Request) -> Option<&[Bytes]> {
        let (_name, arguments) = request.split_first()?;
        match self {
            Self::None => None,
            Self::First | Self::FirstAndStored => arguments.get(..1),
            Self::Second => arguments.get(1..2),
            Self::Streams => keys_and_ids(arguments).map(|(keys, _ids)| keys),
            Self::FirstTwo => arguments.get(..2),
            Self::All | Self::EveryOther => Some(arguments),
            Self::AllButFirst => arguments.get(1..),
            Self::AllButLast => arguments.split_last().map(|(_timeout, keys)| keys),
            Self::CountedAt(position) => {
                let (count, rest) = request.get(position..)?.split_first()?;
                rest.get(..key_count(count).ok()?)
            }
            Self::FirstAndCounted => Self::CountedAt(2).span(request),
        }
    }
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
    pub access: KeyAccess,
    /// The first key, the last key and the step, as in `COMMAND INFO`.
    pub keys: [i8; 3],
    /// A sentence on how one region differs from Redis, or nothing.
    pub difference: &'static str,
    key_arguments: KeyArguments,
    wait: Option<WaitParser>,
    pub(crate) run: Handler,
}

impl Command {
    /// Finds a command by its name in any case.
    pub fn find(name: &[u8]) -> Option<&'static Self> {
        static BUCKETS: LazyLock<Vec<Vec<&Command>>> = LazyLock::new(|| {
            let mut buckets = vec![Vec::new(); NAME_BUCKETS];
            for command in Command::all() {
                buckets[bucket_of(command.name.as_bytes())].push(command);
            }
            buckets
        });
        let mut candidates = BUCKETS[bucket_of(name)].iter().copied();
        candidates.find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()))
    }

    /// Returns all commands, section by section.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        SECTIONS.iter().copied().flatten()
    }

    /// Returns the keys that a request names. The request may be invalid.
    pub fn keys_of<'a>(&self, request: &'a [Bytes]) -> impl Iterator<Item = &'a Bytes> + use<'a> {
        let step = if self.key_arguments == KeyArguments::EveryOther { 2 } else { 1 };
        let has_destination = self.key_arguments == KeyArguments::FirstAndCounted;
        let destination = if has_destination { request.get(1) } else { None };
        let others = self.key_arguments.span(request).unwrap_or_default();
        let may_store = self.key_arguments == KeyArguments::FirstAndStored;
        let stored = if may_store { sort_destination(request) } else { None };
        destination.into_iter().chain(others.iter().step_by(step)).chain(stored)
    }

    /// Returns true if its arguments can name keys.
    pub fn takes_keys(&self) -> bool {
        self.key_arguments != KeyArguments::None
    }

    /// Returns `None` if the command never blocks, or its arguments are invalid.
    pub fn blocking(&self, request: &[Bytes]) -> Option<Blocking> {
        let wait = self.wait?;
        check_arity(self.name, self.arity, request).ok()?;
        wait(request).ok()
    }

    /// Returns true if it runs a script.
    pub fn is_script(&self) -> bool {
        self.name.starts_with("eval")
    }

    /// Returns true if it visits the keys of the whole database.
    pub fn scans(&self) -> bool {
        self.access != KeyAccess::None && self.key_arguments == KeyArguments::None
    }

    pub(crate) const fn keys(self, key_arguments: KeyArguments) -> Self {
        Self { keys: key_arguments.positions(), key_arguments, ..self }
    }

    pub(crate) const fn key_count_at(self, position: usize) -> Self {
        self.keys(KeyArguments::CountedAt(position))
    }

    pub(crate) const fn waits(self, wait: WaitParser) -> Self {
        Self { wait: Some(wait), ..self }
    }

    pub(crate) const fn differs(self, difference: &'static str) -> Self {
        Self { difference, ..self }
    }
}

/// A heading of the manual, which creates the rows of its commands. By default, the first argument is the only key.
#[derive(Clone, Copy)]
pub(crate) struct CommandSection(pub(crate) &'static str);

impl CommandSection {
    pub(crate) const fn read(self, name: &'static str, arity: i8, run: Handler) -> Command {
        Command {
            name,
            group: self.0,
            arity,
            access: KeyAccess::Read,
            keys: KeyArguments::First.positions(),
            difference: "",
            key_arguments: KeyArguments::First,
            wait: None,
            run,
        }
    }

    pub(crate) const fn write(self, name: &'static str, arity: i8, run: Handler) -> Command {
        Command { access: KeyAccess::Write, ..self.read(name, arity, run) }
    }

    pub(crate) const fn without_database(
        self,
        name: &'static str,
        arity: i8,
        run: Handler,
    ) -> Command {
        Command { access: KeyAccess::None, ..self.read(name, arity, run).keys(KeyArguments::None) }
    }
}

/// Checks the length of a request against the arity of the command `name`.
pub fn check_arity(name: &str, arity: i8, request: &[Bytes]) -> Result<(), Reply> {
    let words = usize::from(arity.unsigned_abs());
    let fits = if arity < 0 { request.len() >= words } else { request.len() == words };
    if fits {
        return Ok(());
    }
    Err(Reply::error(wrong_arity(name.as_bytes())))
}

/// Hashes the low five bits of each letter, which are the same in both cases.
fn bucket_of(name: &[u8]) -> usize {
    let letters = name.iter().take(HASHED_NAME_BYTES);
    letters.fold(0, |hash, letter| (hash * 31 + usize::from(letter % 32)) % NAME_BUCKETS)
}
