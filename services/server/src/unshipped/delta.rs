//! This module describes a delta of any data type by its effects. A delta without a user's data has none.

#![deny(clippy::wildcard_enum_match_arm)]

mod redis;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::json;
use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::{
    BoundedCounterDelta, ConflictDecisions, Delta, DeltaBody, ItemState, RevisionWrite,
    RevisionsDelta, RevisionsState, Tally, TextDelta, TypeState,
};
use tombolo_replication::ItemKey;
use tombolo_storage::View;

use crate::unshipped::UnshippedError;
use crate::unshipped::effect::ExportedEffect;

/// One change's write to one item.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UnshippedWrite<'a> {
    pub(crate) item: &'a ItemKey,
    pub(crate) delta: &'a Delta,
    pub(crate) dot: Dot,
    /// The changes of other replicas that its author is known to have seen.
    pub(crate) deps: &'a VersionVector,
    /// The amount that it adds to a counter, if that is known.
    pub(crate) increment: Option<i64>,
}

impl UnshippedWrite<'_> {
    /// Returns its effects in order. `view` is the region's last state.
    pub(crate) fn effects(&self, view: &View) -> Result<Vec<ExportedEffect>, UnshippedError> {
        if self.delta.is_pruning() {
            return Ok(Vec::new());
        }
        let mut effects = match &self.delta.body {
            DeltaBody::Register(_)
            | DeltaBody::Counter(_)
            | DeltaBody::Set(_)
            | DeltaBody::Flag(_)
            | DeltaBody::Document(_) => Vec::from_iter(self.request()?),
            DeltaBody::BoundedCounter(delta) => Vec::from_iter(bounded_counter(delta)?),
            DeltaBody::Revisions(delta) => self.revisions(delta, view)?,
            DeltaBody::Text(delta) => Vec::from_iter(self.text(delta, view)?),
            DeltaBody::Redis(delta) => redis::effects(self, delta, view)?,
        };
        if let Some(at_ms) = self.delta.expires_at_ms() {
            let expiring = effects.into_iter().map(|effect| effect.expiring(Some(at_ms)));
            effects = expiring.collect();
        }
        if let Some(decisions) = &self.delta.decisions {
            effects.push(settlement(decisions)?);
        }
        Ok(effects)
    }

    fn request(&self) -> Result<Option<ExportedEffect>, UnshippedError> {
        if let Some(operation) = self.delta.operation(self.increment) {
            return ExportedEffect::of_request(operation);
        }
        let Some(total) = self.delta.tally(self.dot) else { return Ok(None) };
        let incomplete = format!(
            "the amount is unknown; with it, the increments of its author add up to {}",
            total.net()
        );
        Ok(Some(ExportedEffect { incomplete: Some(incomplete), ..ExportedEffect::new("patch") }))
    }

    fn revisions(
        &self,
        delta: &RevisionsDelta,
        view: &View,
    ) -> Result<Vec<ExportedEffect>, UnshippedError> {
        let state = view.get(self.item)?;
        let no_tree = RevisionsState::default();
        let tree = state.as_deref().and_then(ItemState::revisions).unwrap_or(&no_tree);
        let mut effects = Vec::new();
        for touch in delta.touched.values() {
            let Some(RevisionWrite::Body(id, body)) = &touch.content else { continue };
            // A delta only names the attachments that the item already had.
            let body = tree.body(id).unwrap_or(body);
            effects.push(ExportedEffect::of_revision(self.item.key.as_str(), tree, id, body)?);
        }
        Ok(effects)
    }

    /// Only the last edit shows the whole string, so that the export does not grow with the square of a text.
    fn text(
        &self,
        delta: &TextDelta,
        view: &View,
    ) -> Result<Option<ExportedEffect>, UnshippedError> {
        let update = match delta {
            TextDelta::Edited(update) | TextDelta::Created(update, _) => update,
            TextDelta::Deleted => return Ok(Some(ExportedEffect::new("delete"))),
            TextDelta::Compacted(..) => return Ok(None),
        };
        let state = view.get(self.item)?;
        let effect = match state.as_deref().and_then(ItemState::text) {
            Some(text) if text.live.iter().any(|last| last.dot == self.dot) => {
                ExportedEffect::of_text("edit", text)?
            }
            Some(_) | None => ExportedEffect::new("edit"),
        };
        Ok(Some(ExportedEffect { update: Some(BASE64_STANDARD.encode(update)), ..effect }))
    }
}

/// Returns the part of a replica's total that a deletion of the counter has seen.
pub(crate) fn deleted_part(state: &ItemState, replica: &ReplicaId) -> Option<Tally> {
    let TypeState::Counter(counter) = state.value() else { return None };
    counter.bases.get(replica).copied()
}

/// Returns the change that began a replica's total, if the counter records it.
pub(crate) fn start_of_total(state: &ItemState, replica: ReplicaId) -> Option<Dot> {
    let TypeState::Counter(counter) = state.value() else { return None };
    let seq = counter.totals.get(&replica)?.restarted_at;
    (seq > 0).then(|| Dot::new(replica, seq))
}

fn bounded_counter(delta: &BoundedCounterDelta) -> Result<Option<ExportedEffect>, UnshippedError> {
    Ok(match delta {
        BoundedCounterDelta::Created { floor, value } => {
            Some(ExportedEffect::with_value("put", &json!({"floor": floor, "value": value}))?)
        }
        BoundedCounterDelta::Posted(_, amounts) => {
            match amounts.values().copied().map(i128::from).sum::<i128>() {
                // A transfer between shares.
                0 => None,
                sum => {
                    Some(ExportedEffect::with_json("patch", &format!(r#"{{"increment":{sum}}}"#))?)
                }
            }
        }
        BoundedCounterDelta::Deleted(_) => Some(ExportedEffect::new("delete")),
        BoundedCounterDelta::Reclaimed(_) => None,
    })
}

fn settlement(decisions: &ConflictDecisions) -> Result<ExportedEffect, UnshippedError> {
    let outcomes: Vec<_> = (decisions.outcomes.iter())
        .map(|(dot, outcome)| json!({"change": dot.to_string(), "outcome": outcome.name()}))
        .collect();
    ExportedEffect::with_value("settle", &outcomes)
}
