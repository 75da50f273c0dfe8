//! The copier takes a page of keys through four pipelines: types, lengths, contents and writes.

mod large;
mod streams;

use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use indicatif::ProgressBar;
use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Parser, Reply};

use super::DATABASES;
use super::connection::{RespConnection, reason, strings};
use super::key::{EncodedTransaction, ImportedKey, PIECE_ELEMENTS};
use crate::failure::CliError;
use crate::output::{plain, print_note, progress};

/// The size at which a pipeline is sent, and a piece of a collection ends.
const BATCH_BYTES: usize = 1 << 20;
/// The assumed size of an element that has not been read.
const ELEMENT_BYTES: usize = 128;
/// The attempts of a write that gets `TRYAGAIN`, and the pause between them.
const ATTEMPTS: usize = 60;
const PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Copier {
    source: RespConnection,
    target: RespConnection,
    /// False before Redis 7, which tells only the remaining time.
    has_deadlines: bool,
    pub(super) bar: ProgressBar,
    pub(super) written: u64,
    pub(super) gone: u64,
    pub(super) failed: u64,
}

/// The reason why a key was not copied.
enum Miss {
    /// It has expired or was deleted.
    Gone,
    Refused(String),
    /// No other key can be copied either.
    Stopped(CliError),
}

impl From<String> for Miss {
    fn from(reason: String) -> Self {
        Self::Refused(reason)
    }
}

impl From<CliError> for Miss {
    fn from(failure: CliError) -> Self {
        Self::Stopped(failure)
    }
}

impl Copier {
    pub(super) fn new(
        mut source: RespConnection,
        target: RespConnection,
    ) -> Result<Self, CliError> {
        let has_deadlines = matches!(source.call(&[b"PEXPIRETIME", b"key"])?, Reply::Integer(_));
        let bar = progress(None);
        bar.enable_steady_tick(Duration::from_millis(100));
        Ok(Self { source, target, has_deadlines, bar, written: 0, gone: 0, failed: 0 })
    }

    /// Copies the source's database `from` to the target's database `to`.
    pub(super) fn copy(&mut self, from: u32, to: u32) -> Result<(), CliError> {
        let select = |server: &mut RespConnection, database| match server.select(database)? {
            Reply::Error(error) => Err(server.refused(&format!("database {database}"), &error)),
            _ => Ok(()),
        };
        select(&mut self.source, from)?;
        let total = match self.source.call(&[b"DBSIZE"])? {
            Reply::Integer(total) => format!(" of {total}"),
            _ => String::new(),
        };
        let mut cursor = Bytes::from(*b"0");
        let mut seen = 0;
        loop {
            self.bar.set_message(format!("database {from}: {seen}{total} keys"));
            let page = strings(self.source.call(&[b"SCAN", &cursor, b"COUNT", b"500"])?);
            let page = page.map_err(|error| self.source.refused("SCAN", &error))?;
            let [next, names @ ..] = &page[..] else {
                return Err(self.source.refused("SCAN", "no cursor"));
            };
            if to >= DATABASES {
                for name in names {
                    self.count(name, Err(format!("a region has no database {to}").into()))?;
                }
            } else if !names.is_empty() {
                select(&mut self.target, to)?;
                self.copy_page(names)?;
            }
            if **next == *b"0" {
                return Ok(());
            }
            (cursor, seen) = (next.clone(), seen + names.len());
        }
    }

