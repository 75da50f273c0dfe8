//! The status of a follower is one line, such as `following: lag 0.15 s, 1200 written, 3 deleted, 0 not written`.

use std::time::Instant;

use parking_lot::Mutex;
use serde_json::json;

use crate::cli::OutputFormat;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum FollowPhase {
    /// Nothing is written yet.
    #[default]
    Checking,
    /// A pass visits all keys.
    Copying,
    Following,
    Reconnecting,
    Stopped,
}

#[derive(Clone, Copy, Default)]
pub(super) struct FollowStatus {
    pub(super) phase: FollowPhase,
    /// Every region of the target has every change from before this time.
    pub(super) current_at: Option<Instant>,
    pub(super) signalled_at: Option<Instant>,
    pub(super) written: u64,
    pub(super) deleted: u64,
    /// The keys whose latest copy has failed.
    pub(super) not_written: usize,
    pub(super) has_expiring_fields: bool,
}

#[derive(Default)]
pub(super) struct SharedStatus(Mutex<FollowStatus>);

impl SharedStatus {
    pub(super) fn get(&self) -> FollowStatus {
        *self.0.lock()
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut FollowStatus)) {
        change(&mut self.0.lock());
    }
}

impl FollowStatus {
    pub(super) fn stopped(self) -> Self {
        Self { phase: FollowPhase::Stopped, ..self }
    }

    /// True if the target has the changes from before the signal.
    pub(super) fn has_caught_up(&self) -> bool {
        self.signalled_at.is_some() && self.current_at >= self.signalled_at
    }

    /// True if a signal has come, and the follower has caught up or is far from it.
    pub(super) fn must_stop(&self) -> bool {
        self.has_caught_up() || self.signalled_at.is_some() && self.phase != FollowPhase::Following
    }

    pub(super) fn line(&self, format: OutputFormat) -> String {
        let Self { written, deleted, not_written, .. } = self;
        let state = match self.phase {
            FollowPhase::Checking => "checking",
            FollowPhase::Copying => "copying",
            FollowPhase::Following => "following",
            FollowPhase::Reconnecting => "reconnecting",
            FollowPhase::Stopped => "stopped",
        };
        let lag = self.current_at.map(|at| at.elapsed());
        match format {
            OutputFormat::Json => json!({
                "state": state,
                "lag_ms": lag.map(|lag| lag.as_millis()),
                "written": written,
                "deleted": deleted,
                "not_written": not_written,
            })
            .to_string(),
            OutputFormat::Table => {
                let lag = lag.map_or("unknown".into(), |lag| format!("{:.2} s", lag.as_secs_f64()));
                format!(
                    "{state}: lag {lag}, {written} written, {deleted} deleted, {not_written} not written"
                )
            }
        }
    }
}
