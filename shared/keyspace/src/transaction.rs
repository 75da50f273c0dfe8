//! In `SET a 1` and `INCR a`, the second command must see the first, though nothing is stored before both have run.
//!
//! So a transaction runs commands at one instant, on drafts of their keys. It reads each key once, or twice if it
//! had to close the key: `STRLEN` of a thousand long values must not hold them all. If it only reads, it keeps
//! none of its first short strings but the last, and may read those again.

mod versions;

use core::fmt;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_datatypes::Operation;
use tombolo_datatypes::redis::{Draft, Element, Kind};
use tombolo_replication::Key;
use tombolo_resp::{Bytes, Reply};

use crate::acquisitions::Acquisition;
use crate::arguments::Request;
use crate::budget::{MemoryMeter, TransactionBudget};
use crate::events::EventLog;
use crate::fault::{CommandFault, Outcome, ensure};
use crate::open_key::OpenKey;
use crate::random::Random;
use crate::store::ExistingKey;
use crate::usage::LookupCounter;
use crate::{
    Abort, BudgetLimits, Command, ElementCursors, Eval, KeyAccess, KeyStore, check_arity, item_key,
    long_key_error,
};

/// The memory of an open key beside its state.
const OPEN_KEY_BYTES: usize = 512;

/// Once the open states have this size, the unchanged keys are closed.
const OPEN_STATES_BYTES: usize = 8 << 20;

/// A state counts for at most this size. The store accounts for larger ones.
const STATE_BYTES: usize = 2 << 20;

/// The state of a short string has at most this size.
const SHORT_STRING_BYTES: usize = 2 << 10;

/// After so many reads, short strings stay open too. A long command may name a few keys very often.
const UNKEPT_READS: usize = 1_024;

/// A pipeline, a `MULTI` or a script on one database.
pub struct Transaction<'a> {
    pub(crate) store: &'a mut dyn KeyStore,
    pub(crate) eval: Eval<'a>,
    pub(crate) element_cursors: Option<&'a dyn ElementCursors>,
    pub(crate) budget: TransactionBudget,
    pub(crate) now_ms: u64,
    pub(crate) lookups: LookupCounter,
    pub(crate) random: Random,
    pub(crate) drafts: BTreeMap<Key, Box<Draft>>,
    pub(crate) log: EventLog,
    only_reads: bool,
    unkept_reads_left: usize,
    /// If it only reads: the last short string or missing key that it has opened.
    last_read: Option<(Key, Draft)>,
    /// The expected keys, from the one that was used last.
    expected: &'a [Key],
    /// The keys that were closed. One that is opened again stays open.
    closed: BTreeSet<Key>,
    /// The memory of the states that were first opened since the last closing.
    closable_bytes: usize,
    /// The part of it that the budget counts.
    closable_counted_bytes: usize,
    /// The stored keys of which only the head was read.
    pub(crate) heads: BTreeMap<Key, Option<ExistingKey>>,
    pub(crate) acquisitions: Vec<Acquisition>,
    /// While a command only reads: the empty draft that stands for each key that is too long.
    unstorable: Option<Box<Draft>>,
    /// While a script runs: the keys that it has opened, each with its draft from before the script.
    savepoint: Option<BTreeMap<Key, Option<Box<Draft>>>>,
}

impl<'a> Transaction<'a> {
    /// Begins a transaction. `seed` must be random, because it keeps the pushes of different regions apart.
    pub fn new(
        store: &'a mut dyn KeyStore,
        eval: Eval<'a>,
        limits: BudgetLimits,
        now_ms: u64,
        seed: u64,
    ) -> Self {
        Self {
            store,
            eval,
            element_cursors: None,
            lookups: LookupCounter::default(),
            budget: TransactionBudget::new(limits),
            only_reads: false,
            unkept_reads_left: 0,
            last_read: None,
            expected: &[],
            closed: BTreeSet::new(),
            closable_bytes: 0,
            closable_counted_bytes: 0,
            now_ms,
            random: Random(seed),
            drafts: BTreeMap::new(),
            log: EventLog::default(),
            heads: BTreeMap::new(),
            acquisitions: Vec::new(),
            unstorable: None,
            savepoint: None,
        }
    }

    /// Lets scans of large collections seek their pages.
    #[must_use]
    pub fn with_element_cursors(self, cursors: &'a dyn ElementCursors) -> Self {
        Self { element_cursors: Some(cursors), ..self }
    }

    /// Lends the keys that the commands are likely to use, in that order. Those need not be built again.
    pub fn expect_keys(&mut self, keys: &'a [Key]) {
        self.expected = keys;
    }

    /// Promises that no command writes, and that the store can repeat a read.
    pub fn promise_no_writes(&mut self) {
        self.only_reads = true;
        self.unkept_reads_left = UNKEPT_READS;
    }

    /// Lets `meter` reserve the memory of the following commands.
    pub fn set_meter(&mut self, meter: Arc<dyn MemoryMeter>) {
        self.budget.meter = Some(meter);
    }

