//! The copier takes a page of keys through four pipelines: types, sizes, contents and writes.
//!
//! It reads all replies of the source before it writes, because the source holds them while the target is slow.

mod bitmaps;
mod large;
mod streams;

use std::thread;
use std::time::{Duration, SystemTime};

use indicatif::ProgressBar;
use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Parser, Reply};

pub(super) use self::large::is_temporary;
use super::connection::{error_kind, reason, strings};
use super::key::{BATCH_BYTES, EncodedTransaction, MeasuredKey, batches, measure};
use super::miss::Miss;
use super::route::{DatabasePair, ServerPair};
use super::server::Server;
use super::watcher::SourceWatcher;
use super::{DATABASES, backlog};
use crate::commands::pacer::{Pacer, WritePermit};
use crate::failure::CliError;

/// The attempts of a write that gets `TRYAGAIN`, and the pause between them.
const ATTEMPTS: usize = 60;
const PAUSE: Duration = Duration::from_secs(1);
/// The contents that a batch keeps. If its keys are larger than their estimates, the others are read again.
const HELD_BYTES_MAX: usize = 2 * BATCH_BYTES;

pub(super) struct Copier<'a> {
    source: &'a mut Server,
    target: &'a mut Server,
    /// It exists while the source is followed.
    watcher: Option<&'a mut SourceWatcher>,
    /// The pacer makes writes wait for other regions. Without a pacer, no write waits.
    pacer: Option<&'a Pacer>,
    bar: &'a ProgressBar,
    /// The result for each key so far.
    pub(super) outcomes: Vec<(Bytes, Result<(), Miss>)>,
}

impl<'a> Copier<'a> {
    pub(super) fn new(
        servers: &'a mut ServerPair,
        watcher: Option<&'a mut SourceWatcher>,
        pacer: Option<&'a Pacer>,
        bar: &'a ProgressBar,
    ) -> Self {
        let ServerPair { source, target, .. } = servers;
        Self { source, target, watcher, pacer, bar, outcomes: Vec::new() }
    }

    /// Gives each key in the target the value and the deadline that it has in the source now.
    pub(super) fn copy(&mut self, pair: DatabasePair, names: &[Bytes]) -> Result<(), CliError> {
        if names.is_empty() {
            return Ok(());
        }
        self.source.connection.enter(pair.from)?;
        if pair.to < DATABASES {
            self.target.connection.enter(pair.to)?;
        }
        let mut keys = Vec::new();
        for (name, measured) in names.iter().zip(measure(self.source, names)?) {
            match measured {
                Err(miss) => self.record(name, Err(miss))?,
                Ok(_) if pair.to >= DATABASES => {
                    let cause = format!("a region has no database {}", pair.to);
                    self.record(name, Err(Miss::Refused(cause)))?;
                }
                Ok(key) => keys.push(key),
            }
        }
        self.copy_measured(keys)
    }

    fn copy_measured(&mut self, keys: Vec<MeasuredKey>) -> Result<(), CliError> {
        let string_bytes_max = self.target.string_bytes_max();
        let (large, small): (Vec<_>, Vec<_>) =
            keys.into_iter().partition(|key| key.needs_pieces(string_bytes_max));
        for batch in batches(&small, |key| key.bytes) {
            self.copy_whole(batch)?;
        }
        large.iter().try_for_each(|key| self.copy_large(key))
    }

    /// Deletes keys from the target's selected database. The outcomes tell which of them are certainly gone.
    pub(super) fn delete_all(&mut self, names: &[Bytes]) -> Result<(), CliError> {
        if names.is_empty() {
            return Ok(());
        }
        self.confirm_source()?;
        let deletion = |name: &Bytes| (name.clone(), EncodedTransaction::single(&[b"DEL", name]));
        self.write_all(&names.iter().map(deletion).collect::<Vec<_>>())
    }

