//! This handler says what a credential may do, and why a call would be refused.
//!
//! The command line cannot do that by itself, because only a region has the router, the rules and the checks.
//!
//! The handler explains the request's own credential, or for an administrator a token by its name. It takes no second
//! secret, so it gives no way to try secrets without the delay for guesses.

mod call;

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Deserialize;
use tombolo_bodies::tokens::{ExplanationBody, RuleResultBody};
use tombolo_replication::access::{Principal, Scope, Token};
use tombolo_replication::request::ErrorCode;

use self::call::CallBody;
use super::homes::object;
use super::tokens::grant_body;
use crate::access::credential::bearer;
use crate::access::{Access, RuleResult, unverified};
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// A question about a credential.
#[derive(Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = ExplainRequest))]
#[serde(deny_unknown_fields)]
pub(crate) struct ExplainRequestBody {
    /// A token's name or id, which needs the right to list tokens. The default is the request's own credential.
    name: Option<String>,
    call: Option<CallBody>,
}

/// Answers `POST /v1/access/explain`.
pub(crate) async fn post(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    access: &Access,
) -> Result<HttpResponse, Problem> {
    let question: ExplainRequestBody =
        object(request.json(cx).await?.as_str()).map_err(|error| bad(excerpt(&error)))?;
    let mut context = request.context.clone();
    let mut rules = Vec::new();
    match &question.name {
        _ if context.principal.is_none() => {}
        Some(name) => {
            context.grants().check_all_spaces(Scope::Administer)?;
            context.principal = Some(find_token(cx, name)?);
        }
        None => rules = access.rule_results(bearer(request.headers)?)?,
    }
    let body = ExplanationBody {
        principal: context.principal.as_ref().map(|principal| principal.name.clone()),
        grants: context.grants().as_slice().iter().map(grant_body).collect(),
        rules: rules.into_iter().map(rule_body).collect(),
        call: question.call.map(|call| call.judge(cx, context)).transpose()?,
    };
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}

fn rule_body(RuleResult { grants, reasons }: RuleResult) -> RuleResultBody {
    RuleResultBody { grants: grants.iter().map(grant_body).collect(), reasons }
}

/// Finds the one valid token with that name or id. No error repeats `name`, which may be a damaged secret.
fn find_token(cx: &ApiContext, name: &str) -> Result<Arc<Principal>, Problem> {
    let id = name.parse().ok();
    let is_named = |token: &&Token| {
        Some(token.id) == id
            || token.issued.as_ref().is_some_and(|issued| issued.principal.name == name)
    };
    let mut found = None;
    let mut absence = "No token has that name or id; it may be revoked";
    for token in cx.region.access().all_tokens().map_err(unverified)?.iter().filter(is_named) {
        match &token.issued {
            None => absence = "That token was revoked",
            Some(_) if token.has_expired(cx.region.data().now_ms()) => {
                absence = "That token has expired";
            }
            Some(_) if found.is_some() => {
                return Err(bad("several tokens have that name; give the id of one"));
            }
            Some(issued) => found = Some(Arc::clone(&issued.principal)),
        }
    }
    found.ok_or_else(|| Problem::coded(ErrorCode::NoSuchToken, absence.to_owned()))
}

fn bad(detail: impl Into<String>) -> Problem {
    Problem::BadTokenRequest { detail: detail.into() }
}
