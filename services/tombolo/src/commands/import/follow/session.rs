//! A session follows the source in rounds, for as long as its connections last.
//!
//! A round learns of all changes before its start, and copies their keys. So at its end the target is current as of
//! that start, unless a pass is under way. `lag.rs` adds what replication on either side has yet to bring.

use std::thread;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use tombolo_resp::{Bytes, Reply};

use super::databases::FollowedDatabases;
use super::lag::{LagMeter, LagReading};
use super::pass::KeyPass;
use super::refusals::RefusedKeys;
use super::status::{FollowPhase, SharedStatus};
use crate::commands::import::DATABASES;
use crate::commands::import::connection::{TOO_LARGE, error_kind};
use crate::commands::import::copier::Copier;
use crate::commands::import::miss::{Miss, about_key};
use crate::commands::import::replication::ReplicationState;
use crate::commands::import::route::{DatabasePair, Route, ServerPair};
use crate::commands::import::scan::PAGE_KEYS;
use crate::commands::import::watcher::{SourceKey, SourceWatcher};
use crate::commands::pacer::Pacer;
use crate::failure::CliError;
use crate::output::print_note;

/// The shortest round. The writes to one key within it cost one copy.
const ROUND: Duration = Duration::from_millis(100);
/// A pass gets at least a quarter of the time that the dirty keys took, so that a hot key cannot starve it. With an
/// equal share, the dirty keys would pile up as soon as they need half of the time.
const PASS_TIME_DIVISOR: u32 = 4;

pub(super) struct FollowSession<'a> {
    pub(super) route: &'a Route,
    pub(super) servers: ServerPair,
    pub(super) watcher: SourceWatcher,
    pub(super) lag: LagMeter,
    pub(super) databases: &'a mut FollowedDatabases,
    pub(super) refused: &'a mut RefusedKeys,
    pub(super) status: &'a SharedStatus,
}