    fn copy_page(&mut self, names: &[Bytes]) -> Result<(), CliError> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for (key, length) in self.measure(names)? {
            if key.kind == Kind::Stream || key.kind != Kind::String && length > PIECE_ELEMENTS {
                self.copy_large(&key)?;
                continue;
            }
            bytes += if key.kind == Kind::String { length } else { length * ELEMENT_BYTES };
            batch.push(key);
            if bytes >= BATCH_BYTES {
                self.copy_whole(&core::mem::take(&mut batch))?;
                bytes = 0;
            }
        }
        self.copy_whole(&batch)
    }

    /// Returns the keys whose types a region has, with their lengths.
    fn measure(&mut self, names: &[Bytes]) -> Result<Vec<(ImportedKey, usize)>, CliError> {
        let mut keys = Vec::new();
        for name in names {
            self.source.queue(&[b"TYPE", name]);
        }
        for name in names {
            let kind = match self.source.reply()? {
                Reply::Status(kind) if kind == "none" => Err(Miss::Gone),
                Reply::Status(kind) => (Kind::ALL.into_iter().find(|it| it.name() == kind))
                    .ok_or_else(|| format!("the type {kind} is not supported").into()),
                other => Err(reason(&other).into()),
            };
            match kind {
                Ok(kind) => keys.push((ImportedKey { name: name.clone(), kind }, 0)),
                Err(miss) => self.count(name, Err(miss))?,
            }
        }
        for (key, _) in &keys {
            self.source.queue(&key.length());
        }
        for (_, length) in &mut keys {
            // The read reports an error.
            if let Reply::Integer(answer) = self.source.reply()? {
                *length = usize::try_from(answer).unwrap_or_default();
            }
        }
        Ok(keys)
    }

    /// Copies keys that one command can read.
    fn copy_whole(&mut self, keys: &[ImportedKey]) -> Result<(), CliError> {
        let asked_at = SystemTime::now();
        for key in keys {
            self.source.queue(&key.read());
            self.ask_deadline(key);
        }
        let mut writes = Vec::new();
        let mut bytes = 0;
        let mut large = Vec::new();
        for key in keys {
            match (strings(self.source.reply()?), self.deadline(asked_at)) {
                (_, Err(miss)) => self.count(&key.name, Err(miss))?,
                (Err(error), _) => self.count(&key.name, Err(error.into()))?,
                (Ok(all), _) if all.is_empty() => self.count(&key.name, Err(Miss::Gone))?,
                (Ok(all), _)
                    if key.kind != Kind::String && Parser::bytes_of(&all) > BATCH_BYTES =>
                {
                    large.push(key);
                }
                (Ok(all), Ok(deadline)) => {
                    let write = key.write(&all);
                    let expire = key.expire(deadline.as_deref());
                    let write = EncodedTransaction::new(&[&[b"DEL", &key.name], &write, &expire]);
                    bytes += write.bytes.len();
                    writes.push((key, write));
                }
            }
            if bytes >= BATCH_BYTES {
                self.write_all(&core::mem::take(&mut writes))?;
                bytes = 0;
            }
        }
        self.write_all(&writes)?;
        large.into_iter().try_for_each(|key| self.copy_large(key))
    }

    fn ask_deadline(&mut self, key: &ImportedKey) {
        self.source.queue(&[if self.has_deadlines { b"PEXPIRETIME" } else { b"PTTL" }, &key.name]);
    }

    /// Reads the reply to [`Self::ask_deadline`].
    fn deadline(&mut self, asked_at: SystemTime) -> Result<Option<String>, Miss> {
        match self.source.reply()? {
            Reply::Integer(-2) => Err(Miss::Gone),
            Reply::Integer(-1) => Ok(None),
            Reply::Integer(at_ms) if self.has_deadlines => Ok(Some(at_ms.to_string())),
            Reply::Integer(left_ms) => {
                let asked_ms = asked_at.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
                Ok(Some(asked_ms.saturating_add_signed(left_ms.into()).to_string()))
            }
            other => Err(reason(&other).into()),
        }
    }

    fn write_all(&mut self, writes: &[(&ImportedKey, EncodedTransaction)]) -> Result<(), CliError> {
        let mut errors = Vec::new();
        for (_, write) in writes {
            self.target.queued.extend_from_slice(&write.bytes);
        }
        for (_, write) in writes {
            errors.push(self.first_error(write)?);
        }
        // A refused write is repeated alone, which tells a passing error from a lasting one.
        for ((key, write), error) in writes.iter().zip(errors) {
            let outcome = if error.is_some() { self.write(write) } else { Ok(()) };
            self.count(&key.name, outcome)?;
        }
        Ok(())
    }

    /// Writes one transaction, and waits for a region that is busy.
    fn write(&mut self, write: &EncodedTransaction) -> Result<(), Miss> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            self.target.queued.extend_from_slice(&write.bytes);
            let Some(error) = self.first_error(write)? else { return Ok(()) };
            match error.split(' ').next() {
                // Nothing unparks this thread, and an early retry would do no harm.
                Some("TRYAGAIN") if attempts < ATTEMPTS => thread::park_timeout(PAUSE),
                Some("ERR" | "NOPERM" | "EXECABORT") => return Err(error.into()),
                _ => return Err(self.target.refused("a write", &error).into()),
            }
        }
    }

    /// Reads all replies to a transaction.
    fn first_error(&mut self, write: &EncodedTransaction) -> Result<Option<String>, CliError> {
        let mut replies = Vec::new();
        for _ in 0..write.replies {
            match self.target.reply()? {
                Reply::Array(results) => replies.extend(results),
                reply => replies.push(reply),
            }
        }
        Ok(replies
            .iter()
            .find(|it| matches!(it, Reply::Error(_) | Reply::Null | Reply::NullArray))
            .map(reason))
    }

    fn note(&self, name: &[u8], text: &str) {
        let database = self.source.database;
        let name = name.escape_ascii();
        let note = format!("database {database}, key \"{name}\": {}", plain(text));
        self.bar.suspend(|| print_note(&note));
    }

    fn count(&mut self, name: &[u8], outcome: Result<(), Miss>) -> Result<(), CliError> {
        match outcome {
            Ok(()) => self.written += 1,
            Err(Miss::Gone) => self.gone += 1,
            Err(Miss::Refused(error)) => {
                self.failed += 1;
                self.note(name, &error);
            }
            Err(Miss::Stopped(failure)) => return Err(failure),
        }
        Ok(())
    }
}
