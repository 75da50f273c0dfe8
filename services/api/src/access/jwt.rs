//! A JWT proves a principal if a key of the provider signed it with a pinned algorithm, for this audience.
//!
//! Its claims can only narrow what the settings allow. A JWT cannot be revoked, so it must expire.

use core::num::NonZeroU32;
use std::io;
use std::sync::{Arc, PoisonError};

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Validation, decode, decode_header, get_current_timestamp};
use serde_json::{Map, Value};
use tombolo_replication::Key;
use tombolo_replication::access::{Grant, Principal, RequestLimits, TablePattern, TokenRefusal};
use tombolo_settings::{Jwt, KeySource, PrefixTemplate};

use super::jwks::{Jwks, KeySet};
use super::signatures;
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

type Claims = Map<String, Value>;

#[derive(Debug)]
pub(super) struct JwtVerifier {
    settings: Jwt,
    validation: Validation,
    keys: Jwks,
}

impl JwtVerifier {
    /// Returns `None` if the settings accept no JWT.
    pub(super) fn start(settings: &Jwt) -> io::Result<Option<Self>> {
        if settings.jwks == KeySource::Off {
            return Ok(None);
        }
        signatures::install();
        let algorithms =
            settings.algorithms.iter().filter_map(|it| it.as_str().parse().ok()).collect();
        let mut validation = Validation {
            algorithms,
            validate_nbf: true,
            leeway: CLOCK_AHEAD_S,
            ..Validation::default()
        };
        validation.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        validation.set_issuer(&[&settings.issuer]);
        validation.set_audience(&[&settings.audience]);
        Ok(Some(Self { settings: settings.clone(), validation, keys: Jwks::start(settings)? }))
    }

    pub(super) async fn verify(&self, jwt: &str) -> Result<Arc<Principal>, Problem> {
        if jwt.len() > JWT_BYTES_MAX {
            return Err(MALFORMED.into());
        }
        let mut verified = self.keys.current().map(|keys| self.verify_with(&keys, jwt));
        if matches!(verified, None | Some(Err(UNKNOWN_KEY))) {
            verified = self.keys.refreshed().await.map(|keys| self.verify_with(&keys, jwt));
        }
        Ok(verified.ok_or(Problem::KeysUnavailable)??)
    }

    /// Verifies a JWT with the present keys.
    pub(super) fn verify_again(&self, jwt: &str) -> Result<(), Problem> {
        let keys = self.keys.current().ok_or(Problem::KeysUnavailable)?;
        self.verify_with(&keys, jwt)?;
        Ok(())
    }

    fn verify_with(&self, keys: &KeySet, jwt: &str) -> Result<Arc<Principal>, BadCredential> {
        let cache = || keys.verified.lock().unwrap_or_else(PoisonError::into_inner);
        let hash = blake3::hash(jwt.as_bytes());
        let cached = cache().get(&hash).cloned();
        let (principal, end_s) = if let Some(cached) = cached {
            cached
        } else {
            let claims = self.claims(keys, jwt)?;
            let end = claims.get("exp").and_then(Value::as_f64).ok_or(MALFORMED)?;
            let end_s =
                core::time::Duration::try_from_secs_f64(end).map_err(|_| MALFORMED)?.as_secs();
            let verified = (Arc::new(principal(&self.settings, &claims)?), end_s);
            cache().put(hash, verified.clone());
            verified
        };
        if get_current_timestamp() < end_s { Ok(principal) } else { Err(EXPIRED) }
    }