impl FollowSession<'_> {
    pub(super) fn run(mut self, first: KeyPass) -> Result<(), CliError> {
        let mut pass = Some(self.begin(first));
        loop {
            let began = Instant::now();
            self.watcher.poll(&mut self.servers.source.connection)?;
            self.note_expiring_fields();
            // A pass that began anew at each flush might never end. So a repair waits for its end.
            if pass.is_none()
                && let Some(repair) = self.watcher.take_repair()
            {
                let pairs = self.route.used_pairs(&mut self.servers)?;
                let pairs = self.databases.select(&mut self.servers, pairs)?;
                pass = Some(self.begin(KeyPass::repairing(&pairs, repair)));
            }
            self.copy_dirty_keys()?;
            let rest = if let Some(running) = pass {
                pass = self.advance(running, ROUND.max(began.elapsed() / PASS_TIME_DIVISOR))?;
                Duration::ZERO
            } else {
                self.measure_lag(began)?;
                ROUND.saturating_sub(began.elapsed())
            };
            if self.status.get().must_stop() {
                return Ok(());
            }
            // Nothing unparks this thread, and an early round would do no harm.
            thread::park_timeout(rest);
        }
    }

    /// Ends a round that has copied all changes from before `began`.
    fn measure_lag(&mut self, began: Instant) -> Result<(), CliError> {
        let source = ReplicationState::of(self.servers.source.name, self.watcher.sample(), began);
        let target = ReplicationState::read_backlog(&mut self.servers.target)?;
        let LagReading { current_at, new_causes } =
            self.lag.end_round(source, target, Instant::now());
        for cause in new_causes {
            print_note(&format!("{cause}; the lag grows meanwhile"));
        }
        self.status.update(|it| {
            it.phase = FollowPhase::Following;
            it.current_at = current_at.or(it.current_at);
        });
        Ok(())
    }

    fn begin(&mut self, pass: KeyPass) -> KeyPass {
        self.status.update(|it| it.phase = FollowPhase::Copying);
        // No scan finds a refused key that the source has deleted.
        for key in self.refused.keys() {
            self.watcher.mark(key.clone());
        }
        if pass.copies_all {
            self.refused.forget_unnamed();
        }
        pass
    }

    /// Works on a pass for the time `turn`. Returns it unless it has ended.
    fn advance(&mut self, mut pass: KeyPass, turn: Duration) -> Result<Option<KeyPass>, CliError> {
        let began = Instant::now();
        while let Some((pair, names)) = pass.next_page(&mut self.servers)? {
            self.update(pair, &names, Some(&self.route.pacer))?;
            if began.elapsed() >= turn {
                return Ok(Some(pass));
            }
        }
        Ok(None)
    }

    /// Only a pass is paced. Dirty keys are the application's own writes, and a wait would add to the lag.
    fn copy_dirty_keys(&mut self) -> Result<(), CliError> {
        let dirty = self.watcher.take_dirty();
        for page in dirty.chunk_by(|a, b| a.0 == b.0).flat_map(|keys| keys.chunks(PAGE_KEYS)) {
            let names: Vec<_> = page.iter().map(|(_, name)| name.clone()).collect();
            self.update(self.route.pair(page[0].0), &names, None)?;
        }
        Ok(())
    }

    /// Copies the keys. It deletes only those that the source lacks.
    fn update(
        &mut self,
        pair: DatabasePair,
        names: &[Bytes],
        pacer: Option<&Pacer>,
    ) -> Result<(), CliError> {
        let bar = ProgressBar::hidden();
        let mut copier = Copier::new(&mut self.servers, Some(&mut self.watcher), pacer, &bar);
        copier.copy(pair, names)?;
        let mut written = 0;
        let mut gone = Vec::new();
        for (name, outcome) in copier.outcomes {
            let key = (pair.from, name);
            match outcome {
                Ok(()) => {
                    written += 1;
                    self.refused.remove(&key);
                    self.databases.insert(pair.from);
                }
                Err(Miss::Gone) => {
                    self.refused.remove(&key);
                    gone.push(key.1);
                }
                Err(Miss::Unreadable(error)) if has_changed_meanwhile(&error) => {
                    self.watcher.mark(key);
                }
                Err(Miss::Unreadable(error))
                    if error_kind(&error) != "ERR" && error != TOO_LARGE =>
                {
                    return Err(self.servers.source.connection.refused("a read", &error));
                }
                Err(Miss::Unreadable(error) | Miss::Refused(error)) => self.refuse(&key, &error),
                Err(Miss::Stopped(failure)) => return Err(failure),
            }
        }
        let deleted = if pair.to < DATABASES { self.delete(pair, &gone)? } else { 0 };
        self.status.update(|it| {
            it.written += written;
            it.deleted += deleted;
            it.not_written = self.refused.count();
        });
        Ok(())
    }

    fn refuse(&mut self, key: &SourceKey, cause: &str) {
        if self.refused.insert(key.clone()) {
            let text = format!("{cause}; it is left out, and the target keeps what it has of it");
            print_note(&about_key(key.0, &key.1, &text));
        }
    }

    /// Returns the number of keys that the target had. It fails if the target keeps one.
    fn delete(&mut self, pair: DatabasePair, names: &[Bytes]) -> Result<u64, CliError> {
        let target = &mut self.servers.target.connection;
        for name in names {
            target.queue(&[b"EXISTS", name]);
        }
        let mut present = Vec::new();
        for name in names {
            match target.reply()? {
                Reply::Integer(0) => {}
                // The target cannot hold a key of this name, or the token does not cover it.
                Reply::Error(error) if matches!(error_kind(&error), "ERR" | "NOPERM") => {}
                _ => present.push(name.clone()),
            }
        }
        let bar = ProgressBar::hidden();
        let mut copier = Copier::new(&mut self.servers, Some(&mut self.watcher), None, &bar);
        copier.delete_all(&present)?;
        for (name, outcome) in copier.outcomes {
            if let Err(Miss::Refused(error)) = outcome {
                let name = name.escape_ascii();
                let what = format!("to delete the outdated key \"{name}\" of database {}", pair.to);
                return Err(self.servers.target.connection.refused(&what, &error));
            }
        }
        Ok(present.len() as u64)
    }

    fn note_expiring_fields(&self) {
        if !self.status.get().has_expiring_fields
            && self.route.note_expiring_fields(self.watcher.sample())
        {
            self.status.update(|it| it.has_expiring_fields = true);
        }
    }
}

/// True for the errors of a key that was replaced or deleted between two reads.
fn has_changed_meanwhile(error: &str) -> bool {
    matches!(error_kind(error), "WRONGTYPE" | "NOGROUP") || error == "ERR no such key"
}
