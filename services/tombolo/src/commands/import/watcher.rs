//! The watcher learns which keys of the source have changed, and whether the source is still the same server.
//!
//! An event only marks its key as dirty, and the follower then reads the key's present state. So events may repeat
//! or come in any order: `RENAME a b` marks both keys, and the follower finds that `a` is gone.
//!
//! `FLUSHDB` and `XACK` have no events. `signs.rs` notices the first kind of change, and `groups.rs` the second.

mod dirty;
mod groups;
mod setting;
mod signs;

use tombolo_resp::{Bytes, Reply};

use self::dirty::DirtyKeys;
use self::groups::GroupPoll;
pub(super) use self::setting::note_unverified_setting;
use super::connection::{RespConnection, reason};
use super::endpoint::RedisEndpoint;
use super::info::ServerInfo;
use crate::failure::CliError;

/// It matches the channels of both `K` and `E`, so either letter will do.
const PATTERN: &str = "__key*@*__:*";

/// A database of the source, and a key in it.
pub(super) type SourceKey = (u32, Bytes);

/// The work that mends changes whose keys are unknown. The later one includes the earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Repair {
    /// Delete the keys that the source lacks.
    Delete,
    /// Also copy all keys.
    DeleteAndCopy,
}

pub(super) struct SourceWatcher {
    subscription: RespConnection,
    identity: String,
    /// The only followed database, if the source's URL names one.
    database: Option<u32>,
    /// False if the source refuses `CONFIG GET`.
    pub(super) shows_setting: bool,
    dirty: DirtyKeys,
    groups: GroupPoll,
    repair: Option<Repair>,
    /// The number of events so far, in all databases.
    events: u64,
    /// The latest `INFO`, and the number of events before it was asked for.
    sample: ServerInfo,
    events_before_sample: u64,
}

impl SourceWatcher {
    /// Subscribes on a connection of its own. Every change after the return is noticed.
    pub(super) fn subscribe(
        endpoint: &RedisEndpoint,
        source: &mut RespConnection,
        identity: &str,
    ) -> Result<Self, CliError> {
        let mut subscription = RespConnection::open(endpoint)?;
        check_identity(&ServerInfo::read(&mut subscription)?, identity)?;
        let sample = ServerInfo::read_sections(source, &["all"])?;
        check_identity(&sample, identity)?;
        let shows_setting = setting::check(source)?;
        if let Reply::Error(error) = subscription.call(&[b"PSUBSCRIBE", PATTERN.as_bytes()])? {
            return Err(subscription.refused(&format!("PSUBSCRIBE {PATTERN}"), &error));
        }
        Ok(Self {
            subscription,
            identity: identity.to_owned(),
            database: endpoint.database,
            shows_setting,
            dirty: DirtyKeys::default(),
            groups: GroupPoll::new(),
            repair: None,
            events: 0,
            // Writes before the subscription had no events, so the first sample must come after it.
            sample: ServerInfo::read_sections(source, &["all"])?,
            events_before_sample: 0,
        })
    }

    /// Learns of all changes that the source has made before this call, except those to groups.
    pub(super) fn poll(&mut self, source: &mut RespConnection) -> Result<(), CliError> {
        let events_before = self.events;
        let sample = ServerInfo::read_sections(source, &["all"])?;
        check_identity(&sample, &self.identity)?;
        if self.shows_setting {
            self.shows_setting = setting::check(source)?;
        }
        self.read_events()?;
        let was_silent = self.events == self.events_before_sample;
        if !self.shows_setting && was_silent && signs::promise_events(&self.sample, &sample) {
            return Err(setting::events_are_missing());
        }
        self.repair = self.repair.max(signs::needed_repair(&self.sample, &sample));
        self.sample = sample;
        self.events_before_sample = events_before;
        for key in self.groups.poll(source)? {
            self.mark(key);
        }
        Ok(())
    }

    /// Fails unless the same server has answered the reads so far. A proxy can swap it and keep the connection.
    ///
    /// It also reads the waiting events, because a source disconnects a subscriber that leaves too many unread.
    pub(super) fn confirm(&mut self, source: &mut RespConnection) -> Result<(), CliError> {
        let info = ServerInfo::read_sections(source, &["server", "replication"])?;
        check_identity(&info, &self.identity)?;
        self.read_events()
    }

    /// Notes the groups of a stream in the source's selected database, before the stream is copied.
    pub(super) fn watch_groups(
        &mut self,
        source: &mut RespConnection,
        name: &Bytes,
    ) -> Result<(), CliError> {
        self.groups.watch(source, name)
    }

    pub(super) fn mark(&mut self, key: SourceKey) {
        if !self.dirty.insert(key) {
            self.repair = Some(Repair::DeleteAndCopy);
        }
    }

    pub(super) fn is_dirty(&self, key: &SourceKey) -> bool {
        self.dirty.contains(key)
    }

    /// True if the key is dirty, or all keys are.
    pub(super) fn will_copy_again(&self, key: &SourceKey) -> bool {
        self.is_dirty(key) || self.repair == Some(Repair::DeleteAndCopy)
    }

    /// Returns the dirty keys, sorted by database.
    pub(super) fn take_dirty(&mut self) -> Vec<SourceKey> {
        self.dirty.take()
    }

    pub(super) fn take_repair(&mut self) -> Option<Repair> {
        self.repair.take()
    }

    /// The source's `INFO` at the latest poll.
    pub(super) fn sample(&self) -> &ServerInfo {
        &self.sample
    }

    /// Reads the events up to the reply to a `PING`, which follows those of all earlier writes.
    fn read_events(&mut self) -> Result<(), CliError> {
        self.subscription.queue(&[b"PING"]);
        loop {
            let reply = self.subscription.reply()?;
            let Reply::Array(parts) = &reply else {
                if matches!(reply, Reply::Status(_)) {
                    return Ok(());
                }
                return Err(self.subscription.refused("PING", &reason(&reply)));
            };
            match &parts[..] {
                [Reply::Bulk(kind), _] if **kind == *b"pong" => return Ok(()),
                [_, _, Reply::Bulk(channel), Reply::Bulk(message)] => {
                    let Some(key) = changed_key(channel, message) else { continue };
                    self.events += 1;
                    if self.database.is_none_or(|followed| followed == key.0) {
                        self.mark(key);
                    }
                }
                _ => return Err(self.subscription.refused("PING", &reason(&reply))),
            }
        }
    }
}

fn check_identity(info: &ServerInfo, expected: &str) -> Result<(), CliError> {
    let cause = match info.identity() {
        Some(identity) if identity == expected => return Ok(()),
        Some(_) => "the source has restarted or was replaced",
        None => "the source no longer answers INFO, and may have been replaced",
    };
    Err(CliError::ImportRefused {
        detail: format!(
            "{cause}, so following has stopped, and the target keeps its keys; check that the source has all its \
             data before you follow it again"
        ),
    })
}

/// Returns the key of an event. The follower's own reads raise `keymiss`, which changes nothing.
fn changed_key(channel: &[u8], message: &Bytes) -> Option<SourceKey> {
    let (kind, rest) = channel.split_at_checked("__keyevent@".len())?;
    let (number, rest) = rest.split_at(rest.iter().position(|byte| *byte == b'_')?);
    let database = str::from_utf8(number).ok()?.parse().ok()?;
    let subject = rest.strip_prefix(b"__:")?;
    match kind {
        b"__keyevent@" if subject != b"keymiss" => Some((database, message.clone())),
        b"__keyspace@" if **message != *b"keymiss" => Some((database, subject.into())),
        _ => None,
    }
}
