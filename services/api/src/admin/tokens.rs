//! These handlers issue, list and revoke tokens. Only the response that issues a token holds its secret.

use core::num::{NonZeroU32, NonZeroU64};
use core::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{CACHE_CONTROL, HeaderValue};
use serde::Deserialize;
use tombolo_bodies::tokens::{ConditionsBody, GrantBody, NewTokenBody, TokenBody, TokensBody};
use tombolo_datatypes::SelectorTemplate;
use tombolo_region::NewToken;
use tombolo_replication::Key;
use tombolo_replication::access::{
    Grant, Grants, Principal, RequestLimits, Scope, Scopes, SpacePattern, TablePattern, Token,
    TokenId, WriteConditions,
};
use tombolo_replication::space::SpaceName;

use super::homes::object;
use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// The longest time until a token expires: a hundred years.
const LIFETIME_S_MAX: u64 = 100 * 365 * 86_400;

/// A request for a token.
#[derive(Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = TokenRequest))]
#[serde(deny_unknown_fields)]
pub(crate) struct TokenRequestBody {
    /// The holder's name in the audit log.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_length = 1, max_length = 256))]
    name: String,
    /// Several grants, which add up. They replace `scopes`, `spaces`, `tables` and `key_prefix`.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1))]
    grants: Option<Vec<GrantRequestBody>>,
    /// Any of `read`, `write`, `monitor`, `operate` and `administer`. It is required without `grants`.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1))]
    scopes: Option<Vec<String>>,
    /// Names of spaces, or `*`. The default is `default`, or all spaces with `administer` for all tables and keys.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1, max_items = 64))]
    spaces: Option<Vec<String>>,
    /// Names of tables, and starts of names followed by `*`. The default is all tables.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1, max_items = 64))]
    tables: Option<Vec<String>>,
    /// The start of every key that the token may use.
    key_prefix: Option<String>,
    /// The time until the token expires. By default it never does.
    #[cfg_attr(all(test, feature = "openapi"), schema(value_type = Option<u64>, minimum = 1))]
    expires_in_s: Option<NonZeroU64>,
    /// The most requests a second in each region. The default is the region's setting.
    #[cfg_attr(all(test, feature = "openapi"), schema(value_type = Option<u32>, minimum = 1))]
    requests_per_s_max: Option<NonZeroU32>,
    /// The most connections to each region. The default is the region's setting.
    #[cfg_attr(all(test, feature = "openapi"), schema(value_type = Option<u32>, minimum = 1))]
    connections_max: Option<NonZeroU32>,
}

/// One grant of a new token.
#[derive(Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = GrantRequest))]
#[serde(deny_unknown_fields, expecting = "a grant")]
struct GrantRequestBody {
    /// Any of `read`, `write`, `monitor`, `operate` and `administer`.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1))]
    scopes: Vec<String>,
    /// Names of spaces, or `*`. The default is `default`, or all spaces with `administer` for all tables and keys.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1, max_items = 64))]
    spaces: Option<Vec<String>>,
    /// Names of tables, and starts of names followed by `*`. The default is all tables.
    #[cfg_attr(all(test, feature = "openapi"), schema(min_items = 1, max_items = 64))]
    tables: Option<Vec<String>>,
    /// The start of every key. The default is all keys.
    key_prefix: Option<String>,
}

/// Answers `GET /v1/tokens`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let all = cx.region.access().tokens().all();
    let now_ms = cx.region.data().now_ms();
    let mut tokens: Vec<_> = all.iter().filter_map(|token| token_body(token, now_ms)).collect();
    tokens.sort_by(|one, other| one.created_at.cmp(&other.created_at));
    cx.responses.serialize(StatusCode::OK, &TokensBody { tokens })
}

/// Answers `POST /v1/tokens`.
pub(crate) async fn create(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let new = parse(request.json(cx).await?.as_str())
        .map_err(|detail| Problem::BadTokenRequest { detail })?;
    request.note("name", &new.name);
    note_grants(request, new.grants.as_slice());
    let secret = cx.region.access().create_token(new).await?;
    let body = NewTokenBody { id: secret.id().to_string(), token: secret.reveal() };
    request.note("id", &body.id);
    let mut reply = cx.responses.serialize(StatusCode::CREATED, &body);
    reply.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(reply)
}

/// Answers `DELETE /v1/tokens/{id}`. Repeating it is safe.
pub(crate) async fn revoke(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    id: &str,
) -> Result<HttpResponse, Problem> {
    let id: TokenId = id.parse().map_err(|_| Problem::NoSuchToken)?;
    if let Some(issued) = cx.region.access().tokens().get(id).and_then(|token| token.issued) {
        request.note("name", &issued.principal.name);
    }
    cx.region.access().revoke_token(id).await?;
    Ok(cx.responses.no_content())
}

