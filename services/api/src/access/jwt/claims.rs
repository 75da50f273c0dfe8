//! The claims of a verified JWT give its principal.
//!
//! They can only narrow what the settings allow, so a mistake at the provider grants no more than `[jwt]` names. With
//! `jwt.scope_names`, the scopes' own names no longer count, or a group that somebody calls `write` would grant that
//! scope.

use core::num::NonZeroU32;

use serde_json::{Map, Value};
use tombolo_replication::Key;
use tombolo_replication::access::{
    Grant, Grants, Principal, RequestLimits, Scope, SpacePattern, TablePattern,
};
use tombolo_replication::space::SpaceName;
use tombolo_settings::{Jwt, PrefixTemplate};

use super::rules::{self, TOO_MANY_GRANTS};
use crate::problem::BadCredential;

pub(super) const OTHER_AUDIENCE: BadCredential =
    BadCredential::Jwt("is for another audience than jwt.audience");

pub(super) type Claims = Map<String, Value>;

/// Checks the claims that the library does not know.
pub(super) fn check(settings: &Jwt, claims: &Claims) -> Result<(), BadCredential> {
    // With `aud`, the client has asked for the JWT on behalf of that audience alone.
    if claims.get("aud").is_none_or(Value::is_null) {
        let client = claims.get("client_id").and_then(Value::as_str);
        let client = client.ok_or(BadCredential::Jwt("lacks both aud and client_id"))?;
        if !settings.audience.0.iter().any(|audience| audience == client) {
            return Err(OTHER_AUDIENCE);
        }
    }
    for (name, accepted) in &settings.required_claims.0 {
        if !claim(claims, name).is_some_and(|value| is_among(value, accepted)) {
            return Err(BadCredential::Jwt("does not meet jwt.required_claims"));
        }
    }
    Ok(())
}

pub(super) fn is_among(value: &Value, accepted: &[String]) -> bool {
    match value {
        Value::String(text) => accepted.contains(text),
        Value::Bool(_) | Value::Number(_) => accepted.contains(&value.to_string()),
        Value::Array(values) => values.iter().any(|value| is_among(value, accepted)),
        Value::Null | Value::Object(_) => false,
    }
}

/// Maps verified claims to a principal.
pub(super) fn principal(settings: &Jwt, claims: &Claims) -> Result<Principal, BadCredential> {
    let subject = claims.get("sub").and_then(Value::as_str).filter(|it| !it.is_empty());
    let id = subject.map(|subject| format!("{}{subject}", Principal::JWT_ID_PREFIX));
    let id = id.filter(|id| Principal::is_name(id));
    let id = id.ok_or(BadCredential::Jwt("has an empty, long or unprintable subject"))?;
    let grants = if settings.rules.0.is_empty() {
        single_grant(settings, claims)?.into()
    } else {
        let results = rules::apply(settings, claims)?;
        let grants = results.into_iter().flat_map(|result| result.grants);
        Grants::new(grants.collect()).map_err(|_| TOO_MANY_GRANTS)?
    };
    let limits = RequestLimits {
        requests_per_s: NonZeroU32::new(settings.requests_per_s_max),
        connections: NonZeroU32::new(settings.connections_max),
    };
    Ok(Principal { name: id.clone(), id, grants, limits })
}

/// Returns the grant of settings without rules.
fn single_grant(settings: &Jwt, claims: &Claims) -> Result<Grant, BadCredential> {
    let scopes =
        settings.scopes.iter().copied().filter(|scope| has_scope(settings, claims, *scope));
    Ok(Grant {
        scopes: scopes.collect(),
        spaces: picked_spaces(settings, claims, &settings.spaces)?,
        tables: Some(picked_tables(settings, claims, &settings.tables)?),
        key_prefix: key_prefix(&settings.key_prefix, claims)?,
        conditions: None,
    })
}

/// Returns those of `allowed` that `jwt.spaces_claim` picks. If `allowed` is empty, the claim picks among all.
pub(super) fn picked_spaces(
    settings: &Jwt,
    claims: &Claims,
    allowed: &[SpacePattern],
) -> Result<Option<Vec<SpacePattern>>, BadCredential> {
    let Some(mut named) = words(claims, &settings.spaces_claim) else {
        return Ok((!allowed.is_empty()).then(|| allowed.to_vec()));
    };
    if claim(claims, &settings.spaces_claim).is_none_or(Value::is_null) {
        named.push(SpaceName::DEFAULT);
    }
    let allowed = if allowed.is_empty() { &[SpacePattern::All] } else { allowed };
    let named = named.iter().filter_map(|word| word.parse().ok());
    let both = named.flat_map(|one| allowed.iter().filter_map(move |other| other.meet(one)));
    let spaces: Vec<_> = both.collect();
    if spaces.len() > Grant::SPACES_MAX {
        return Err(BadCredential::Jwt("names too many spaces"));
    }
    Ok(Some(spaces))
}

