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
mod subscription;

use tombolo_resp::Bytes;

use self::dirty::DirtyKeys;
use self::groups::GroupPoll;
pub(super) use self::setting::note_unverified_setting;
use self::subscription::Subscription;
use super::connection::RespConnection;
use super::endpoint::RedisEndpoint;
use super::info::ServerInfo;
use crate::failure::CliError;

/// A database of the source, and a key in it.
pub(super) type SourceKey = (u32, Bytes);

/// The work that mends changes whose keys are unknown. The later one includes the earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Repair {
    /// Delete the keys that the source lacks.
    Delete,
    /// Delete the keys that the source lacks, and copy all keys.
    DeleteAndCopy,
}

pub(super) struct SourceWatcher {
    subscription: Subscription,
    identity: String,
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
        let mut connection = RespConnection::open(endpoint)?;
        check_identity(&ServerInfo::read(&mut connection)?, identity)?;
        let sample = ServerInfo::read_sections(source, &["all"])?;
        check_identity(&sample, identity)?;
        let shows_setting = setting::check(source)?;
        Ok(Self {
            subscription: Subscription::start(connection, endpoint.database)?,
            identity: identity.to_owned(),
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
    /// It also marks the keys that have changed so far.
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

    fn read_events(&mut self) -> Result<(), CliError> {
        let mut events = self.subscription.take_events()?;
        self.events += events.count;
        if events.has_lost_keys {
            self.repair = Some(Repair::DeleteAndCopy);
        }
        for key in events.keys.take() {
            self.mark(key);
        }
        Ok(())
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