    /// Runs a request, which includes the name. A blocking command answers at once, as it does in `MULTI`.
    /// Only a script can both write and reply with an error.
    pub fn execute(
        &mut self,
        command: &'static Command,
        request: &[Bytes],
    ) -> Result<Reply, Abort> {
        let reply = match check_arity(command.name, command.arity, request) {
            Ok(()) => self.run(command, request)?,
            Err(error) => error,
        };
        // The reply shares its strings with the keys until it is encoded.
        self.budget.spend_bytes(reply.bytes())?;
        Ok(reply)
    }

    /// Ends the transaction if an argument is too long. The client's region may have admitted it under a higher limit.
    pub fn check_lengths(&self, request: &[Bytes]) -> Result<(), Abort> {
        let longest = request.iter().map(|argument| argument.len()).max().unwrap_or(0);
        self.budget.check_value(longest).map_err(|fault| match fault {
            CommandFault::Error(line) => Abort::Failed(Reply::Error(line)),
            CommandFault::Abort(abort) => abort,
        })
    }

    /// Returns the operation for each written key, in key order.
    pub fn finish(self) -> Vec<(Key, Operation)> {
        if self.only_reads {
            return Vec::new();
        }
        let mut writes = Vec::with_capacity(self.drafts.len());
        for (key, draft) in self.drafts {
            if let Some(operation) = draft.into_operation() {
                writes.push((key, operation));
            }
        }
        writes
    }

    /// Runs a request of the right arity. The caller pays for the reply.
    pub(crate) fn run(&mut self, command: &Command, request: &Request) -> Result<Reply, Abort> {
        self.budget.built_bytes = 0;
        self.begin_events(command);
        let outcome = self.admit(command, request).and_then(|()| (command.run)(self, request));
        if command.access == KeyAccess::Write && self.store.has_read_only_keys() {
            self.check_writes(command, request)?;
        }
        match outcome.and_then(|reply| self.end_events(command, request).map(|()| reply)) {
            Ok(reply) => Ok(reply),
            Err(CommandFault::Error(line)) => Ok(Reply::Error(line)),
            Err(CommandFault::Abort(abort)) => Err(abort),
        }
    }

    /// Refuses a forbidden write at once. A later command could undo it, and leave only its reply and its event.
    fn check_writes(&self, command: &Command, request: &Request) -> Result<(), Abort> {
        for key in command.keys_of(request) {
            if let Some(key) = item_key(key)
                && self.drafts.get(&key).is_some_and(|draft| draft.is_changed())
            {
                self.store.check_write(&key)?;
            }
        }
        Ok(())
    }

    /// Checks all lengths before the first write.
    fn admit(&mut self, command: &Command, request: &Request) -> Outcome<()> {
        self.lookups.begin(command, request);
        let mut longest = 0;
        for argument in request {
            self.budget.visit(argument)?;
            longest = longest.max(argument.len());
        }
        // A shorter key fits even if it is escaped.
        let may_be_long = longest > Key::REDIS_BYTES_MAX / 2;
        let only_reads = command.access == KeyAccess::Read;
        self.unstorable = (may_be_long && only_reads).then(Box::default);
        if may_be_long && !only_reads {
            for key in command.keys_of(request) {
                checked_key(key)?;
            }
        }
        self.budget.check_value(longest)
    }

    /// Remembers the drafts as they are now, until [`Self::release_savepoint`] or [`Self::roll_back`].
    pub(crate) fn set_savepoint(&mut self) {
        self.savepoint = Some(BTreeMap::new());
    }

    pub(crate) fn is_in_script(&self) -> bool {
        self.savepoint.is_some()
    }

    pub(crate) fn release_savepoint(&mut self) {
        let opened = self.savepoint.take().unwrap_or_default();
        self.record_locks_of_script(opened.into_keys());
    }

    /// Takes back the writes since the savepoint.
    pub(crate) fn roll_back(&mut self) {
        for (key, earlier) in self.savepoint.take().unwrap_or_default() {
            match earlier {
                Some(draft) => self.drafts.insert(key, draft),
                None => self.drafts.remove(&key),
            };
        }
    }

    /// Adds a key to the savepoint, before its draft changes.
    pub(crate) fn save(&mut self, key: &Key) {
        if let Some(savepoint) = &mut self.savepoint
            && !savepoint.contains_key(key)
        {
            savepoint.insert(key.clone(), self.drafts.get(key).cloned());
        }
    }

    fn close_unchanged_keys(&mut self) {
        let closes = |key: &Key, draft: &mut Box<Draft>| {
            !draft.is_changed() && self.closed.insert(key.clone())
        };
        for (key, _) in self.drafts.extract_if(.., closes) {
            self.store.close(&key);
        }
        self.closable_bytes = 0;
        self.budget.release(core::mem::take(&mut self.closable_counted_bytes));
    }

    /// True if the command takes `key` for missing, because it is too long.
    fn is_unstorable(&self, key: &[u8]) -> bool {
        self.unstorable.is_some() && item_key(key).is_none()
    }

