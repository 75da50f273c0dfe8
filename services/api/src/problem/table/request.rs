//! These rows map the errors of homes, quorums and claims.

use actix_web::http::StatusCode;
use tombolo_actors::RequestError;

use super::{
    ProblemEntry, ProblemOutcome, Retry, UNREADABLE, WRITE_UNKNOWN, refused, route, submit, table,
    unavailable,
};

pub(super) const NO_HOME: ProblemEntry =
    refused(StatusCode::UNPROCESSABLE_ENTITY, "strong_needs_home", "The table has no home region");
pub(super) const STRATEGY_MISMATCH: ProblemEntry = refused(
    StatusCode::UNPROCESSABLE_ENTITY,
    "strategy_mismatch",
    "Invalid strategy for this request",
);

pub(super) fn entry(error: &RequestError) -> ProblemEntry {
    match error {
        RequestError::Route(error) => route(*error),
        RequestError::Submit(error) => submit(error),
        RequestError::Table(error) => table(error),
        RequestError::Unreadable(_) => UNREADABLE,
        RequestError::Unsupported(_) => STRATEGY_MISMATCH,
        RequestError::HomeUnavailable { .. } => {
            unavailable("home_unavailable", "The table's home region is unavailable")
        }
        RequestError::QuorumUnavailable(_) => {
            unavailable("quorum_unavailable", "Quorum not reached")
        }
        RequestError::ClaimUndecided(_) => {
            unavailable("claim_undecided", "No majority can check the global condition")
        }
        RequestError::ConcernUnmet { is_idempotent, is_leaderless, .. } => ProblemEntry {
            status: StatusCode::GATEWAY_TIMEOUT,
            code: "write_concern_unmet",
            title: "Too few regions confirmed the write in time",
            retry: if *is_idempotent { Retry::Yes } else { Retry::No },
            outcome: if *is_leaderless {
                ProblemOutcome::Unknown
            } else {
                ProblemOutcome::AppliedLocally
            },
        },
        RequestError::ForwardUnanswered { .. } => ProblemEntry {
            status: StatusCode::GATEWAY_TIMEOUT,
            code: "forward_unanswered",
            title: "The forwarded request was not answered",
            ..WRITE_UNKNOWN
        },
    }
}
