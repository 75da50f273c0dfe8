//! This module encodes conflict decisions. A change holds its author's, and a row holds the latest per write.

use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{
    ConflictDecision, ConflictDecisions, DecidedWrite, Delta, Element, ItemState, Outcome,
    StoredDecision,
};

use crate::limits::REPLACED_MAX;
use crate::live::{decode_write_id, encode_write_id};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::rules::{FormatViolation, ascending, at_most, require};
use crate::types::decode_path;
use crate::wire::{DeltaDecisionsV1, RowDecisionV1};
use crate::{DecodeError, EncodeError};

const DELTA_DECISIONS: &str = "conflict decision of a delta";
const ROW_DECISIONS: &str = "settled conflicts of a row";

pub(crate) fn encode_decisions<'a>(
    decisions: &'a ConflictDecisions,
    replicas: &mut ReplicaTable,
) -> Result<DeltaDecisionsV1<'a>, EncodeError> {
    let outcomes = decisions.outcomes.iter();
    let outcomes = outcomes.map(|(dot, outcome)| Ok((replicas.dot(*dot)?, outcome_code(*outcome))));
    Ok(DeltaDecisionsV1 {
        element: decisions.element.as_ref().map(|element| element.text().as_str()),
        outcomes: outcomes.collect::<Result<_, EncodeError>>()?,
    })
}

pub(crate) fn decode_decisions(
    wire: &DeltaDecisionsV1<'_>,
    replicas: ReplicaLookup<'_>,
) -> Result<ConflictDecisions, DecodeError> {
    let outcomes = wire.outcomes.iter();
    let outcomes = outcomes.map(|(dot, kind)| Ok((replicas.dot(*dot)?, outcome(*kind)?)));
    let outcomes: Vec<_> = outcomes.collect::<Result<_, DecodeError>>()?;
    ascending(DELTA_DECISIONS, outcomes.iter().map(|(dot, _)| dot))?;
    Ok(ConflictDecisions {
        element: wire.element.map(decode_path).transpose()?,
        outcomes: outcomes.into_iter().collect_few(),
    })
}

/// Checks that a delta's decisions are nonempty, within the limit, and fit its data type.
pub(crate) fn check_decisions(delta: &Delta) -> Result<(), FormatViolation> {
    let Some(decisions) = &delta.decisions else { return Ok(()) };
    at_most(DELTA_DECISIONS, decisions.outcomes.len(), REPLACED_MAX)?;
    let data_type = delta.body.data_type();
    let path = decisions.element.as_ref();
    require("element", path.is_none_or(|path| path.is_field() == data_type.has_fields()))?;
    require("element", path.is_none_or(|path| path.is_redis() == data_type.is_redis()))?;
    let fits = data_type.can_lose(path);
    require(DELTA_DECISIONS, fits && !decisions.outcomes.is_empty())
}

pub(crate) fn encode_row_decisions<'a>(
    state: &'a ItemState,
    replicas: &mut ReplicaTable,
) -> Result<Vec<RowDecisionV1<'a>>, EncodeError> {
    let decisions = state.decisions().into_iter();
    let decisions = decisions.map(|DecidedWrite { element, written, settled, .. }| {
        Ok(RowDecisionV1 {
            element: element.map(|element| element.text().as_str()),
            write: replicas.dot(written.dot)?,
            by: encode_write_id(settled.by, replicas)?,
            outcome: outcome_code(settled.outcome),
        })
    });
    decisions.collect()
}

pub(crate) fn decode_row_decisions(
    decisions: &[RowDecisionV1<'_>],
    replicas: ReplicaLookup<'_>,
) -> Result<Vec<StoredDecision>, DecodeError> {
    let decoded = decisions.iter().map(|decision| {
        let by = decode_write_id(decision.by, replicas)?;
        let outcome = outcome(decision.outcome)?;
        // The text needs no validation, because it must match an existing element.
        let element = decision.element.map(Element::from_checked);
        Ok((element, replicas.dot(decision.write)?, ConflictDecision { by, outcome }))
    });
    decoded.collect()
}

/// Requires decisions in write order and without duplicates, so that equal states have equal bytes.
pub(crate) fn load_decisions(
    state: &mut ItemState,
    decoded: Vec<StoredDecision>,
) -> Result<(), DecodeError> {
    Ok(require(ROW_DECISIONS, state.load_decisions(decoded))?)
}

pub(crate) fn outcome_code(outcome: Outcome) -> u8 {
    match outcome {
        Outcome::Open => 0,
        Outcome::Restored => 1,
        Outcome::Dismissed => 2,
        Outcome::Covered => 3,
    }
}

pub(crate) fn outcome(code: u8) -> Result<Outcome, DecodeError> {
    match code {
        0 => Ok(Outcome::Open),
        1 => Ok(Outcome::Restored),
        2 => Ok(Outcome::Dismissed),
        3 => Ok(Outcome::Covered),
        _ => Err(DecodeError::Malformed { what: "outcome of a conflict" }),
    }
}
