//! A plan turns submissions into writes, and then makes them in batches.
//!
//! Its submissions are checked before the first write, so a malformed one stores nothing. A conflict or a foreign id
//! fails only its own document. The leader checks each parent again, so a stale view loses no update.

use core::iter::once;
use std::collections::BTreeMap;

use actix_web::http::StatusCode;
use tombolo_actors::CheckedView;
use tombolo_datatypes::{Checkpoint, Revise, Revision, RevisionError, RevisionId, RevisionsState};
use tombolo_replication::Key;
use tombolo_replication::access::Scope;
use tombolo_replication::request::ENTRIES_MAX;

use crate::checkpoints;
use crate::database::Database;
use crate::error::CouchError;
use crate::server::random_id;
use crate::submission::{Mode, Submission};

/// Replicated revisions of one document share a write up to this size.
const MERGE_BYTES: usize = 4 << 20;

/// A plan is full at this size. No body is that long, but stubs bring their stored bytes along.
const PLAN_BYTES: usize = 128 << 20;

/// The result of one submission.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) id: String,
    /// The revision that the submission has or makes.
    pub(crate) rev: Option<String>,
    pub(crate) error: Option<CouchError>,
    /// The place of its write in the plan. A known revision needs none.
    write: Option<usize>,
}

impl Outcome {
    /// Returns the outcome of a submission that no plan has taken.
    pub(crate) fn skipped(id: String, error: CouchError) -> Self {
        Self { id, rev: None, error: Some(error), write: None }
    }
}

#[derive(Debug)]
pub(crate) struct Plan {
    db: Database,
    mode: Mode,
    outcomes: Vec<Outcome>,
    writes: Vec<(Key, Revise)>,
    /// The size of the revisions in `writes`.
    bytes: usize,
    /// The place and the size of each document's last merge.
    merges: BTreeMap<Key, (usize, usize)>,
}

impl Plan {
    pub(crate) fn single(
        db: Database,
        submission: Submission,
        mode: Mode,
    ) -> Result<Self, CouchError> {
        Self::new(db, &mut once(submission), mode)
    }

    /// Takes submissions until the plan is full.
    pub(crate) fn new(
        db: Database,
        submissions: &mut dyn Iterator<Item = Submission>,
        mode: Mode,
    ) -> Result<Self, CouchError> {
        let view = db.latest_view(Scope::Write)?;
        let mut plan = Self {
            db,
            mode,
            outcomes: Vec::new(),
            writes: Vec::new(),
            bytes: 0,
            merges: BTreeMap::new(),
        };
        let mut last = None;
        while plan.bytes < PLAN_BYTES
            && let Some(mut submission) = submissions.next()
        {
            let id = match (submission.id.take(), mode) {
                (Some(id), _) => id,
                (None, Mode::Edit) => format!("{}{}", plan.db.key_prefix(), random_id()?),
                (None, Mode::Replicate) => {
                    return Err(CouchError::bad_request("new_edits=false needs _id"));
                }
            };
            let sent = submission.rev.clone().filter(|_| mode == Mode::Replicate);
            let outcome = match plan.add(&view, &mut last, &id, submission) {
                Ok((rev, write)) => Outcome { id, rev: Some(rev), error: None, write },
                Err(error)
                    if matches!(error.status, StatusCode::CONFLICT | StatusCode::FORBIDDEN) =>
                {
                    Outcome { id, rev: sent, error: Some(error), write: None }
                }
                Err(error) => return Err(error),
            };
            plan.outcomes.push(outcome);
        }
        Ok(plan)
    }

    /// Makes the writes, and returns an outcome for each submission, in order.
    pub(crate) async fn execute(mut self) -> Vec<Outcome> {
        let mut results = Vec::with_capacity(self.writes.len());
        let mut writes = self.writes.into_iter();
        while writes.len() > 0 {
            results.extend(self.db.write(writes.by_ref().take(ENTRIES_MAX)).await);
        }
        let metrics = &self.db.metrics;
        for outcome in &mut self.outcomes {
            if let Some(Err(error)) = outcome.write.map(|it| &results[it]) {
                outcome.error = Some(error.clone());
                outcome.rev.take_if(|_| self.mode == Mode::Edit);
            }
            match outcome {
                Outcome { id, .. } if id.starts_with("_local/") => {}
                Outcome { error: Some(_), .. } => metrics.refused.inc(),
                Outcome { write: Some(_), .. } => metrics.written.inc(),
                Outcome { .. } => {}
            }
        }
        self.outcomes
    }