fn note_grants(request: &mut ApiRequest<'_>, grants: &[Grant]) {
    let scopes: Scopes = grants.iter().flat_map(|grant| grant.scopes.iter()).collect();
    request.note("scopes", &scopes.iter().map(Scope::name).collect::<Vec<_>>().join(","));
    if grants.len() > 1 || grants.iter().any(|grant| grant.spaces.is_some()) {
        let texts: Vec<_> = grants.iter().map(audited_grant).collect();
        request.note("grants", &format!("{texts:?}"));
    }
}

/// Every region reads this audit log, so it gets no table or prefix of another space.
fn audited_grant(grant: &Grant) -> String {
    let body = grant_body(grant);
    let is_for_default = body.spaces.iter().flatten().all(|name| name == SpaceName::DEFAULT);
    if is_for_default { body.to_string() } else { body.scopes_and_spaces() }
}

fn parse(text: &str) -> Result<NewToken, String> {
    let body: TokenRequestBody = object(text).map_err(|error| excerpt(&error))?;
    let name_rule =
        format!("`name` needs 1 to {} bytes without control characters", Principal::NAME_BYTES_MAX);
    require(Principal::is_name(&body.name), &name_rule)?;
    let grants = match (body.grants, body.scopes, body.spaces, body.tables, body.key_prefix) {
        (Some(grants), None, None, None, None) => parse_grants(grants)?,
        (None, Some(scopes), spaces, tables, key_prefix) => {
            parse_grant(GrantRequestBody { scopes, spaces, tables, key_prefix })?.into()
        }
        (None, None, ..) => return Err("a token needs `scopes` or `grants`".to_owned()),
        (Some(_), ..) => {
            return Err(
                "`grants` cannot be combined with `scopes`, `spaces`, `tables` or `key_prefix`"
                    .to_owned(),
            );
        }
    };
    let lifetime_s = body.expires_in_s.map(NonZeroU64::get);
    require(lifetime_s <= Some(LIFETIME_S_MAX), "`expires_in_s` exceeds 100 years; leave it out")?;
    Ok(NewToken {
        name: body.name,
        grants,
        limits: RequestLimits {
            requests_per_s: body.requests_per_s_max,
            connections: body.connections_max,
        },
        lifetime: lifetime_s.map(Duration::from_secs),
    })
}

fn parse_grants(bodies: Vec<GrantRequestBody>) -> Result<Grants, String> {
    require(!bodies.is_empty(), "`grants` is empty")?;
    let mut grants = Vec::new();
    for (index, body) in bodies.into_iter().enumerate() {
        grants.push(parse_grant(body).map_err(|fault| format!("`grants[{index}]`: {fault}"))?);
    }
    Grants::new(grants).map_err(|error| format!("`grants`: {error}"))
}

fn parse_grant(body: GrantRequestBody) -> Result<Grant, String> {
    require(!body.scopes.is_empty(), "`scopes` is empty")?;
    let scopes: Vec<Scope> = parse_all(&body.scopes)?;
    let spaces: Option<Vec<SpacePattern>> = body.spaces.as_deref().map(parse_all).transpose()?;
    require(
        spaces.as_ref().is_none_or(|all| (1..=Grant::SPACES_MAX).contains(&all.len())),
        &format!("`spaces` needs 1 to {} entries; * stands for all spaces", Grant::SPACES_MAX),
    )?;
    let tables: Option<Vec<TablePattern>> = body.tables.as_deref().map(parse_all).transpose()?;
    let tables_rule =
        format!("`tables` needs 1 to {} entries; leave it out for all tables", Grant::TABLES_MAX);
    require(
        tables.as_ref().is_none_or(|all| (1..=Grant::TABLES_MAX).contains(&all.len())),
        &tables_rule,
    )?;
    let key_prefix = body.key_prefix.unwrap_or_default();
    require(key_prefix.len() <= Key::BYTES_MAX, "`key_prefix` is longer than any key")?;
    Ok(Grant { scopes: scopes.into_iter().collect(), spaces, tables, key_prefix, conditions: None })
}

fn require(holds: bool, rule: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(rule.to_owned()) }
}

fn parse_all<T: core::str::FromStr<Err: core::fmt::Display>>(
    texts: &[String],
) -> Result<Vec<T>, String> {
    texts
        .iter()
        .map(|text| text.parse().map_err(|error| format!("{:?}: {error}", excerpt(text))))
        .collect()
}

