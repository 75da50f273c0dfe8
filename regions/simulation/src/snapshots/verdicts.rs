//! No token that saw a lost write passes, and no other is refused.
//!
//! A lost change may return during a call, with a frame that was on its way. So a token must be refused if its change
//! is lost after the call, and must not be called lost if all its changes survived before the call. A region that
//! cannot tell may answer 503, until the world has healed.

use core::time::Duration;

use tombolo_causality::{RegionId, VersionVector};
use tombolo_replication::request::{ErrorCode, RequestOutcome};
use tombolo_replication::{ItemKey, Key};

use super::api::{Action, Answer};
use super::clients::{HeldToken, Invocation};
use super::holdings::ChangeId;
use super::sites::Site;
use super::{HOME, SnapshotWorld, Table};
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};

/// The time in which a region shows all changes that its leader has decided on.
const COMMIT_TIME: Duration = Duration::from_millis(100);

/// The oracle's knowledge before a call.
pub(super) struct Observation {
    /// True if all changes of the version or the position survive.
    token_survives: bool,
    session_survives: bool,
    /// The regions in which the item has the call's version.
    current_in: Vec<RegionId>,
}

impl SnapshotWorld {
    pub(super) fn observe(&self, invocation: &Invocation<'_>) -> Observation {
        let survive = |changes: &[ChangeId]| changes.iter().all(|change| self.survives(change));
        Observation {
            token_survives: invocation.token.is_some_and(|token| survive(&token.changes)),
            session_survives: survive(&invocation.session.changes),
            current_in: invocation.token.map(|token| self.current_in(token)).unwrap_or_default(),
        }
    }

    /// Checks the answer to `invocation`.
    pub(super) async fn judge(
        &mut self,
        invocation: &Invocation<'_>,
        before: &Observation,
        answer: &Answer,
    ) -> Result<(), Violation> {
        let mut verdict = self.judge_session(invocation, before, answer);
        if let (Ok(()), Some(token)) = (&verdict, invocation.token) {
            verdict = match invocation.action {
                Action::ReadFeed => self.judge_position(token, before, answer),
                action => self.judge_version(action, token, before, answer).await,
            };
        }
        verdict.map_err(|fault| {
            let asked = self.sites[invocation.at].name;
            let result = answer.result.as_ref().map_err(|failure| &failure.detail);
            let disks = self.sites.iter().map(|site| (site.name, site.holdings.vector()));
            Invariant::Told.violated(format!(
                "{fault}: {asked} got {:?}, and {} answered {result:?}; the disks hold {:?}",
                invocation.action,
                answer.served_by,
                disks.collect::<Vec<_>>()
            ))
        })
    }

    fn judge_session(
        &mut self,
        Invocation { session, .. }: &Invocation<'_>,
        before: &Observation,
        answer: &Answer,
    ) -> Result<(), String> {
        let lost = self.lost_writes(&session.changes);
        let untold = lost.iter().find(|dot| !answer.told.contains(&dot.replica));
        if let (Some(dot), Ok(_)) = (untold, &answer.result) {
            return Err(format!("a session that saw the lost write {dot} was served and not told"));
        }
        if answer.told.is_empty() {
            return Ok(());
        }
        if !lost.is_empty() {
            self.coverage.path(PathKind::LostSessionTold);
        }
        let may_be_told = session.may_be_told_again || self.may_be_stranded(&session.changes);
        if before.session_survives && !may_be_told {
            let seen: Vec<_> = session.changes.iter().map(|change| change.dot).collect();
            let told = &answer.told;
            return Err(format!("a session was told of a loss in {told:?}, but {seen:?} survive"));
        }
        Ok(())
    }

