//! The reasons why a page or an action fails, and their HTTP statuses.

use tombolo_bodies::problem::ProblemBody;

use crate::backend::AdminReply;

/// A failed page or action.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The region refused a call.
    #[error("{}", .0.detail)]
    Refused(Box<ProblemBody>),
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

/// The problem in `reply`, or its bare status if the body holds none.
pub(crate) fn problem_of(reply: &AdminReply) -> ProblemBody {
    reply.json().unwrap_or_else(|_| ProblemBody {
        status: reply.status,
        title: "Refused".into(),
        detail: format!("The region answered with status {}.", reply.status),
        ..ProblemBody::default()
    })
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

    /// The region's advice, if it gave any.
    pub(crate) fn remedy(&self) -> Option<&str> {
        match self {
            Self::Refused(problem) => problem.remedy.as_deref(),
            _ => None,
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