    /// Returns the key of the item that holds `key`.
    fn item(&mut self, key: &[u8]) -> Outcome<Key> {
        match self.expected.iter().take(2).position(|item| is_item_of(item, key)) {
            Some(place) => {
                self.expected = &self.expected[place..];
                Ok(self.expected[0].clone())
            }
            None => checked_key(key),
        }
    }

    /// Looks at a key without opening it.
    pub(crate) fn existing(&mut self, key: &[u8]) -> Outcome<Option<ExistingKey>> {
        let existing = self.look_at(key)?;
        self.lookups.count(existing.is_some());
        Ok(existing)
    }

    fn look_at(&mut self, key: &[u8]) -> Outcome<Option<ExistingKey>> {
        if self.is_unstorable(key) {
            return Ok(None);
        }
        let item = self.item(key)?;
        if let Some(draft) = self.drafts.get(&item) {
            return Ok(ExistingKey::of_draft(draft));
        }
        Ok(match self.heads.entry(item) {
            Entry::Occupied(entry) => *entry.get(),
            Entry::Vacant(entry) => {
                self.budget.spend_bytes(key.len())?;
                self.budget.hold(OPEN_KEY_BYTES)?;
                let head = self.store.head(entry.key())?;
                *entry.insert(head.and_then(|head| ExistingKey::of_head(&head, self.now_ms)))
            }
        })
    }

    /// Opens a key of any kind.
    pub(crate) fn any(&mut self, key: &[u8]) -> Outcome<OpenKey<'_>> {
        if self.is_unstorable(key) {
            self.lookups.count(false);
            let Self { unstorable, budget, random, now_ms, .. } = self;
            let draft = unstorable.get_or_insert_default();
            return Ok(OpenKey { draft, kind: Kind::String, budget, random, now_ms: *now_ms });
        }
        let item = self.item(key)?;
        if self.closable_bytes > OPEN_STATES_BYTES && !self.drafts.contains_key(&item) {
            self.close_unchanged_keys();
        }
        self.save(&item);
        let draft: &mut Draft = match self.drafts.entry(item) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry)
                if let Some(last) = self.last_read.take_if(|(last, _)| last == entry.key()) =>
            {
                &mut self.last_read.insert(last).1
            }
            Entry::Vacant(entry) => {
                self.budget.spend_bytes(key.len())?;
                let state = self.store.get(entry.key())?;
                let bytes = state.as_ref().map_or(0, |state| state.footprint().bytes);
                let counted_bytes = bytes.min(STATE_BYTES);
                self.budget.hold(OPEN_KEY_BYTES + counted_bytes)?;
                if !self.closed.contains(entry.key()) {
                    self.closable_bytes += bytes;
                    self.closable_counted_bytes += counted_bytes;
                }
                let draft = Draft::new(state, self.now_ms);
                if self.lookups.touches && draft.kind().is_some() {
                    self.store.touch(entry.key(), self.now_ms);
                }
                let is_string = draft.kind().is_none_or(|kind| kind == Kind::String);
                if self.unkept_reads_left > 0 && is_string && bytes <= SHORT_STRING_BYTES {
                    self.unkept_reads_left -= 1;
                    &mut self.last_read.insert((entry.into_key(), draft)).1
                } else {
                    entry.insert(Box::new(draft))
                }
            }
        };
        self.log.open(key, draft.kind().is_some());
        let kind = draft.kind().unwrap_or(Kind::String);
        self.lookups.count(draft.kind().is_some());
        Ok(OpenKey {
            draft,
            kind,
            budget: &mut self.budget,
            random: &mut self.random,
            now_ms: self.now_ms,
        })
    }

    /// Opens a key that has this kind or does not exist.
    pub(crate) fn open(&mut self, key: &[u8], kind: Kind) -> Outcome<OpenKey<'_>> {
        let key = self.any(key)?;
        ensure(
            key.is_empty() || key.kind == kind,
            "WRONGTYPE Operation against a key holding the wrong kind of value",
        )?;
        Ok(OpenKey { kind, ..key })
    }

    /// Replaces a key by a collection, and replies with its size.
    pub(crate) fn replace(&mut self, key: &[u8], kind: Kind, elements: Vec<Element>) -> Outcome {
        let mut key = OpenKey { kind, ..self.any(key)? };
        key.draft.delete();
        for element in elements {
            key.insert(element.name, element.value)?;
        }
        Ok(Reply::count(key.len()))
    }
}

/// True if `item` surely holds `key`. Beyond ASCII, the same bytes may be the escaped form of another key.
fn is_item_of(item: &Key, key: &[u8]) -> bool {
    item.as_str().as_bytes() == key && key.is_ascii()
}

fn checked_key(key: &[u8]) -> Outcome<Key> {
    item_key(key).ok_or_else(|| long_key_error().into())
}

impl fmt::Debug for Transaction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction").field("budget", &self.budget).finish_non_exhaustive()
    }
}
