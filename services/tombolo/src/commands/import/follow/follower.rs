//! The follower opens a session, and opens another after each lost connection.
//!
//! It remembers which servers it has met. Another source ends it, and another target is checked like the first.

use std::thread;
use std::time::Duration;

use super::admission::{self, ExtraKeys};
use super::databases::{FollowedDatabases, refuse_empty_source};
use super::lag::LagMeter;
use super::pass::KeyPass;
use super::refusals::RefusedKeys;
use super::session::FollowSession;
use super::status::{FollowPhase, SharedStatus};
use crate::commands::import::connection::error_kind;
use crate::commands::import::route::Route;
use crate::commands::import::watcher::{Repair, SourceWatcher, note_unverified_setting};
use crate::failure::CliError;
use crate::output::print_note;

const RECONNECT_PAUSE: Duration = Duration::from_millis(250);

struct Follower<'a> {
    route: &'a Route,
    extra: ExtraKeys,
    status: &'a SharedStatus,
    source_identity: Option<String>,
    /// The `run_id` of the target that has passed its checks.
    target_run: Option<String>,
    databases: FollowedDatabases,
    refused: RefusedKeys,
}

/// Runs until a signal or a lasting failure.
pub(super) fn follow(
    route: &Route,
    extra: ExtraKeys,
    status: &SharedStatus,
) -> Result<(), CliError> {
    let mut follower = Follower {
        route,
        extra,
        status,
        source_identity: None,
        target_run: None,
        databases: FollowedDatabases::default(),
        refused: RefusedKeys::default(),
    };
    let mut noted = String::new();
    while !status.get().must_stop() {
        let failure = match follower.run_session() {
            Err(failure) if follower.target_run.is_some() && may_pass(&failure) => failure,
            ended => return ended,
        };
        let note = format!("{failure}; reconnecting");
        if note != noted || status.get().phase != FollowPhase::Reconnecting {
            print_note(&note);
        }
        noted = note;
        status.update(|it| it.phase = FollowPhase::Reconnecting);
        // Nothing unparks this thread, and an early attempt would do no harm.
        thread::park_timeout(RECONNECT_PAUSE);
    }
    Ok(())
}

impl Follower<'_> {
    fn run_session(&mut self) -> Result<(), CliError> {
        let route = self.route;
        let mut servers = route.open()?;
        let identity = match &self.source_identity {
            Some(identity) => identity.clone(),
            None => admission::source_identity(&servers)?,
        };
        let is_first = self.source_identity.replace(identity.clone()).is_none();
        let mut watcher =
            SourceWatcher::subscribe(&route.from, &mut servers.source.connection, &identity)?;
        admission::check_servers(route, &mut servers)?;
        if is_first {
            servers.print_warnings();
            if !watcher.shows_setting {
                note_unverified_setting();
            }
        }
        let pairs = route.used_pairs(&mut servers)?;
        let target_run = servers.target.info.field("run_id").unwrap_or_default().to_owned();
        // A target that tells no `run_id` may be another server each time.
        let is_known = !target_run.is_empty() && self.target_run.as_ref() == Some(&target_run);
        match self.extra {
            _ if is_known => {}
            ExtraKeys::Delete => refuse_empty_source(&mut servers, &pairs)?,
            ExtraKeys::Refuse => {
                admission::refuse_extra_keys(&mut servers, &pairs, &mut watcher, self.status)?;
            }
        }
        if self.status.get().must_stop() {
            return Ok(());
        }
        let pairs = self.databases.select(&mut servers, pairs)?;
        let pass = if is_known || self.extra == ExtraKeys::Delete {
            KeyPass::repairing(&pairs, Repair::DeleteAndCopy)
        } else {
            KeyPass::copying(&pairs)
        };
        self.target_run = Some(target_run);
        let session = FollowSession {
            route,
            servers,
            watcher,
            lag: LagMeter::default(),
            databases: &mut self.databases,
            refused: &mut self.refused,
            status: self.status,
        };
        session.run(pass)
    }
}

/// True for a lost connection, and for a server that asks for patience.
fn may_pass(failure: &CliError) -> bool {
    match failure {
        CliError::RedisUnreachable { .. } | CliError::Unanswered { .. } => true,
        CliError::RedisRefused { error, .. } => matches!(
            error_kind(error),
            "BUSY" | "LOADING" | "MASTERDOWN" | "TRYAGAIN" | "UNCONFIRMED"
        ),
        _ => false,
    }
}
