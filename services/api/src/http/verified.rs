//! A connection keeps the last credential that it has verified, so that its next request need not parse or hash it.
//!
//! Each use still checks it against the time, and against the present tokens or keys.

use core::fmt;
use std::sync::Weak;

use constant_time_eq::constant_time_eq;
use tombolo_replication::access::{Principal, Secret};

/// A longer credential is verified for each request, so that an idle connection stays small.
const KEPT_CREDENTIAL_BYTES: usize = 4 << 10;

/// A credential that was valid.
pub(crate) struct VerifiedCredential {
    pub(crate) text: Box<str>,
    pub(crate) proof: Proof,
}

/// The facts on which the validity of a credential rests.
pub(crate) enum Proof {
    Token(Secret),
    Jwt(JwtProof),
}

pub(crate) struct JwtProof {
    /// The generation of the provider's keys that have verified it.
    pub(crate) generation: u64,
    /// Its end, in s since 1970.
    pub(crate) end_s: u64,
    /// Only the bounded cache of those keys owns it, because it may have a thousand grants.
    pub(crate) principal: Weak<Principal>,
}

impl VerifiedCredential {
    /// Compares in constant time, because a proxy may send several clients' credentials on one connection.
    pub(crate) fn is(&self, text: &str) -> bool {
        constant_time_eq(self.text.as_bytes(), text.as_bytes())
    }

    pub(crate) fn is_worth_keeping(&self) -> bool {
        self.text.len() <= KEPT_CREDENTIAL_BYTES
    }
}

/// It leaves out the credential.
impl fmt::Debug for VerifiedCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("VerifiedCredential").finish_non_exhaustive()
    }
}
