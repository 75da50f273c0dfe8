//! A draft holds only the sum of its writes, so it cannot tell `LPUSH` from `LINSERT`. Subscribers of keyspace
//! notifications expect each command's own name. So a command names its event after it has written.

use tombolo_resp::Bytes;

use crate::Transaction;
use crate::fault::Outcome;

/// A group of events, which one letter of `notify-keyspace-events` selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventClass {
    /// Commands on keys of any kind.
    Generic,
    /// Commands on strings, bitmaps and `HyperLogLog`s.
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

impl Transaction<'_> {
    /// Names the write that a command has just made to `key`.
    pub(crate) fn notify(
        &mut self,
        class: EventClass,
        name: &'static str,
        key: &[u8],
    ) -> Outcome<()> {
        let Some(events) = &mut self.events else { return Ok(()) };
        self.budget.hold(size_of::<KeyEvent>() + key.len())?;
        events.push(KeyEvent { class, name, key: key.into() });
        Ok(())
    }

    /// Names a write that has replaced `key` by a result. An empty result has no such event.
    pub(crate) fn notify_stored(
        &mut self,
        class: EventClass,
        name: &'static str,
        key: &[u8],
    ) -> Outcome<()> {
        if self.events.is_some() && self.existing(key)?.is_some() {
            self.notify(class, name, key)?;
        }
        Ok(())
    }
}
