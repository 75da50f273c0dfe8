//! `__keyevent@0__:expired` names the keys of all clients. A token for the keys `ann:` must be able to subscribe to it,
//! and must learn only its own.
//!
//! So any reader may subscribe to the *reserved* channels, and each message there is checked for each subscriber.

use tombolo_keyspace::item_key;
use tombolo_redis_executor::channel::ChannelKind;
use tombolo_replication::access::Principal;
use tombolo_resp::Bytes;
use tombolo_settings::KeyspaceEvents;

use super::SubscribeBy;
use crate::ServerState;
use crate::tracking::{DatabaseKey, INVALIDATION_CHANNEL};

/// The start of `__keyspace@` and `__keyevent@`.
const START: &[u8] = b"__key";

/// The length of `__keyspace@15__:`.
const HEAD_BYTES: usize = 16;

/// True for a reserved channel, and for a pattern that matches no other.
pub(crate) fn is_reserved(name: &[u8]) -> bool {
    name.starts_with(START) || name == INVALIDATION_CHANNEL.as_bytes()
}

/// True for the channel of one key, which may be longer than other channels.
pub(crate) fn is_of_one_key(channel: &[u8]) -> bool {
    channel.starts_with(b"__keyspace@") && channel.get(HEAD_BYTES..).and_then(item_key).is_some()
}

impl SubscribeBy {
    /// Returns the start that all channels of a subscription have.
    pub(crate) fn literal(self, name: &[u8]) -> &[u8] {
        let is_wildcard = |byte: &u8| self == Self::Pattern && b"*?[\\".contains(byte);
        name.split(is_wildcard).next().unwrap_or(name)
    }

    /// False if no keyspace notification can reach a subscription.
    pub(crate) fn may_get_events(self, name: &[u8]) -> bool {
        match self {
            Self::Name => name.starts_with(START),
            Self::Pattern => name.starts_with(START) || START.starts_with(self.literal(name)),
            Self::Shard => false,
        }
    }
}

impl ServerState {
    /// Gives the event `name` to those subscribers of this region that may read its key.
    pub(crate) fn deliver_event(&self, setting: KeyspaceEvents, name: &str, subject: &DatabaseKey) {
        let DatabaseKey { database, key } = subject;
        let is_granted = |principal: &Principal| subject.is_granted_to(Some(principal));
        let deliver = |head: String, tail: &[u8], content: &Bytes| {
            let channel = [head.as_bytes(), tail].concat().into();
            self.deliver_checked(ChannelKind::Ordinary, &channel, content, Some(&is_granted));
        };
        if setting.has('K') {
            deliver(format!("__keyspace@{database}__:"), key, &name.as_bytes().into());
        }
        if setting.has('E') {
            deliver(format!("__keyevent@{database}__:"), name.as_bytes(), key);
        }
    }
}
