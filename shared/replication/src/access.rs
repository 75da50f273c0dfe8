//! Access control says who a client is and what it may do, in terms that every protocol shares.
//!
//! A credential proves a [`Principal`], whose [`Grants`] each request must fit. The cluster's own credentials
//! are [`Token`]s. Every region holds all of them in a [`TokenSet`], and checks them without asking a peer.

mod conditions;
mod grant;
mod grants;
mod key_prefixes;
mod scope;
mod token;
mod token_pull;
mod token_set;

use core::num::NonZeroU32;
use std::sync::{Arc, LazyLock};

use blake3::hazmat::{ContextKey, HasherExt as _, hash_derive_key_context};

pub(crate) use self::conditions::{JudgedValue, JudgedWrite};
pub use self::conditions::{
    RuleViolation, UnknownWriteKind, WriteConditions, WriteKind, WriteKinds,
};
pub use self::grant::{Grant, SpacePattern, TablePattern, TablePatternError};
pub use self::grants::{Grants, TooManyGrants};
pub use self::key_prefixes::KeyPrefixes;
pub use self::scope::{Scope, Scopes, UnknownScope};
pub use self::token::{Issued, Secret, Token, TokenId, TokenRefusal};
pub use self::token_pull::{PeerTokens, TokenCursor, TokenPull};
pub use self::token_set::{TokenPage, TokenSet};
use crate::idempotency::{IdempotencyKeyHash, RequestIdentity};
use crate::space::SpaceName;

/// An authenticated client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    /// The permanent id: a token's id, or `jwt:` and a subject. Limits and idempotency keys belong to it.
    pub id: String,
    /// The name in the audit log.
    pub name: String,
    /// Its permissions.
    pub grants: Grants,
    /// Its limits in each region.
    pub limits: RequestLimits,
}

/// The limits of one principal in one region. `None` leaves a limit to the region's settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestLimits {
    /// The most requests in a second.
    pub requests_per_s: Option<NonZeroU32>,
    /// The most open connections.
    pub connections: Option<NonZeroU32>,
}

impl Principal {
    /// The longest name, in bytes.
    pub const NAME_BYTES_MAX: usize = 256;

    /// The start of the id of a JWT's principal, before its subject.
    pub const JWT_ID_PREFIX: &str = "jwt:";

    /// Returns true if it is a *user*: the subject of a JWT, unless that may write all tables and keys.
    ///
    /// Users are strangers to each other. So each gets only a share of a region's pools and of its disk.
    pub fn is_user(&self) -> bool {
        (self.id.starts_with(Self::JWT_ID_PREFIX) || self.grants.has_conditions())
            && self.grants.check_unconfined(Scope::Write).is_err()
    }

    /// Returns true if `name` has 1 to [`Self::NAME_BYTES_MAX`] bytes and no control character.
    pub fn is_name(name: &str) -> bool {
        (1..=Self::NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control)
    }

    /// Returns the principal with only its grants for `space`. No later check needs to know the space.
    pub fn in_space(self: &Arc<Self>, space: SpaceName) -> Result<Arc<Self>, Denial> {
        Ok(match self.grants.in_space(space)? {
            Some(grants) => Arc::new(Self { grants, ..Self::clone(self) }),
            None => Arc::clone(self),
        })
    }

    /// Returns the identity of this principal's request. Another principal's equal request has another one, so no
    /// client can read another's recorded answer.
    pub fn own(&self, identity: RequestIdentity) -> RequestIdentity {
        static CONTEXT: LazyLock<ContextKey> =
            LazyLock::new(|| hash_derive_key_context("tombolo idempotency key of a principal 1"));
        let mut request = identity.request;
        let mut hasher = blake3::Hasher::new_from_context_key(&CONTEXT);
        hasher.update(&request.key.0).update(self.id.as_bytes());
        let mut key = [0; 16];
        key.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        request.key = IdempotencyKeyHash(key);
        // The first attempt may have come before tokens were turned on.
        RequestIdentity { request, legacy_key: Some(identity.request.key), ..identity }
    }
}

