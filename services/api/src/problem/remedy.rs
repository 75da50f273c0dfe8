//! A problem's remedy says what to do, while its detail says what happened.
//!
//! Most remedies come from the table of codes. This module replaces those that the problem knows better: a write
//! that had an idempotency key, for example, needs no warning against a retry.

use std::borrow::Cow;

use tombolo_datatypes::{DataType, OperationError};
use tombolo_region::{RequestError, SubmitError};
use tombolo_replication::access::{Denial, Scope};
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::request::{ErrorCode as Code, RequestOutcome};

use super::codes::ProblemEntry;
use super::{Expected, Problem, Subject};

const APPLIED_HERE: &str =
    "The change is made, and the other regions get it when they are reachable.";
const NO_MAJORITY: &str = "Nothing was changed. The call needs a majority of the regions, or all \
     in a new cluster. Retry. If it lasts, an operator must bring the missing regions back.";
const NO_FOLLOWERS: &str =
    "Retry. If it lasts, an operator must bring the missing regions back, or force a failover.";
const ADMINISTER: &str = "Define and change tables with a token that has the scope `administer`.";

impl Problem {
    /// Gives the problem a remedy that only its caller knows.
    pub(crate) fn advised(self, remedy: impl Into<Cow<'static, str>>) -> Self {
        Self::Advised { problem: Box::new(self), remedy: remedy.into() }
    }

    /// Returns the problem without its advice.
    pub(super) fn unadvised(&self) -> &Self {
        if let Self::Advised { problem, .. } = self { problem } else { self }
    }

    /// Returns what to do, unless the detail says enough. `entry` is the problem's own.
    pub(super) fn remedy(
        &self,
        entry: ProblemEntry,
        subject: Subject<'_>,
    ) -> Option<Cow<'static, str>> {
        match self {
            Self::Advised { remedy, .. } => Some(remedy.clone()),
            Self::AtEntry { problem, .. } => problem.remedy(entry, Subject::Other),
            // A missing key is an ordinary answer. The usual remedies of the others would not help.
            Self::NoSuchItem
            | Self::NoSuchResolver { .. }
            | Self::RemoteAction { .. }
            | Self::Request(RequestError::TargetUnavailable { .. }) => None,
            Self::Request(error) if lacks_followers(error) => Some(NO_FOLLOWERS.into()),
            Self::AdminPath { .. } => {
                Some("Ask the admin listener, by default on the next port.".into())
            }
            Self::WrongOperation { data_type, .. } => Some(patches_of(*data_type).into()),
            Self::Submit(SubmitError::Refused(WriteRefusal::Operation(
                OperationError::Unsupported { data_type, operation: "put" },
            ))) if !data_type.operations().is_empty() => Some(patches_of(*data_type).into()),
            _ if self.lacks_administer() && matches!(subject, Subject::Table { .. }) => {
                Some(ADMINISTER.into())
            }
            _ => by_code(self.code(), entry, subject).map(Cow::Borrowed),
        }
    }

    fn lacks_administer(&self) -> bool {
        let (Self::Request(error) | Self::Redefinition { error, .. }) = self else { return false };
        matches!(
            error,
            RequestError::Forbidden(
                Denial::Scope(Scope::Administer)
                    | Denial::TableScope { scope: Scope::Administer, .. }
            )
        )
    }
}

/// Returns true if a table's home runs, but waits for other regions. Another region's failure has only its text.
fn lacks_followers(error: &RequestError) -> bool {
    error.to_string().contains("is waiting for its followers")
}

fn by_code(code: Code, entry: ProblemEntry, subject: Subject<'_>) -> Option<&'static str> {
    match code {
        Code::WriteConcernUnmet if entry.is_retryable() => {
            Some("Retry with the same idempotency key to wait again.")
        }
        Code::DefinitionPending if entry.outcome == RequestOutcome::NotApplied => Some(NO_MAJORITY),
        Code::DefinitionPending | Code::MembershipPending
            if entry.outcome == RequestOutcome::AppliedLocally =>
        {
            Some(APPLIED_HERE)
        }
        // The detail says that the key or the table exists, or that it does not.
        Code::VersionMismatch => match subject {
            Subject::Item { expected: Expected::Absent | Expected::Present, .. }
            | Subject::Table { expected: Expected::Absent | Expected::Present, .. } => None,
            _ => code.remedy(),
        },
        _ => code.remedy(),
    }
}

/// Names the patches that a data type takes.
fn patches_of(data_type: DataType) -> String {
    let noun = data_type.noun();
    let patches: Vec<_> =
        data_type.operations().iter().map(|name| format!("{{\"{name}\":…}}")).collect();
    if patches.is_empty() {
        return format!("A {noun} takes no patch, so put its whole value.");
    }
    format!("A {noun} takes a patch with {}.", super::alternatives(&patches.join(", ")))
}
