//! A cache is judged by its hits, and keeps the keys that commands use. A transaction tells its store of both.
//!
//! A command may open a key twice, so only its first lookups count: one for each key that it names.

use tombolo_resp::Reply;

use crate::arguments::{Request, all_arguments, integer};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Command, KeyAccess, Transaction, item_key};

/// The keys that reads have found and missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyLookups {
    /// The keys that existed.
    pub hits: u64,
    /// The keys that did not exist.
    pub misses: u64,
}

impl KeyLookups {
    /// Adds the hits and misses of another transaction.
    pub fn add(&mut self, other: Self) {
        self.hits += other.hits;
        self.misses += other.misses;
    }
}

#[derive(Debug, Default)]
pub(crate) struct LookupCounter {
    counted: KeyLookups,
    /// The lookups of the running command that are yet to count.
    left: usize,
    /// False if the running command is no use of its key, or its write shows the use.
    pub(crate) touches: bool,
}

impl LookupCounter {
    pub(crate) fn begin(&mut self, command: &Command, request: &Request) {
        let reads = command.access == KeyAccess::Read || command.name.starts_with("get");
        self.touches = command.name != "memory" && (command.name != "set" || request.len() > 3);
        self.left = if reads && self.touches { command.keys_of(request).count() } else { 0 };
    }

    pub(crate) fn count(&mut self, exists: bool) {
        if self.left > 0 {
            self.left -= 1;
            self.counted.hits += u64::from(exists);
            self.counted.misses += u64::from(!exists);
        }
    }
}

impl Transaction<'_> {
    /// Returns the hits and misses of its commands.
    pub fn lookups(&self) -> KeyLookups {
        self.lookups.counted
    }
}

pub(crate) fn touch(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut existing = 0;
    for key in all_arguments(request) {
        if tx.existing(key)?.is_some()
            && let Some(item) = item_key(key)
        {
            tx.store.touch(&item, tx.now_ms);
            existing += 1;
        }
    }
    Ok(Reply::Integer(existing))
}

pub(crate) fn memory(tx: &mut Transaction, request: &Request) -> Outcome {
    let (key, options) = match all_arguments(request) {
        [name, key, options @ ..] if name.eq_ignore_ascii_case(b"usage") => (key, options),
        _ => return Err("ERR unknown subcommand or wrong number of arguments; Tombolo has only MEMORY USAGE key".into()),
    };
    for option in options.chunks(2) {
        let [name, count] = option else { return Err(SYNTAX.into()) };
        ensure(name.eq_ignore_ascii_case(b"samples") && integer(count)? >= 0, SYNTAX)?;
    }
    let name_bytes = item_key(key).map_or(0, |item| item.as_str().len());
    let mut key = tx.any(key)?;
    if key.is_changed() {
        key.reserve(key.len())?;
    }
    let bytes = key.draft.key_bytes(name_bytes);
    Ok(bytes.map_or(Reply::Null, |bytes| Reply::Integer(bytes.cast_signed())))
}