    /// Returns the submission's revision and the place of its write. `last` spares a document's next revision a read.
    fn add(
        &mut self,
        view: &CheckedView,
        last: &mut Option<(Key, RevisionsState)>,
        id: &str,
        submission: Submission,
    ) -> Result<(String, Option<usize>), CouchError> {
        let key = self.db.key(id)?;
        let tree = match last.take() {
            Some((known, tree)) if known == key => tree,
            _ => self.db.tree_at(view, &key)?,
        };
        let (_, tree) = last.insert((key.clone(), tree));
        if Checkpoint::is_key(key.as_str()) {
            let (number, revise) = local(&self.db, tree, submission, self.mode)?;
            return Ok((format!("0-{number}"), Some(self.push(key, revise))));
        }
        let Submission { rev, ancestry, draft, .. } = submission;
        let path = path(rev.as_deref(), ancestry)?;
        let named = |error| match error {
            RevisionError::Conflict => CouchError::conflict(),
            error => CouchError::from(error).in_document(Some(id)),
        };
        match (self.mode, path.first()) {
            (Mode::Edit, parent) => {
                let (rev, revise) = tree.edit(parent, draft).map_err(named)?;
                Ok((rev.to_string(), Some(self.push(key, revise))))
            }
            (Mode::Replicate, None) => {
                Err(CouchError::bad_request("new_edits=false needs _rev or _revisions"))
            }
            (Mode::Replicate, Some(rev)) if tree.contains(rev) => Ok((rev.to_string(), None)),
            (Mode::Replicate, Some(rev)) => {
                let rev = rev.to_string();
                Ok((rev, Some(self.merge(key, tree.replicated(path, draft).map_err(named)?))))
            }
        }
    }

    fn push(&mut self, key: Key, revise: Revise) -> usize {
        if let Revise::Create(revision) | Revise::Edit(revision) = &revise {
            self.bytes += revision.bytes();
        }
        self.writes.push((key, revise));
        self.writes.len() - 1
    }

    fn merge(&mut self, key: Key, revision: Revision) -> usize {
        let bytes = revision.bytes();
        self.bytes += bytes;
        if let Some((place, total)) = self.merges.get_mut(&key)
            && *total + bytes <= MERGE_BYTES
            && let (_, Revise::Merge(revisions)) = &mut self.writes[*place]
        {
            *total += bytes;
            revisions.push(revision);
            return *place;
        }
        self.merges.insert(key.clone(), (self.writes.len(), bytes));
        self.push(key, Revise::Merge(vec![revision]))
    }
}

/// Returns the revision that a submission names, followed by its ancestors.
fn path(rev: Option<&str>, ancestry: Vec<RevisionId>) -> Result<Vec<RevisionId>, CouchError> {
    match (rev.map(str::parse::<RevisionId>).transpose()?, ancestry.first()) {
        (Some(rev), None) => Ok(vec![rev]),
        (Some(rev), Some(first)) if rev != *first => {
            Err(CouchError::bad_request("_rev and _revisions name different revisions"))
        }
        _ => Ok(ancestry),
    }
}

/// Returns the next number of a local document, and the write that gives it.
fn local(
    db: &Database,
    tree: &RevisionsState,
    Submission { rev, draft, .. }: Submission,
    mode: Mode,
) -> Result<(u64, Revise), CouchError> {
    if !draft.attachments.is_empty() {
        return Err(CouchError::bad_request("A local document cannot have attachments"));
    }
    let stored = tree.checkpoint().map_or(0, |it| it.number);
    let named = rev.map_or(Some(0), |it| it.strip_prefix("0-")?.parse().ok());
    let replaces = match mode {
        Mode::Edit => named.ok_or(RevisionError::InvalidId)?,
        Mode::Replicate => stored,
    };
    if draft.is_deleted {
        return Ok((0, Revise::Checkpoint { replaces: Some(replaces), json: None }));
    }
    let json = Some(checkpoints::to_store(db, tree, draft.json)?);
    Ok((replaces.saturating_add(1), Revise::Checkpoint { replaces: Some(replaces), json }))
}