pub(crate) fn grant_body(grant: &Grant) -> GrantBody {
    GrantBody {
        scopes: grant.scopes.iter().map(|scope| scope.name().to_owned()).collect(),
        spaces: grant.spaces.as_ref().map(|all| all.iter().map(ToString::to_string).collect()),
        tables: grant
            .tables
            .as_ref()
            .map(|all| all.iter().map(|pattern| pattern.as_str().to_owned()).collect()),
        key_prefix: Some(grant.key_prefix.clone()).filter(|prefix| !prefix.is_empty()),
        conditions: grant.conditions.as_ref().map(conditions_body),
    }
}

fn conditions_body(conditions: &WriteConditions) -> ConditionsBody {
    let WriteConditions { kinds, value_bytes_max, value, claims } = conditions;
    let names = value.iter().flat_map(SelectorTemplate::variables).cloned();
    ConditionsBody {
        writes: kinds.iter().map(|kind| kind.name().to_owned()).collect(),
        value: value.as_ref().map(|selector| selector.as_str().to_owned()),
        claims: names.zip(claims.iter().map(|claim| claim.as_str().to_owned())).collect(),
        value_bytes_max: *value_bytes_max,
    }
}

fn token_body(token: &Token, now_ms: u64) -> Option<TokenBody> {
    let issued = token.issued.as_ref()?;
    let Principal { name, grants, limits, .. } = &*issued.principal;
    // A union of the grants would claim more than the token may do.
    let GrantBody { scopes, spaces, tables, key_prefix, .. } =
        grants.as_slice().first().map(grant_body).unwrap_or_default();
    Some(TokenBody {
        id: token.id.to_string(),
        name: name.clone(),
        grants: grants.as_slice().iter().map(grant_body).collect(),
        scopes,
        spaces,
        tables,
        key_prefix,
        created_at: rfc3339::text(issued.at_ms),
        created_in: issued.region.as_str().to_owned(),
        expires_at: token.expires_at_ms.map(rfc3339::text),
        expired: token.has_expired(now_ms),
        requests_per_s_max: limits.requests_per_s.map(NonZeroU32::get),
        connections_max: limits.connections.map(NonZeroU32::get),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_faulty_grant_is_refused_by_its_place() {
        let read = json!({"scopes": ["read"]});
        for (mut body, cause) in [
            (json!({}), "`scopes` or `grants`"),
            (json!({"grants": []}), "`grants` is empty"),
            (json!({"grants": [read], "key_prefix": "a/"}), "cannot be combined"),
            (json!({"grants": [read, {"scopes": []}]}), "`grants[1]`: `scopes` is empty"),
            (json!({"grants": [{"scopes": ["read"], "prefix": "a/"}]}), "unknown field `prefix`"),
            (json!({"grants": vec![&read; Grants::MAX + 1]}), "`grants`: "),
        ] {
            body["name"] = json!("a");
            assert!(
                parse(&body.to_string()).is_err_and(|detail| detail.contains(cause)),
                "{cause}"
            );
        }
    }

    #[test]
    fn a_request_is_refused_with_the_field_at_fault() {
        let with = |field: &str, value: Value| {
            let mut body =
                json!({"name": "a", "scopes": ["read"], "tables": null, "expires_in_s": null});
            body[field] = value;
            parse(&body.to_string()).err()
        };
        for (field, good, bad, cause) in [
            (
                "name",
                json!("n".repeat(Principal::NAME_BYTES_MAX)),
                json!("n".repeat(257)),
                "`name`",
            ),
            ("name", json!("é <b>"), json!("a\nb"), "`name`"),
            ("scopes", json!(["read", "read"]), json!([]), "`scopes`"),
            ("scopes", json!(["administer"]), json!(["admin"]), "unknown scope"),
            ("tables", json!(vec!["a*"; Grant::TABLES_MAX]), json!(vec!["a"; 65]), "`tables`"),
            ("spaces", json!(vec!["a"; Grant::SPACES_MAX]), json!(vec!["a"; 65]), "`spaces`"),
            ("spaces", json!(["*"]), json!([]), "`spaces`"),
            ("spaces", json!(["default"]), json!(["eu*"]), "a space name"),
            ("tables", json!(["*"]), json!([]), "`tables`"),
            ("tables", json!(["a"]), json!(["*a"]), "followed by *"),
            ("key_prefix", json!("k".repeat(512)), json!("k".repeat(513)), "`key_prefix`"),
            ("expires_in_s", json!(LIFETIME_S_MAX), json!(LIFETIME_S_MAX + 1), "`expires_in_s`"),
            ("expires_in_s", json!(1), json!(0), "nonzero"),
        ] {
            assert_eq!(with(field, good), None, "{field}");
            assert!(with(field, bad).is_some_and(|detail| detail.contains(cause)), "{field}");
        }
        assert!(with("table", json!("a")).is_some_and(|detail| detail.contains("unknown field")));
    }
}
