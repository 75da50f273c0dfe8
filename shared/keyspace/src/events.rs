//! A draft holds only the sum of its writes, so it cannot tell `LPUSH` from `LINSERT`. Subscribers of keyspace
//! notifications expect each command's own name. So a command names its event after it has written.
//!
//! The transaction adds `new` before the event of a new key, and `del` after that of an emptied one.

use std::collections::BTreeMap;

use tombolo_datatypes::redis::Kind;
use tombolo_resp::Bytes;

use crate::arguments::{ListEnd, Request};
use crate::fault::Outcome;
use crate::{Command, KeyAccess, Transaction};

/// A group of events, which one letter of `notify-keyspace-events` selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventClass {
    /// Commands on keys of any kind.
    Generic,
    /// Commands on strings.
    String,
    /// Commands on lists.
    List,
    /// Commands on sets.
    Set,
    /// Commands on hashes.
    Hash,
    /// Commands on sorted sets.
    SortedSet,
    /// Commands on streams.
    Stream,
    /// A key has expired.
    Expired,
    /// A key was evicted.
    Evicted,
    /// A key was created.
    New,
    /// A read has found no key.
    Miss,
}

/// One keyspace notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyEvent {
    /// Its group.
    pub class: EventClass,
    /// Its name in Redis, such as `lpush`.
    pub name: &'static str,
    /// The key.
    pub key: Bytes,
}

/// The events that a transaction records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WantedEvents {
    /// Nobody listens.
    #[default]
    None,
    /// The transaction records the events of writes.
    Writes,
    /// The transaction records the events of writes, and the reads of missing keys.
    WritesAndMisses,
}

/// The record of a transaction's commands.
#[derive(Debug, Default)]
pub struct EventLog {
    /// The wanted events, in order.
    pub events: Vec<KeyEvent>,
    /// True if `FLUSHDB` has run, which has no events.
    pub has_flushed: bool,
    /// True if a command that only reads has run, also within a script.
    pub has_read: bool,
    wanted: WantedEvents,
    /// For each key that the running command has opened: true if it exists by its events so far.
    exists: BTreeMap<Bytes, bool>,
}

impl EventClass {
    /// Returns its letter.
    pub fn letter(self) -> char {
        match self {
            Self::Generic => 'g',
            Self::String => '$',
            Self::List => 'l',
            Self::Set => 's',
            Self::Hash => 'h',
            Self::SortedSet => 'z',
            Self::Stream => 't',
            Self::Expired => 'x',
            Self::Evicted => 'e',
            Self::New => 'n',
            Self::Miss => 'm',
        }
    }
}

impl From<Kind> for EventClass {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::String => Self::String,
            Kind::Hash => Self::Hash,
            Kind::Set => Self::Set,
            Kind::SortedSet => Self::SortedSet,
            Kind::List => Self::List,
            Kind::Stream => Self::Stream,
        }
    }
}

impl EventLog {
    fn is_on(&self) -> bool {
        self.wanted != WantedEvents::None
    }

    /// Learns that the running command opens `key`.
    pub(crate) fn open(&mut self, key: &[u8], exists: bool) {
        if self.is_on() && !self.exists.contains_key(key) {
            self.exists.insert(key.into(), exists);
        }
    }

    /// Records whether an opened key exists, and returns whether it did.
    fn set_exists(&mut self, key: &[u8], exists: bool) -> bool {
        self.exists.get_mut(key).map_or(exists, |known| core::mem::replace(known, exists))
    }
}

fn is_read(command: &Command) -> bool {
    command.access == KeyAccess::Read && !command.is_script()
}

impl Transaction<'_> {
    /// Lets the following commands record their events.
    pub fn record_events(&mut self, wanted: WantedEvents) {
        self.log.wanted = wanted;
    }

    /// Ends the recording, and returns it.
    pub fn take_events(&mut self) -> EventLog {
        core::mem::take(&mut self.log)
    }

    /// Ends the events of a command, and raises the misses of a read that has succeeded.
    pub(crate) fn end_events(&mut self, command: &Command, request: &Request) -> Outcome<()> {
        if self.log.wanted == WantedEvents::WritesAndMisses && is_read(command) {
            for key in command.keys_of(request) {
                if self.existing(key)?.is_none() {
                    self.raise(EventClass::Miss, "keymiss", key)?;
                }
            }
        }
        Ok(())
    }

    /// Begins the events of a command.
    pub(crate) fn begin_events(&mut self, command: &Command) {
        self.log.has_read |= is_read(command);
        if self.log.is_on() {
            self.log.exists.clear();
        }
    }

    /// Names the write that a command has just made to `key`.
    pub(crate) fn notify(
        &mut self,
        class: EventClass,
        name: &'static str,
        key: &[u8],
    ) -> Outcome<()> {
        if !self.log.is_on() {
            return Ok(());
        }
        let exists = self.existing(key)?.is_some();
        let existed = self.log.set_exists(key, exists);
        if exists && !existed {
            self.raise(EventClass::New, "new", key)?;
        }
        self.raise(class, name, key)?;
        if existed && !exists && class != EventClass::Generic {
            self.raise(EventClass::Generic, "del", key)?;
        }
        Ok(())
    }

    /// Names a write that may have deleted `key` instead, as one that stores an empty result does.
    pub(crate) fn notify_stored(
        &mut self,
        class: EventClass,
        name: &'static str,
        key: &[u8],
    ) -> Outcome<()> {
        if !self.log.is_on() || self.existing(key)?.is_some() {
            self.notify(class, name, key)
        } else if self.log.set_exists(key, false) {
            self.raise(EventClass::Generic, "del", key)
        } else {
            Ok(())
        }
    }

    /// Raises `new` for the target of `RENAME` or `COPY`, as Redis does even if the key existed.
    pub(crate) fn notify_new(&mut self, key: &[u8]) -> Outcome<()> {
        self.log.set_exists(key, true);
        self.raise(EventClass::New, "new", key)
    }

    /// Names a `SET`, with the deadline that it gives. With one in the past, nothing was stored.
    pub(crate) fn notify_set(&mut self, key: &[u8], deadline: Option<u64>) -> Outcome<()> {
        if !self.log.set_exists(key, true) {
            self.raise(EventClass::New, "new", key)?;
        }
        self.raise(EventClass::String, "set", key)?;
        let Some(at_ms) = deadline else { return Ok(()) };
        self.raise(EventClass::Generic, "expire", key)?;
        if at_ms <= self.now_ms {
            self.raise(EventClass::Expired, "expired", key)?;
        }
        Ok(())
    }

    /// Names a pop from a list or a sorted set.
    pub(crate) fn notify_pop(&mut self, kind: Kind, from: ListEnd, key: &[u8]) -> Outcome<()> {
        let name = match (kind, from) {
            (Kind::List, ListEnd::Front) => "lpop",
            (Kind::List, ListEnd::Back) => "rpop",
            (_, ListEnd::Front) => "zpopmin",
            (_, ListEnd::Back) => "zpopmax",
        };
        self.notify(kind.into(), name, key)
    }

    fn raise(&mut self, class: EventClass, name: &'static str, key: &[u8]) -> Outcome<()> {
        if self.log.is_on() {
            self.budget.hold(size_of::<KeyEvent>() + key.len())?;
            self.log.events.push(KeyEvent { class, name, key: key.into() });
        }
        Ok(())
    }
}
