//! A JWT proves a principal if a key of the provider signed it with a pinned algorithm, for this audience.
//!
//! Shared secrets are not accepted: whoever read a region's settings could then sign as any user, also for the
//! provider's other services.
//!
//! A JWT cannot be revoked, so it must expire. Clients drop their login at a 401, so a JWT of an unknown key gets one
//! only after the provider has been asked, and has answered.

mod claims;
pub(crate) mod rules;

use std::io;
use std::sync::Arc;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Header, Validation, decode, decode_header, get_current_timestamp};
use serde_json::Value;
use tombolo_replication::access::{Principal, TokenRefusal};
use tombolo_settings::{Jwt, KeySource};

use self::claims::{Claims, OTHER_AUDIENCE, principal};
use self::rules::RuleResult;
use super::jwks::key_set::{KeySet, library_algorithms};
use super::jwks::{Jwks, TrustedKeys};
use super::signatures;
use crate::http::verified::JwtProof;
use crate::problem::{BadCredential, Problem};

/// The longest JWT.
const JWT_BYTES_MAX: usize = 16 << 10;
/// The time by which the provider's clock may be ahead, in s. An expired JWT gets no such allowance.
const CLOCK_AHEAD_S: u64 = 60;
/// The most keys that are tried on a JWT that names none.
const KEYS_TRIED_MAX: usize = 8;

const MALFORMED: BadCredential = BadCredential::Token(TokenRefusal::Malformed);
const EXPIRED: BadCredential = BadCredential::Token(TokenRefusal::Expired);
const UNKNOWN_KEY: BadCredential = BadCredential::Jwt("is signed with an unknown key");
/// Without a `kid`, a forgery and a new key look alike.
const UNNAMED_KEY: BadCredential = BadCredential::Jwt("has a wrong signature, or an unknown key");
const WRONG_SIGNATURE: BadCredential = BadCredential::Jwt("has a wrong signature");

#[derive(Debug)]
pub(super) struct JwtVerifier {
    settings: Jwt,
    validation: Validation,
    pub(super) keys: Jwks,
}

impl JwtVerifier {
    /// Returns `None` if the settings accept no JWT.
    pub(super) fn start(settings: &Jwt) -> io::Result<Option<Self>> {
        if settings.jwks == KeySource::Off {
            return Ok(None);
        }
        signatures::install();
        let mut validation = Validation {
            algorithms: library_algorithms(&settings.algorithms),
            validate_nbf: true,
            leeway: CLOCK_AHEAD_S,
            ..Validation::default()
        };
        validation.set_required_spec_claims(&["exp", "iss", "sub"]);
        validation.set_issuer(&settings.issuer.0);
        validation.set_audience(&settings.audience.0);
        Ok(Some(Self { settings: settings.clone(), validation, keys: Jwks::start(settings)? }))
    }

    pub(super) async fn verify(&self, jwt: &str) -> Result<(Arc<Principal>, JwtProof), Problem> {
        if jwt.len() > JWT_BYTES_MAX {
            return Err(BadCredential::Jwt("is too long; ask the provider for fewer claims").into());
        }
        match self.keys.current().map(|keys| self.verify_with(&keys, jwt)) {
            // A malformed JWT is refused without any keys.
            None => drop(self.header(jwt)?),
            Some(Err(UNKNOWN_KEY | UNNAMED_KEY)) => {}
            Some(Err(WRONG_SIGNATURE)) => {
                // The provider may have replaced a key, and kept its `kid`.
                self.keys.ask_for_reading();
                return Err(WRONG_SIGNATURE.into());
            }
            Some(verified) => return Ok(verified?),
        }
        let has_key = |keys: &TrustedKeys| {
            !matches!(self.verify_with(keys, jwt), Err(UNKNOWN_KEY | UNNAMED_KEY))
        };
        let keys = self.keys.refreshed(has_key).await.ok_or(Problem::KeysUnavailable)?;
        Ok(self.verify_with(&keys, jwt)?)
    }