/// The reason why no grant covers a request. It names only the request and the client's own grants.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// No grant has the scope.
    #[error("the token lacks the scope {0}")]
    Scope(Scope),
    /// No grant has the table.
    #[error("the token has no access to this table")]
    Table,
    /// One grant has the scope and another the table, but none has both.
    #[error("the token lacks the scope {scope} for the table {table:?}")]
    TableScope {
        /// The missing scope.
        scope: Scope,
        /// The table's name.
        table: String,
    },
    /// Another table of its group is not granted.
    #[error("this call affects a group, and the token lacks access to some of its tables")]
    Group,
    /// The scope is granted only for other keys of the table.
    #[error(
        "the token lacks the scope {scope} for {}; it has that scope for keys that begin with {prefixes}",
        denied_subject(key)
    )]
    Key {
        /// The missing scope.
        scope: Scope,
        /// The key, or the start of a long one. It is empty if the call concerns the whole table.
        key: String,
        /// The keys that have the scope.
        prefixes: KeyPrefixes,
    },
    /// Only grants with conditions cover the request, and nothing would judge them.
    #[error("the token may write this only under conditions, which this call cannot check")]
    Conditional,
    /// The request concerns all tables.
    #[error("this call needs its scope in a grant without `tables` and `key_prefix`")]
    Confined,
    /// No grant has the space, or only grants for other spaces cover the request.
    #[error("the token has no grant for this call in the space \"{0}\"")]
    Space(SpaceName),
    /// The request concerns all spaces.
    #[error("this call needs the scope {0} for all spaces, in a grant with `\"spaces\":[\"*\"]`")]
    AllSpaces(Scope),
}

fn denied_subject(key: &str) -> String {
    if key.is_empty() { "the whole table".to_owned() } else { format!("the key {key:?}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::idempotency::{IdempotentRequest, RequestHash};

    #[test]
    fn a_user_is_a_jwt_that_cannot_write_everything() {
        let is_user = |id: &str, grant: Grant| {
            let limits = RequestLimits::default();
            Principal { id: id.into(), name: id.into(), grants: grant.into(), limits }.is_user()
        };
        let confined = Grant { key_prefix: "ann/".into(), ..Grant::ALL };
        assert!(is_user("jwt:ann", confined.clone()));
        assert!(is_user("jwt:ann", Grant { scopes: Scopes::of(Scope::Read), ..Grant::ALL }));
        assert!(!is_user("jwt:ann", Grant { scopes: Scopes::of(Scope::Write), ..Grant::ALL }));
        assert!(!is_user("00ff", confined));
    }

    #[test]
    fn an_idempotency_key_belongs_to_the_id_of_its_principal() {
        let key = IdempotencyKeyHash([1; 16]);
        let request = IdempotentRequest { key, hash: RequestHash([2; 16]) };
        let own = |id: &str, name: &str| {
            let id = id.into();
            let name = name.into();
            let limits = RequestLimits::default();
            let principal = Principal { id, name, grants: Grants::ALL, limits };
            principal.own(RequestIdentity { legacy_key: Some(key), ..request.into() })
        };
        assert_eq!(own("a", "one"), own("a", "other"));
        assert_ne!(own("a", "one").request.key, own("b", "one").request.key);
        // Records are stored under this key.
        let material = [&key.0[..], b"a"].concat();
        let derived = blake3::derive_key("tombolo idempotency key of a principal 1", &material);
        assert_eq!(own("a", "one").request.key.0, derived[..16]);
        assert_eq!(
            (own("a", "one").request.hash, own("a", "one").legacy_key),
            (request.hash, Some(key))
        );
    }

    #[test]
    fn a_principal_also_finds_the_sub_batches_that_were_recorded_without_tokens() {
        let key = IdempotencyKeyHash([1; 16]);
        let sent = RequestIdentity::from(IdempotentRequest { key, hash: RequestHash([2; 16]) });
        let limits = RequestLimits::default();
        let principal = Principal { id: "a".into(), name: "a".into(), grants: Grants::ALL, limits };
        let [ownerless, owned] = [sent, principal.own(sent)]
            .map(|identity| identity.of_table("t", core::iter::empty()).of_sub_batch(3));
        assert_ne!(owned.request.key, ownerless.request.key);
        assert_eq!(owned.legacy_key, Some(ownerless.request.key));
    }
}