/// Returns those of `allowed` that `jwt.tables_claim` picks.
pub(super) fn picked_tables(
    settings: &Jwt,
    claims: &Claims,
    allowed: &[TablePattern],
) -> Result<Vec<TablePattern>, BadCredential> {
    let Some(named) = words(claims, &settings.tables_claim) else { return Ok(allowed.to_vec()) };
    let named: Vec<TablePattern> = named.iter().filter_map(|word| word.parse().ok()).collect();
    let both = named.iter().flat_map(|one| allowed.iter().filter_map(|other| other.meet(one)));
    let tables: Vec<_> = both.cloned().collect();
    if tables.len() > Grant::TABLES_MAX {
        return Err(BadCredential::Jwt("names too many tables"));
    }
    Ok(tables)
}

pub(super) fn has_scope(settings: &Jwt, claims: &Claims, scope: Scope) -> bool {
    let sources = &settings.scopes_claim.0;
    let names = &settings.scope_names.0;
    let means_scope = |word: &str| match names.get(word) {
        Some(scopes) => scopes.contains(&scope),
        None => names.is_empty() && word == scope.name(),
    };
    sources.is_empty()
        || sources.iter().filter_map(|source| words(claims, source)).flatten().any(means_scope)
}

/// Returns the claim `name`. If no claim has that whole name, any of its dots may lead into an object.
pub(super) fn claim<'a>(claims: &'a Claims, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| {
        let mut dots = name.match_indices('.');
        dots.find_map(|(dot, _)| claim(claims.get(&name[..dot])?.as_object()?, &name[dot + 1..]))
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

fn key_prefix(template: &PrefixTemplate, claims: &Claims) -> Result<String, BadCredential> {
    let mut prefix = template.start.clone();
    for (name, end) in &template.claims {
        let value = claim(claims, name).and_then(Value::as_str).filter(|value| !value.is_empty());
        let value = value.ok_or(BadCredential::Jwt(
            "needs a string for each claim in jwt.key_prefix; only jwt.rules take arrays and numbers",
        ))?;
        let part = format!("{value}{end}");
        // Otherwise the keys of `al/x` would lie among those of `al`.
        if !end.is_empty() && part.find(end) != Some(value.len()) {
            return Err(BadCredential::Jwt(
                "has a claim that holds its separator in jwt.key_prefix",
            ));
        }
        prefix.push_str(&part);
    }
    if prefix.len() > Key::BYTES_MAX {
        return Err(BadCredential::Jwt("makes jwt.key_prefix longer than any key"));
    }
    Ok(prefix)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn grant(claims: &Value) -> Result<Grant, BadCredential> {
        let settings = Jwt {
            scopes_claim: "access.roles".into(),
            tables_claim: "https://a.example/tables".to_owned(),
            tables: vec!["app_*".parse().unwrap()],
            key_prefix: "users/{sub}/".parse().unwrap(),
            ..Jwt::default()
        };
        principal(&settings, claims.as_object().unwrap())
            .map(|principal| principal.grants.as_slice()[0].clone())
    }

    #[test]
    fn claims_only_narrow_what_the_settings_allow() {
        let claims = json!({"sub": "al", "access": {"roles": ["read", "administer", 7]},
            "https://a.example/tables": "* app_notes secrets"});
        let grant = grant(&claims).unwrap();
        assert_eq!(grant.scopes.iter().collect::<Vec<_>>(), [Scope::Read]);
        assert!(grant.allows(Scope::Read, "app_carts", "users/al/1"));
        assert!(
            !grant.allows(Scope::Read, "secrets", "users/al/1")
                && !grant.allows(Scope::Read, "app_carts", "users/alf/1")
        );
    }

    #[test]
    fn only_listed_names_give_scopes_and_never_more_than_the_settings_allow() {
        let mut settings =
            Jwt { scopes_claim: "access.shop.example.roles".into(), ..Jwt::default() };
        settings
            .scope_names
            .0
            .insert("Shop Admin".to_owned(), vec![Scope::Read, Scope::Administer]);
        for (role, scopes) in
            [("Shop Admin", &[Scope::Read][..]), ("shop admin", &[]), ("write", &[])]
        {
            let claims = json!({"sub": "al", "access": {"shop.example": {"roles": [role]}}});
            let grant = single_grant(&settings, claims.as_object().unwrap()).unwrap();
            assert_eq!(grant.scopes.iter().collect::<Vec<_>>(), scopes, "{role}");
        }
    }

    #[test]
    fn a_claim_picks_among_the_allowed_spaces_and_its_absence_picks_default() {
        let parse =
            |names: &str| names.split_whitespace().map(|name| name.parse().unwrap()).collect();
        for (allowed, claimed, picked) in [
            ("", json!("eu us"), Some("eu us")),
            ("", Value::Null, Some("default")),
            ("", json!(["EU", 7]), Some("")),
            ("eu", Value::Null, Some("")),
            ("eu default", json!(["eu", "us"]), Some("eu")),
            ("eu default", json!("*"), Some("eu default")),
            ("*", json!(vec!["eu"; Grant::SPACES_MAX + 1]), None),
        ] {
            let settings =
                Jwt { spaces: parse(allowed), spaces_claim: "home".to_owned(), ..Jwt::default() };
            let grant = single_grant(&settings, json!({"home": claimed}).as_object().unwrap());
            assert_eq!(
                grant.ok().map(|grant| grant.spaces.unwrap()),
                picked.map(parse),
                "{claimed}"
            );
        }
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