    /// Returns the principal of a verified JWT, unless that has expired or the keys have changed.
    pub(super) fn proven(&self, proof: &JwtProof) -> Option<Arc<Principal>> {
        let holds = self.keys.generation() == Some(proof.generation)
            && get_current_timestamp() < proof.end_s;
        proof.principal.upgrade().filter(|_| holds)
    }

    /// Verifies a JWT with the present keys.
    pub(super) fn verify_again(&self, jwt: &str) -> Result<(), Problem> {
        let keys = self.keys.current().ok_or(Problem::KeysUnavailable)?;
        self.verify_with(&keys, jwt)?;
        Ok(())
    }

    /// Returns the result of each rule for a JWT that was verified.
    pub(super) fn rule_results(&self, jwt: &str) -> Result<Vec<RuleResult>, Problem> {
        let keys = self.keys.current().ok_or(Problem::KeysUnavailable)?;
        Ok(rules::apply(&self.settings, &self.claims(&keys.set, jwt)?)?)
    }

    fn verify_with(
        &self,
        keys: &TrustedKeys,
        jwt: &str,
    ) -> Result<(Arc<Principal>, JwtProof), BadCredential> {
        let cache = || keys.verified.lock();
        let hash = blake3::hash(jwt.as_bytes());
        let cached = cache().get(&hash).cloned();
        let (principal, end_s) = if let Some(cached) = cached {
            cached
        } else {
            let claims = self.claims(&keys.set, jwt)?;
            claims::check(&self.settings, &claims)?;
            let end = claims.get("exp").and_then(Value::as_f64).ok_or(MALFORMED)?;
            let end_s =
                core::time::Duration::try_from_secs_f64(end).map_err(|_| MALFORMED)?.as_secs();
            let verified = (Arc::new(principal(&self.settings, &claims)?), end_s);
            cache().put(hash, verified.clone());
            verified
        };
        let generation = keys.generation;
        let proof = JwtProof { generation, end_s, principal: Arc::downgrade(&principal) };
        if get_current_timestamp() < end_s { Ok((principal, proof)) } else { Err(EXPIRED) }
    }

    fn header(&self, jwt: &str) -> Result<Header, BadCredential> {
        let header =
            decode_header(jwt).map_err(|_| BadCredential::Jwt("is malformed or unsigned"))?;
        if !self.validation.algorithms.contains(&header.alg) {
            return Err(BadCredential::Jwt("uses an algorithm that jwt.algorithms does not list"));
        }
        // RFC 7515, section 4.1.11: no extension is understood here.
        if header.crit.is_some() {
            return Err(BadCredential::Jwt("has critical extensions"));
        }
        Ok(header)
    }

    fn claims(&self, keys: &KeySet, jwt: &str) -> Result<Claims, BadCredential> {
        let header = self.header(jwt)?;
        // The library refuses a list of algorithms from more than one family.
        let mut validation = self.validation.clone();
        validation.algorithms = vec![header.alg];
        let mut refusal = UNKNOWN_KEY;
        for key in keys.candidates(&header).take(KEYS_TRIED_MAX) {
            match decode(jwt, key, &validation) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(error) if *error.kind() == ErrorKind::InvalidSignature => {
                    refusal =
                        if keys.has_named_key(&header) { WRONG_SIGNATURE } else { UNNAMED_KEY };
                }
                Err(error) => return Err(explain(error.kind())),
            }
        }
        Err(refusal)
    }
}

fn explain(error: &ErrorKind) -> BadCredential {
    match error {
        ErrorKind::ExpiredSignature => EXPIRED,
        ErrorKind::ImmatureSignature => BadCredential::Jwt("is not valid yet"),
        ErrorKind::InvalidAudience => OTHER_AUDIENCE,
        ErrorKind::InvalidIssuer => BadCredential::Jwt("is from another issuer than jwt.issuer"),
        ErrorKind::MissingRequiredClaim(_) => BadCredential::Jwt("lacks exp, iss or sub"),
        _ => MALFORMED,
    }
}
