//! These types say why a client was not let in. None of them holds any part of a credential.

use tombolo_region::RequestError;
use tombolo_replication::access::TokenRefusal;

use super::Problem;

/// The reason why a request has no principal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadCredential {
    #[error("the request has no token")]
    Missing,
    #[error(transparent)]
    Token(#[from] TokenRefusal),
    #[error("the JWT {0}")]
    Jwt(&'static str),
}

/// A limit that a client has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReachedLimit {
    #[error("the token may send {0} requests a second to this region")]
    Requests(u32),
    #[error("the token may send {0} entries a second to this region")]
    Entries(u32),
    #[error("the token may hold {0} connections to this region")]
    Connections(usize),
    #[error("too many logins from this address have failed; wait a moment")]
    Logins,
}

/// The kind under which a refusal is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccessRefusal {
    Missing,
    Invalid,
    Expired,
    Revoked,
    Forbidden,
    Foreign,
    Limited,
}

impl AccessRefusal {
    /// All kinds, in the order of their discriminants.
    pub(crate) const ALL: [Self; 7] = [
        Self::Missing,
        Self::Invalid,
        Self::Expired,
        Self::Revoked,
        Self::Forbidden,
        Self::Foreign,
        Self::Limited,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Invalid => "invalid",
            Self::Expired => "expired",
            Self::Revoked => "revoked",
            Self::Forbidden => "forbidden",
            Self::Foreign => "foreign",
            Self::Limited => "limited",
        }
    }
}

impl Problem {
    /// Returns the kind of refusal, if the problem is one.
    pub(crate) fn refusal(&self) -> Option<AccessRefusal> {
        Some(match self {
            Self::Unauthenticated(BadCredential::Missing) => AccessRefusal::Missing,
            Self::Unauthenticated(BadCredential::Token(TokenRefusal::Expired)) => {
                AccessRefusal::Expired
            }
            Self::Unauthenticated(BadCredential::Token(TokenRefusal::Revoked)) => {
                AccessRefusal::Revoked
            }
            Self::Unauthenticated(_) => AccessRefusal::Invalid,
            Self::Request(RequestError::Forbidden(_))
            | Self::Redefinition { error: RequestError::Forbidden(_), .. } => {
                AccessRefusal::Forbidden
            }
            Self::ForeignHost { .. } | Self::ForeignOrigin { .. } | Self::UnlistedOrigin { .. } => {
                AccessRefusal::Foreign
            }
            Self::AtEntry { problem, .. } => return problem.refusal(),
            Self::Limited { .. } => AccessRefusal::Limited,
            _ => return None,
        })
    }
}