    async fn judge_version(
        &mut self,
        action: Action,
        version: &HeldToken,
        before: &Observation,
        answer: &Answer,
    ) -> Result<(), String> {
        let vector = &version.vector;
        let lost = self.lost_writes(&version.changes);
        let has_passed = match &answer.result {
            Ok(served) => served.vector.is_some(),
            Err(failure) => failure.outcome == RequestOutcome::AppliedLocally,
        };
        let selects_siblings = matches!(action, Action::Put(Table::Siblings, ..));
        if selects_siblings && self.may_be_stranded(&version.changes) {
            // The region does not wait for the former home, and cannot tell a stranded write from a lost one.
            return Ok(());
        }
        if has_passed && !lost.is_empty() {
            return Err(format!("the version {vector:?} passed, but saw the lost writes {lost:?}"));
        }
        if has_passed {
            self.coverage.path(PathKind::SurvivingVersionPassed);
        }
        if !answer.result.as_ref().is_err_and(|it| it.code == ErrorCode::VersionMismatch) {
            return Ok(());
        }
        if !lost.is_empty() {
            self.coverage.path(PathKind::LostVersionRefused);
            if lost.iter().all(|dot| self.change_at(*dot).is_some()) {
                self.coverage.path(PathKind::ReusedVersionRefused);
            }
        }
        if !before.token_survives {
            return Ok(());
        }
        if selects_siblings {
            return Err(format!("the version {vector:?} survives, but selected no siblings"));
        }
        if before.current_in.contains(&answer.served_by) {
            // The leader may have refused it for a change that is not visible yet.
            tokio::time::sleep(COMMIT_TIME).await;
            if self.current_in(version).contains(&answer.served_by) {
                return Err(format!(
                    "the version {vector:?} survives and is current, but was refused"
                ));
            }
        }
        Ok(())
    }

    fn judge_position(
        &mut self,
        position: &HeldToken,
        before: &Observation,
        answer: &Answer,
    ) -> Result<(), String> {
        let since = &position.vector;
        let lost = self.lost_writes(&position.changes);
        let Ok(page) = &answer.result else {
            if answer.is_position_lost && !lost.is_empty() {
                self.coverage.path(PathKind::LostPositionExpired);
            }
            let must_pass = before.token_survives && !self.may_be_stranded(&position.changes);
            if answer.is_position_lost && must_pass {
                return Err(format!("the position {since:?} survives, but has expired as lost"));
            }
            return Ok(());
        };
        if !lost.is_empty() {
            return Err(format!("the position {since:?} passed, but saw the lost writes {lost:?}"));
        }
        let is_passed = |write: &ChangeId| {
            page.vector.as_ref().is_some_and(|next| next.contains(&write.dot))
                && !since.contains(&write.dot)
                && self.survives(write)
        };
        let mut passed = self.tokens.writes.iter().filter(|write| is_passed(write));
        if let Some(ChangeId { dot, .. }) = passed.find(|it| !page.changes.contains(&it.dot)) {
            return Err(format!("the feed skipped the write {dot} after the position {since:?}"));
        }
        self.coverage.path(PathKind::SurvivingPositionPassed);
        Ok(())
    }

    /// Returns true if a region may give up one of `changes` as stranded. A home that begins a new incarnation ends its
    /// reign, and nothing waits for the writes of a former home that is unreachable.
    fn may_be_stranded(&self, changes: &[ChangeId]) -> bool {
        let has_ended_reign = self.sites.iter().filter_map(Site::view).any(|view| {
            let table = view.catalog().by_name(Table::Homed.name());
            table.is_some_and(|table| !table.reign.ends.is_empty())
        });
        let is_of_home = |change: &ChangeId| change.dot.replica.region == self.sites[HOME].name;
        self.is_disturbed && has_ended_reign && changes.iter().any(is_of_home)
    }

    /// Returns the regions in which the item of `version` has the same vector.
    fn current_in(&self, version: &HeldToken) -> Vec<RegionId> {
        let context = |site: &Site| -> Option<VersionVector> {
            let (table, key) = version.item?;
            let view = site.view()?;
            let table = view.catalog().by_name(table.name())?.id;
            let state = view.get(&ItemKey { table, key: Key::new(key).ok()? }).ok()??;
            Some(state.context().clone())
        };
        let sites = self.sites.iter();
        let current = sites.filter(|site| context(site).as_ref() == Some(&version.vector));
        current.map(|site| site.name).collect()
    }
}
