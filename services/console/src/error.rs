//! The reasons why a page or an action fails, and their HTTP statuses.

use serde::Deserialize;

use crate::backend::AdminReply;

/// A failed page or action.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The region refused a call.
    #[error("{}", .0.detail)]
    Refused(Box<Problem>),
    /// A call got no answer.
    #[error("{0}")]
    Unreachable(String),
    /// A field or parameter is missing or wrong.
    #[error("{0}")]
    Input(String),
    /// The path names no page.
    #[error("The console has no such page.")]
    NotFound,
    /// An action was sent to a read-only console.
    #[error("This console is read-only: admin.console_read_only is set.")]
    ReadOnly,
    /// An answer does not follow the contract.
    #[error("The region sent an invalid response: {0}")]
    Malformed(#[from] serde_json::Error),
    /// A template failed.
    #[error("The page cannot be rendered: {0}")]
    Render(#[from] askama::Error),
}

/// A refusal of the REST contract (RFC 9457).
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Problem {
    pub(crate) status: u16,
    pub(crate) code: String,
    pub(crate) title: String,
    pub(crate) detail: String,
    /// `not_applied`, `applied_locally` or `unknown`.
    #[serde(default)]
    pub(crate) outcome: String,
    /// The regions that have not confirmed a change.
    #[serde(default)]
    pub(crate) regions: Vec<String>,
    /// The line of a syntax error in a function, from 1.
    pub(crate) line: Option<usize>,
}

impl Problem {
    /// The problem in `reply`, or its bare status if the body holds none.
    pub(crate) fn of(reply: &AdminReply) -> Self {
        reply.json().unwrap_or_else(|_| Self {
            status: reply.status,
            title: "Refused".to_owned(),
            detail: format!("The region answered with status {}.", reply.status),
            ..Self::default()
        })
    }
}

impl Error {
    pub(crate) fn status(&self) -> u16 {
        match self {
            Self::Refused(problem) => problem.status,
            Self::Input(_) => 400,
            Self::ReadOnly => 403,
            Self::NotFound => 404,
            Self::Render(_) => 500,
            Self::Malformed(_) => 502,
            Self::Unreachable(_) => 503,
        }
    }

    /// Returns true if the session has ended or its token is revoked.
    pub(crate) fn is_unauthenticated(&self) -> bool {
        self.status() == 401
    }

    /// The contract's code of a refusal.
    pub(crate) fn code(&self) -> Option<&str> {
        match self {
            Self::Refused(problem) if !problem.code.is_empty() => Some(&problem.code),
            _ => None,
        }
    }

    pub(crate) fn title(&self) -> &str {
        match self {
            Self::Refused(problem) => &problem.title,
            Self::Input(_) => "Check the input",
            Self::ReadOnly => "Read-only",
            Self::NotFound => "Not found",
            Self::Render(_) | Self::Malformed(_) => "Internal error",
            Self::Unreachable(_) => "No answer",
        }
    }

    /// A warning if a change may have taken effect despite the error.
    pub(crate) fn caution(&self) -> Option<&'static str> {
        const UNKNOWN: &str = "A change may still take effect. Check before you repeat it.";
        match self {
            Self::Refused(problem) if problem.outcome == "applied_locally" => {
                Some("The change was applied, but not confirmed by enough regions.")
            }
            Self::Refused(problem) if problem.outcome == "unknown" => Some(UNKNOWN),
            Self::Unreachable(_) => Some(UNKNOWN),
            _ => None,
        }
    }
}
