//! The backend makes the console's REST calls, in this region and in its peers.
//!
//! Each call checks the viewer's credential again, so an open page shows nothing after a revocation.

use actix_web::http::header::{self, HeaderMap, HeaderName};
use futures_util::future::LocalBoxFuture;
use serde_json::Value;
use tokio::time::timeout;
use tombolo_actors::{ForwardError, ForwardReply, ForwardRequest};
use tombolo_causality::RegionId;
use tombolo_console::{AdminCall, AdminReply, Backend};

use super::Api;
use super::forwarded::header_map;
use crate::http::route::{ListenerKind, Route};
use crate::request::forwarding::to_forward_reply;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum CallError {
    #[error("the console is read-only (admin.console_read_only)")]
    ReadOnly,
    #[error("the console can only read from other regions")]
    WriteToPeer,
    #[error("a header has a character that HTTP does not allow")]
    BadHeader,
    #[error("the region cannot be reached")]
    Unreachable,
    #[error("the region did not answer in time")]
    Unanswered,
    #[error("the region did not answer in time; the change may still take effect")]
    OutcomeUnknown,
    #[error("the region is starting or busy, or its answer is too long")]
    Declined,
    #[error("the region runs an earlier release")]
    EarlierRelease,
}

/// The backend of one viewer. It has no `Debug`, because it holds a credential.
#[derive(Clone)]
pub(super) struct ConsoleBackend {
    api: Api,
    /// The viewer's `Authorization` and `Cookie` headers.
    credentials: Vec<(String, String)>,
}

impl ConsoleBackend {
    pub(super) fn new(api: Api, headers: &HeaderMap) -> Self {
        let joined = |name: HeaderName| {
            let lines: Vec<_> =
                headers.get_all(&name).map(|it| String::from_utf8_lossy(it.as_bytes())).collect();
            (!lines.is_empty()).then(|| (name.to_string(), lines.join("; ")))
        };
        Self {
            api,
            credentials: [header::AUTHORIZATION, header::COOKIE]
                .into_iter()
                .filter_map(joined)
                .collect(),
        }
    }
}

impl Backend for ConsoleBackend {
    fn call(&self, call: AdminCall) -> LocalBoxFuture<'static, Result<AdminReply, String>> {
        let backend = self.clone();
        Box::pin(async move { perform(backend, call).await.map_err(|error| error.to_string()) })
    }
}

async fn perform(
    ConsoleBackend { api, credentials }: ConsoleBackend,
    call: AdminCall,
) -> Result<AdminReply, CallError> {
    let AdminCall { peer, method, target, headers, body, timeout } = call;
    // Dropping an invalid `If-Match` would make a write unconditional.
    if headers.iter().any(|(_, value)| header::HeaderValue::from_str(value).is_err()) {
        return Err(CallError::BadHeader);
    }
    let headers = headers.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let mut request = ForwardRequest { method: method.to_owned(), target, headers, body, timeout };
    let peer = peer.filter(|peer| peer != api.cx().region.name().as_str());
    let ForwardReply { status, headers, body } = if let Some(peer) = peer {
        call_peer(&api, &peer, request, &header_map(credentials)).await?
    } else {
        request.headers.extend(credentials);
        call_local(api, request).await?
    };
    let etag = headers.into_iter().find(|(name, _)| name == header::ETAG.as_str());
    Ok(AdminReply { status, etag: etag.map(|(_, value)| value), body })
}

async fn call_local(api: Api, request: ForwardRequest) -> Result<ForwardReply, CallError> {
    let wait = request.timeout;
    if request.method == "GET" || is_dry_run(&request) {
        return timeout(wait, api.answer_console(request)).await.map_err(|_| CallError::Unanswered);
    }
    if api.cx().region.settings().admin.console_read_only {
        return Err(CallError::ReadOnly);
    }
    // A change runs to its end, even if the browser leaves.
    let change = actix_web::rt::spawn(async move { api.answer_console(request).await });
    timeout(wait, change).await.ok().and_then(Result::ok).ok_or(CallError::OutcomeUnknown)
}

/// Returns true if the request only previews a failover or a function.
fn is_dry_run(request: &ForwardRequest) -> bool {
    let path = request.target.split('?').next().unwrap_or_default();
    match Route::parse(path, ListenerKind::Admin) {
        Some(Route::Home { .. }) => {
            serde_json::from_slice(&request.body).is_ok_and(|body: Value| body["dry_run"] == true)
        }
        route => matches!(route, Some(Route::Rehearsal { .. })),
    }
}

async fn call_peer(
    api: &Api,
    peer: &str,
    request: ForwardRequest,
    credentials: &HeaderMap,
) -> Result<ForwardReply, CallError> {
    if request.method != "GET" {
        return Err(CallError::WriteToPeer);
    }
    let peer = RegionId::new(peer).map_err(|_| CallError::Unreachable)?;
    let (region, access) = (&api.cx().region, &api.0.access);
    let principal = if access.is_on {
        match access.viewer(region, credentials).await {
            Ok(principal) => Some(principal),
            Err(problem) => return Ok(to_forward_reply(problem.reply(&api.cx().responses)).await),
        }
    } else {
        None
    };
    let request = region.with_principal(peer, request, principal.as_deref());
    let request = request.map_err(|_| CallError::EarlierRelease)?.ok_or(CallError::Unreachable)?;
    match region.inspect(peer, request).await {
        Ok(reply) => interpret(reply),
        Err(ForwardError::NotSent) => Err(CallError::Unreachable),
        Err(ForwardError::Unanswered) => Err(CallError::Unanswered),
    }
}

/// Separates a peer's answers from replies that only say that it cannot answer.
fn interpret(reply: ForwardReply) -> Result<ForwardReply, CallError> {
    let lacks_route = |problem: Value| problem["code"] == "no_such_route";
    match reply.status {
        404 if serde_json::from_slice(&reply.body).is_ok_and(lacks_route) => {
            Err(CallError::EarlierRelease)
        }
        503 if reply.body.is_empty() => Err(CallError::Declined),
        _ => Ok(reply),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_route_means_an_earlier_release_and_a_missing_item_does_not() {
        for (status, body, expected) in [
            (404, r#"{"code":"no_such_route"}"#, Some(CallError::EarlierRelease)),
            (404, r#"{"code":"no_such_item","detail":"no_such_route"}"#, None),
            (503, "", Some(CallError::Declined)),
            (503, r#"{"code":"catching_up"}"#, None),
        ] {
            let reply = ForwardReply { status, headers: Vec::new(), body: body.into() };
            assert_eq!(interpret(reply).err(), expected, "{body}");
        }
    }
}