    fn claims(&self, keys: &KeySet, jwt: &str) -> Result<Claims, BadCredential> {
        let header =
            decode_header(jwt).map_err(|_| BadCredential::Jwt("is malformed or unsigned"))?;
        if !self.validation.algorithms.contains(&header.alg) {
            return Err(BadCredential::Jwt("uses an algorithm that jwt.algorithms does not list"));
        }
        // RFC 7515, section 4.1.11: no extension is understood here.
        if header.crit.is_some() {
            return Err(BadCredential::Jwt("has critical extensions"));
        }
        let fitting = keys.keys.iter().filter(|(kid, key)| {
            key.family().algorithms().contains(&header.alg)
                && (header.kid.is_none() || *kid == header.kid)
        });
        // The library refuses a list of algorithms from more than one family.
        let mut validation = self.validation.clone();
        validation.algorithms = vec![header.alg];
        let mut refusal = UNKNOWN_KEY;
        for (_, key) in fitting.take(KEYS_TRIED_MAX) {
            match decode(jwt, key, &validation) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(error) if *error.kind() == ErrorKind::InvalidSignature => {
                    refusal = BadCredential::Jwt("has a wrong signature");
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
        ErrorKind::InvalidAudience => BadCredential::Jwt("is for another audience"),
        ErrorKind::InvalidIssuer => BadCredential::Jwt("is from another issuer"),
        ErrorKind::MissingRequiredClaim(_) => BadCredential::Jwt("lacks exp, iss, aud or sub"),
        _ => MALFORMED,
    }
}

/// Maps verified claims to a principal.
fn principal(settings: &Jwt, claims: &Claims) -> Result<Principal, BadCredential> {
    let subject = claims.get("sub").and_then(Value::as_str).filter(|it| !it.is_empty());
    let id = subject.map(|subject| format!("jwt:{subject}")).filter(|id| Principal::is_name(id));
    let id = id.ok_or(BadCredential::Jwt("has an empty, long or unprintable subject"))?;
    let named = words(claims, &settings.scopes_claim);
    let is_named = |name| named.as_ref().is_none_or(|named| named.contains(&name));
    let scopes = settings.scopes.iter().copied().filter(|scope| is_named(scope.name())).collect();
    let tables = match words(claims, &settings.tables_claim) {
        None => settings.tables.clone(),
        Some(named) => {
            let named: Vec<TablePattern> = named.iter().filter_map(|it| it.parse().ok()).collect();
            let both =
                named.iter().flat_map(|one| settings.tables.iter().filter_map(|it| it.meet(one)));
            both.cloned().collect()
        }
    };
    if tables.len() > Grant::TABLES_MAX {
        return Err(BadCredential::Jwt("names too many tables"));
    }
    let key_prefix = key_prefix(&settings.key_prefix, claims);
    let key_prefix =
        key_prefix.ok_or(BadCredential::Jwt("lacks a fitting claim for jwt.key_prefix"))?;
    let limits = RequestLimits {
        requests_per_s: NonZeroU32::new(settings.requests_per_s_max),
        connections: NonZeroU32::new(settings.connections_max),
    };
    Ok(Principal {
        name: id.clone(),
        id,
        grant: Grant { scopes, tables: Some(tables), key_prefix },
        limits,
    })
}

/// Returns the claim `name`. If no claim has that whole name, dots lead into objects.
fn claim<'a>(claims: &'a Claims, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| {
        let (outer, inner) = name.split_once('.')?;
        claim(claims.get(outer)?.as_object()?, inner)
    })
}

/// Returns the words of a string or an array. A missing claim has none; `None` means that no claim is asked for.
fn words<'a>(claims: &'a Claims, name: &str) -> Option<Vec<&'a str>> {
    (!name.is_empty()).then(|| match claim(claims, name) {
        Some(Value::String(text)) => text.split_whitespace().collect(),
        Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    })
}

fn key_prefix(
    PrefixTemplate { start, claim: named }: &PrefixTemplate,
    claims: &Claims,
) -> Option<String> {
    let prefix = match named {
        None => start.clone(),
        Some((name, end)) => {
            let value = claim(claims, name)?.as_str().filter(|value| !value.is_empty())?;
            // Otherwise the keys of `al/x` would lie among those of `al`.
            let is_closed =
                end.is_empty() || format!("{value}{end}").find(end) == Some(value.len());
            is_closed.then(|| format!("{start}{value}{end}"))?
        }
    };
    (prefix.len() <= Key::BYTES_MAX).then_some(prefix)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tombolo_replication::access::Scope;

    use super::*;

    fn grant(claims: &Value) -> Result<Grant, BadCredential> {
        let settings = Jwt {
            scopes_claim: "access.roles".to_owned(),
            tables_claim: "https://a.example/tables".to_owned(),
            tables: vec!["app_*".parse().unwrap()],
            key_prefix: "users/{sub}/".parse().unwrap(),
            ..Jwt::default()
        };
        principal(&settings, claims.as_object().unwrap()).map(|principal| principal.grant)
    }

    #[test]
    fn claims_only_narrow_what_the_settings_allow() {
        let claims = json!({"sub": "al", "access": {"roles": ["read", "administer", 7]},
            "https://a.example/tables": "* app_notes secrets"});
        let grant = grant(&claims).unwrap();
        assert_eq!(grant.scopes.iter().collect::<Vec<_>>(), [Scope::Read]);
        assert!(grant.may_read("app_carts", "users/al/1"));
        assert!(
            !grant.may_read("secrets", "users/al/1") && !grant.may_read("app_carts", "users/alf/1")
        );
    }

    #[test]
    fn a_missing_claim_grants_nothing() {
        let grant = grant(&json!({"sub": "al"})).unwrap();
        assert_eq!((grant.scopes.iter().count(), grant.tables), (0, Some(Vec::new())));
    }

    #[test]
    fn no_subject_reaches_into_the_keys_of_another() {
        for subject in
            [json!("al/x"), json!("al/"), json!(""), json!(7), json!("a\n"), json!("a".repeat(300))]
        {
            assert!(grant(&json!({"sub": subject})).is_err(), "{subject}");
        }
    }
}
