//! Redis counts a subscriber's unread events against `maxmemory`, and the follower can wait long for its target.
//!
//! So a thread reads the events all the time, and keeps their keys until the follower takes them.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use tombolo_resp::{Bytes, Reply};

use super::SourceKey;
use super::dirty::DirtyKeys;
use crate::commands::import::connection::{RespConnection, reason};
use crate::failure::CliError;

/// The pattern matches the channels of both `K` and `E` in `notify-keyspace-events`, so either letter will do.
const PATTERN: &str = "__key*@*__:*";
/// The pause after a read, unless it has found at least [`BUSY_EVENTS`].
const READ_PAUSE: Duration = Duration::from_millis(50);
const BUSY_EVENTS: u64 = 100;

#[derive(Default)]
pub(super) struct Events {
    /// The number of events, in all databases.
    pub(super) count: u64,
    pub(super) keys: DirtyKeys,
    /// True if some keys did not fit.
    pub(super) has_lost_keys: bool,
}

/// The handle of the thread. Dropping it ends the thread, and closes its connection.
pub(super) struct Subscription {
    requests: Sender<()>,
    answers: Receiver<Result<Events, CliError>>,
}

struct EventReader {
    connection: RespConnection,
    /// The only followed database, if the source's URL names one.
    database: Option<u32>,
    events: Events,
}

impl Subscription {
    pub(super) fn start(
        mut connection: RespConnection,
        database: Option<u32>,
    ) -> Result<Self, CliError> {
        if let Reply::Error(error) = connection.call(&[b"PSUBSCRIBE", PATTERN.as_bytes()])? {
            return Err(connection.refused(&format!("PSUBSCRIBE {PATTERN}"), &error));
        }
        let (requests, requested) = mpsc::channel();
        let (answering, answers) = mpsc::channel();
        let reader = EventReader { connection, database, events: Events::default() };
        thread::spawn(move || reader.run(&requested, &answering));
        Ok(Self { requests, answers })
    }

    /// Returns the events since the last call. They cover all writes that the source has made before this one.
    pub(super) fn take_events(&self) -> Result<Events, CliError> {
        // A thread that has ended has left its failure as the last answer.
        self.requests.send(()).ok();
        self.answers.recv().map_err(|_| CliError::ImportRefused {
            detail: "the reader of the source's events has ended".to_owned(),
        })?
    }
}

impl EventReader {
    fn run(mut self, requests: &Receiver<()>, answers: &Sender<Result<Events, CliError>>) {
        let mut pause = READ_PAUSE;
        loop {
            let is_asked = match requests.recv_timeout(pause) {
                Ok(()) => true,
                Err(RecvTimeoutError::Timeout) => false,
                Err(RecvTimeoutError::Disconnected) => return,
            };
            let count_before = self.events.count;
            let read = self.read_events();
            let has_failed = read.is_err();
            let is_busy = self.events.count - count_before >= BUSY_EVENTS;
            pause = if is_busy { Duration::ZERO } else { READ_PAUSE };
            if is_asked || has_failed {
                let answer = read.map(|()| core::mem::take(&mut self.events));
                if answers.send(answer).is_err() || has_failed {
                    return;
                }
            }
        }
    }

    /// Reads the events up to the reply to a `PING`, which follows those of all earlier writes.
    fn read_events(&mut self) -> Result<(), CliError> {
        self.connection.queue(&[b"PING"]);
        loop {
            let reply = self.connection.reply()?;
            let Reply::Array(parts) = &reply else {
                if matches!(reply, Reply::Status(_)) {
                    return Ok(());
                }
                return Err(self.connection.refused("PING", &reason(&reply)));
            };
            match &parts[..] {
                [Reply::Bulk(kind), _] if **kind == *b"pong" => return Ok(()),
                [_, _, Reply::Bulk(channel), Reply::Bulk(message)] => {
                    let Some(key) = changed_key(channel, message) else { continue };
                    self.events.count += 1;
                    if self.database.is_none_or(|followed| followed == key.0) {
                        self.events.has_lost_keys |= !self.events.keys.insert(key);
                    }
                }
                _ => return Err(self.connection.refused("PING", &reason(&reply))),
            }
        }
    }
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
