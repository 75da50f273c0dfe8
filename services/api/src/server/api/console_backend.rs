//! The backend makes the console's REST calls, in this region and in its peers.

use actix_web::http::header;
use futures_util::future::LocalBoxFuture;
use serde_json::Value;
use tokio::time::timeout;
use tombolo_actors::{ForwardError, ForwardReply, ForwardRequest, Region};
use tombolo_causality::RegionId;
use tombolo_console::{AdminCall, AdminReply, Backend};

use super::Api;
use crate::http::route::{ListenerKind, Route};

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

impl Backend for Api {
    fn call(&self, call: AdminCall) -> LocalBoxFuture<'static, Result<AdminReply, String>> {
        let api = self.clone();
        Box::pin(async move { perform(api, call).await.map_err(|error| error.to_string()) })
    }
}

async fn perform(api: Api, call: AdminCall) -> Result<AdminReply, CallError> {
    let AdminCall { peer, method, target, headers, body, timeout } = call;
    // Dropping an invalid `If-Match` would make a write unconditional.
    if headers.iter().any(|(_, value)| header::HeaderValue::from_str(value).is_err()) {
        return Err(CallError::BadHeader);
    }
    let headers = headers.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let request = ForwardRequest { method: method.to_owned(), target, headers, body, timeout };
    let peer = peer.filter(|peer| peer != api.cx().region.name().as_str());
    let ForwardReply { status, headers, body } = match peer {
        Some(peer) => call_peer(&api.cx().region, &peer, request).await?,
        None => call_local(api, request).await?,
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

/// Returns true if the request only previews a failover.
fn is_dry_run(request: &ForwardRequest) -> bool {
    matches!(Route::parse(&request.target, ListenerKind::Admin), Some(Route::Home { .. }))
        && serde_json::from_slice(&request.body).is_ok_and(|body: Value| body["dry_run"] == true)
}

async fn call_peer(
    region: &Region,
    peer: &str,
    request: ForwardRequest,
) -> Result<ForwardReply, CallError> {
    if request.method != "GET" {
        return Err(CallError::WriteToPeer);
    }
    let peer = RegionId::new(peer).map_err(|_| CallError::Unreachable)?;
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
