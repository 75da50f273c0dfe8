//! These handlers begin and end a login session. Both are recorded in the audit log.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderValue};
use tombolo_console::page_after_login;

use super::{read_form, text};
use crate::access::{Access, is_foreign_user};
use crate::http::connections::ClientConnection;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::audit::AuditTrail;
use crate::request::context::ApiContext;

/// The largest login form. It has room for a JWT.
const LOGIN_BYTES_MAX: usize = 32 << 10;

/// Answers `POST /console/login`.
pub(super) async fn log_in(
    cx: &ApiContext,
    access: &Access,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let from = request.connection().and_then(ClientConnection::from);
    let form = read_form(cx, request, LOGIN_BYTES_MAX).await?;
    let token = form_urlencoded::parse(&form).find(|(name, _)| name == "token");
    let token = token.as_ref().map_or("", |(_, token)| token.trim());
    let is_https = is_https(request);
    let audit = begin(cx, request, "login");
    access.logins.check(from)?;
    let principal = access.verify(&cx.region, token).await.inspect_err(|problem| {
        if problem.refusal().is_some() {
            access.logins.record_failure(from);
        }
    })?;
    // Any holder of a token can log in, so these entries must not push out the operators' actions.
    if !is_foreign_user(&principal, &cx.region) {
        audit.identify(&principal);
    }
    let next = page_after_login(request.uri.query().unwrap_or_default());
    let page = next.as_deref().unwrap_or("overview");
    Ok(redirect(cx, page, &access.logins.begin(&principal.id, token, is_https)?))
}

/// Answers `POST /console/logout`.
pub(super) async fn log_out(
    cx: &ApiContext,
    access: &Access,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    if let Ok(principal) = access.cluster_viewer(&cx.region, request.headers).await
        && !is_foreign_user(&principal, &cx.region)
    {
        begin(cx, request, "logout").identify(&principal);
    }
    Ok(redirect(cx, "login", &access.logins.end(request.headers, is_https(request))))
}

fn begin<'r>(cx: &ApiContext, request: &'r mut ApiRequest<'_>, action: &str) -> &'r mut AuditTrail {
    let mut audit = AuditTrail::begin(cx.region.access().audit(), action.to_owned(), "/console");
    if let Some(from) = request.connection().and_then(ClientConnection::from) {
        audit.note("from", &from.ip().to_string());
    }
    request.audit.insert(Box::new(audit))
}

/// Returns true if the browser uses HTTPS, to this listener or to a proxy before it.
fn is_https(request: &ApiRequest<'_>) -> bool {
    request.connection().is_some_and(|connection| connection.is_tls)
        || text(request.headers, &header::ORIGIN).is_some_and(|origin| origin.starts_with("https:"))
}

fn redirect(cx: &ApiContext, page: &str, cookie: &str) -> HttpResponse {
    let mut reply = cx.responses.without_body(StatusCode::SEE_OTHER);
    let headers = reply.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // A page is percent-encoded, and a cookie has only a region's name and hexadecimal digits.
    for (name, value) in [(header::LOCATION, page), (header::SET_COOKIE, cookie)] {
        if let Ok(value) = HeaderValue::try_from(value) {
            headers.insert(name, value);
        }
    }
    reply
}