    /// Copies keys that one command can read.
    fn copy_whole(&mut self, keys: &[MeasuredKey]) -> Result<(), CliError> {
        let asked_at = SystemTime::now();
        for MeasuredKey { key, .. } in keys {
            self.source.connection.queue(&key.read());
            self.source.ask_deadline(&key.name);
        }
        let mut writes = Vec::new();
        let mut held_bytes = 0;
        let mut underestimated = Vec::new();
        for measured in keys {
            let key = &measured.key;
            let content = strings(self.source.connection.reply()?);
            let deadline = self.source.deadlines.read(self.source.connection.reply()?, asked_at);
            match (content, deadline) {
                (_, Err(miss)) => self.record(&key.name, Err(miss))?,
                (Err(error), _) => self.record(&key.name, Err(error.into()))?,
                (Ok(all), _) if all.is_empty() => self.record(&key.name, Err(Miss::Gone))?,
                (Ok(all), Ok(deadline)) => {
                    let bytes = Parser::bytes_of(&all);
                    let is_lone_string = key.kind == Kind::String && writes.is_empty();
                    if is_lone_string || held_bytes + bytes <= HELD_BYTES_MAX {
                        held_bytes += bytes;
                        writes.push((key.name.clone(), key.replacement(&all, deadline)));
                    } else {
                        underestimated.push(MeasuredKey { bytes, ..measured.clone() });
                    }
                }
            }
        }
        self.confirm_source()?;
        self.write_all(&writes)?;
        self.copy_measured(underestimated)
    }

    /// Fails if a followed source is no longer the same server. No reply of the source may be outstanding.
    fn confirm_source(&mut self) -> Result<(), CliError> {
        match &mut self.watcher {
            Some(watcher) => watcher.confirm(&mut self.source.connection),
            None => Ok(()),
        }
    }

    /// Waits until the other regions have room for `bytes`.
    fn admit(&mut self, bytes: usize) -> Result<Option<WritePermit<'a>>, CliError> {
        let Some(pacer) = self.pacer else { return Ok(None) };
        match pacer.admit(bytes, self.bar, || backlog::read(&mut self.target.connection)) {
            // The write meets the same refusal, and knows whether to try again.
            Err(CliError::RedisRefused { .. }) => Ok(None),
            admitted => admitted,
        }
    }

    fn write_all(&mut self, writes: &[(Bytes, EncodedTransaction)]) -> Result<(), CliError> {
        let bytes = writes.iter().map(|(_, write)| write.bytes.len()).sum();
        if writes.len() > 1 && self.pacer.is_some_and(|pacer| pacer.is_too_large(bytes)) {
            return writes
                .chunks(writes.len().div_ceil(2))
                .try_for_each(|half| self.write_all(half));
        }
        let _permit = self.admit(bytes)?;
        let mut errors = Vec::new();
        for (_, write) in writes {
            self.target.connection.queued.extend_from_slice(&write.bytes);
        }
        for (_, write) in writes {
            errors.push(self.first_error(write)?);
        }
        // A refused write is repeated alone, which tells a passing error from a lasting one.
        for ((name, write), error) in writes.iter().zip(errors) {
            let outcome = if error.is_some() { self.write(write) } else { Ok(()) };
            self.record(name, outcome)?;
        }
        Ok(())
    }

    /// Writes one transaction, and waits for a region that is busy.
    fn write(&mut self, write: &EncodedTransaction) -> Result<(), Miss> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            self.target.connection.queued.extend_from_slice(&write.bytes);
            let Some(error) = self.first_error(write)? else { return Ok(()) };
            match error_kind(&error) {
                // Nothing unparks this thread, and an early retry would do no harm.
                "TRYAGAIN" if attempts < ATTEMPTS => thread::park_timeout(PAUSE),
                "ERR" | "NOPERM" | "EXECABORT" => return Err(Miss::Refused(error)),
                _ => return Err(self.target.connection.refused("a write", &error).into()),
            }
        }
    }

    /// Reads all replies to a transaction.
    fn first_error(&mut self, write: &EncodedTransaction) -> Result<Option<String>, CliError> {
        let is_error = |it: &&Reply| matches!(it, Reply::Error(_) | Reply::Null | Reply::NullArray);
        let mut first = None;
        for _ in 0..write.replies {
            let error = match &self.target.connection.reply()? {
                Reply::Array(results) => results.iter().find(is_error).map(reason),
                reply => is_error(&reply).then(|| reason(reply)),
            };
            first = first.or(error);
        }
        Ok(first)
    }

    fn record(&mut self, name: &Bytes, outcome: Result<(), Miss>) -> Result<(), CliError> {
        if let Err(Miss::Stopped(failure)) = outcome {
            return Err(failure);
        }
        self.outcomes.push((name.clone(), outcome));
        Ok(())
    }
}
