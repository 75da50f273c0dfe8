//! A transaction or a script can call `PUBLISH`, and may still be given up afterwards.
//!
//! So an attempt only checks and collects messages. The [frontend](crate::Frontend) delivers them after the writes.

use core::fmt::Debug;

use tombolo_datatypes::redis::key_prefix;
pub use tombolo_keyspace::ChannelKind;
use tombolo_replication::access::{Grants, Scope};
use tombolo_resp::{Bytes, Reply};

use crate::error::error_reply;

/// The table that a token needs for channels, which belong to no database.
const TABLE: &str = "redis-channels";

/// The channel on which a sentinel names a new master.
pub const SWITCH_MASTER: &[u8] = b"+switch-master";

/// The channels whose messages give Sentinel clients an address to call.
const ADDRESS_CHANNELS: [&[u8]; 3] = [SWITCH_MASTER, b"+sentinel", b"+reboot"];

/// The longest channel or pattern.
const CHANNEL_BYTES_MAX: usize = 512;

/// The longest message.
const REDIS_MESSAGE_BYTES_MAX: usize = 512 << 10;

/// The arguments of a `PUBLISH`.
#[derive(Clone, Debug)]
pub struct ChannelMessage {
    /// The channel's kind.
    pub kind: ChannelKind,
    /// The channel's name.
    pub channel: Bytes,
    /// The bytes that subscribers get.
    pub content: Bytes,
}

/// A region's subscribers, as `PUBLISH` sees them.
pub trait Subscribers: Debug + Send + Sync {
    /// Counts the subscriptions that a message on `channel` would reach.
    fn receivers(&self, kind: ChannelKind, channel: &[u8]) -> usize;

    /// Returns the size of the patterns with which every message is compared.
    fn pattern_bytes(&self) -> usize;
}

/// Checks the lengths of a channel and a message.
pub fn check_lengths(channel: &[u8], message: &[u8]) -> Result<(), Reply> {
    if channel.len() > CHANNEL_BYTES_MAX {
        return Err(Reply::error(format!("ERR the channel exceeds {CHANNEL_BYTES_MAX} bytes")));
    }
    if message.len() > REDIS_MESSAGE_BYTES_MAX {
        return Err(Reply::error(format!(
            "ERR the message exceeds {REDIS_MESSAGE_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

/// Checks a channel's name as if it were a key. No view can do that, because channels are not stored.
pub fn check_grant(grants: &Grants, scope: Scope, channel: &[u8]) -> Result<(), Reply> {
    if scope == Scope::Write && ADDRESS_CHANNELS.contains(&channel) {
        // Sentinel clients would send their tokens to the address in the message.
        return grants.check_unconfined(Scope::Administer).map_err(error_reply);
    }
    grants.check(scope, TABLE, key_prefix(channel)).map_err(error_reply)
}
