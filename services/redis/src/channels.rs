//! A message goes to the outbox of each subscriber, and to the other regions. A publisher never waits.

mod outbox;
mod remote;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tombolo_datatypes::redis::key_prefix;
use tombolo_keyspace::matches;
use tombolo_replication::access::{Grant, Scope};
use tombolo_resp::{Bytes, Reply};

use self::outbox::Message;
pub(crate) use self::outbox::Outbox;
use crate::error::failed;
use crate::{Server, lock};

/// The table that a token needs for channels, which belong to no database.
pub(crate) const TABLE: &str = "redis-channels";

/// The longest channel or pattern.
const CHANNEL_BYTES_MAX: usize = 512;

/// The longest message.
const REDIS_MESSAGE_BYTES_MAX: usize = 512 << 10;

/// The size of all distinct patterns. Every message is compared with them.
const CHANNEL_PATTERNS_BYTES_MAX: usize = 16 << 10;

/// The way in which a subscription names channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum By {
    Name,
    Pattern,
}

type Subscriptions = [BTreeMap<Bytes, Vec<Arc<Outbox>>>; 2];

/// The subscribers of each channel, and of each pattern.
#[derive(Debug, Default)]
pub(crate) struct Channels(Mutex<Subscriptions>);

pub(crate) fn check_publication(
    grant: &Grant,
    channel: &[u8],
    message: &[u8],
) -> Result<(), Reply> {
    if message.len() > REDIS_MESSAGE_BYTES_MAX {
        return Err(Reply::error(format!(
            "ERR the message exceeds {REDIS_MESSAGE_BYTES_MAX} bytes"
        )));
    }
    check(grant, Scope::Write, By::Name, channel)
}

/// Checks a name as a key. A pattern must be granted whatever it matches.
pub(crate) fn check(grant: &Grant, scope: Scope, by: By, name: &[u8]) -> Result<(), Reply> {
    if name.len() > CHANNEL_BYTES_MAX {
        return Err(Reply::error(format!("ERR the channel exceeds {CHANNEL_BYTES_MAX} bytes")));
    }
    let literal =
        name.split(|byte| by == By::Pattern && b"*?[\\".contains(byte)).next().unwrap_or(name);
    grant.check(scope, TABLE, key_prefix(literal)).map_err(|denial| failed(&denial.into()))
}

impl Channels {
    pub(crate) fn subscribe(
        &self,
        by: By,
        name: &Bytes,
        outbox: &Arc<Outbox>,
    ) -> Result<(), Reply> {
        let names = &mut lock(&self.0)[by as usize];
        if by == By::Pattern
            && bytes_of(names) + name.len() > CHANNEL_PATTERNS_BYTES_MAX
            && !names.contains_key(name)
        {
            return Err(Reply::error(format!(
                "ERR the patterns of all subscribers would exceed {CHANNEL_PATTERNS_BYTES_MAX} bytes"
            )));
        }
        names.entry(name.clone()).or_default().push(Arc::clone(outbox));
        Ok(())
    }

    pub(crate) fn unsubscribe(&self, by: By, name: &[u8], outbox: &Arc<Outbox>) {
        let names = &mut lock(&self.0)[by as usize];
        let Some(outboxes) = names.get_mut(name) else { return };
        outboxes.retain(|it| !Arc::ptr_eq(it, outbox));
        if outboxes.is_empty() {
            names.remove(name);
        }
    }

    pub(crate) fn names(&self, by: By) -> Vec<Bytes> {
        lock(&self.0)[by as usize].keys().cloned().collect()
    }

    pub(crate) fn pattern_bytes(&self) -> usize {
        bytes_of(&lock(&self.0)[By::Pattern as usize])
    }

    pub(crate) fn subscribers(&self, channel: &[u8]) -> usize {
        lock(&self.0)[By::Name as usize].get(channel).map_or(0, Vec::len)
    }

    /// Counts the subscriptions that a message would reach.
    pub(crate) fn receivers(&self, channel: &[u8]) -> usize {
        receivers(&lock(&self.0), channel).map(|(_, outboxes)| outboxes.len()).sum()
    }
}

fn bytes_of(names: &BTreeMap<Bytes, Vec<Arc<Outbox>>>) -> usize {
    names.keys().map(|name| name.len()).sum()
}

/// Returns the subscribers of `channel`, and those of each pattern that matches it.
fn receivers<'a>(
    [names, patterns]: &'a Subscriptions,
    channel: &[u8],
) -> impl Iterator<Item = (Option<&'a Bytes>, &'a Vec<Arc<Outbox>>)> {
    let matching = patterns.iter().filter(|(pattern, _)| matches(pattern, channel));
    names
        .get(channel)
        .map(|it| (None, it))
        .into_iter()
        .chain(matching.map(|(pattern, it)| (Some(pattern), it)))
}

impl Server {
    pub(crate) fn publish(&self, channel: &Bytes, message: &Bytes) {
        // The lock gives all regions this one's order.
        let subscriptions = lock(&self.channels.0);
        self.deliver(&subscriptions, channel, message);
        for fragment in remote::fragments(channel, message) {
            self.region.pubsub().publish(&fragment);
        }
    }

    fn deliver(&self, subscriptions: &Subscriptions, channel: &Bytes, message: &Bytes) {
        for (pattern, outboxes) in receivers(subscriptions, channel) {
            let mut parts =
                vec![Reply::bulk(if pattern.is_some() { "pmessage" } else { "message" })];
            parts.extend(pattern.into_iter().chain([channel, message]).cloned().map(Reply::Bulk));
            let message = Message::new(Reply::Push(parts), outboxes.len(), &self.budget);
            for outbox in outboxes {
                outbox.push(&message, &self.budget);
            }
        }
    }
}
