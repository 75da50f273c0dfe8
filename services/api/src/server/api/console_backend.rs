//! The backend makes the console's REST calls, in this region and in its peers.
//!
//! Each call checks the viewer's credential again, so an open page shows nothing after a revocation.

use actix_web::dev::Payload;
use actix_web::http::header::{self, HeaderMap, HeaderName};
use actix_web::http::{Method, Uri};
use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};
use tokio::time::timeout;
use tombolo_causality::RegionId;
use tombolo_console::{AdminCall, AdminReply, Backend};
use tombolo_region::{ForwardReply, ForwardRequest, current_space, in_space};
use tombolo_settings::TlsMode;

use super::forwarded::header_map;
use super::peer_calls::{self, CONSOLE_HEADER, PeerError};
use super::{Api, RequestHead};
use crate::http::connections::{ClientConnection, Connections, Via};
use crate::http::reply::WARNING;
use crate::http::route::{ListenerKind, Route, SPACES};
use crate::request::forwarding::to_forward_reply;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum CallError {
    #[error("the console is read-only (admin.console_read_only)")]
    ReadOnly,
    #[error("a header has a character that HTTP does not allow")]
    BadHeader,
    #[error("the region did not answer in time")]
    Unanswered,
    #[error("the region did not answer in time; the change may still take effect")]
    OutcomeUnknown,
    #[error("only the console of the space default reads other spaces")]
    OtherSpace,
    #[error(transparent)]
    Peer(#[from] PeerError),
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
    } else if request.target.starts_with(SPACES) {
        Box::pin(read_space(&api, request, &header_map(credentials))).await?
    } else {
        request.headers.extend(credentials);
        call_local(api, request).await?
    };
    let warnings = headers.iter().filter(|(name, _)| name == WARNING.as_str());
    let warnings = warnings.map(|(_, text)| text.clone()).collect();
    let etag = headers.into_iter().find(|(name, _)| name == header::ETAG.as_str());
    Ok(AdminReply { status, etag: etag.map(|(_, value)| value), warnings, body })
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
    let answer = Box::pin(async move { api.answer_console(request).await });
    let change = actix_web::rt::spawn(in_space(current_space(), answer));
    timeout(wait, change).await.ok().and_then(Result::ok).ok_or(CallError::OutcomeUnknown)
}

/// Reads from another space as a client of the admin listener would, wherever that space is served.
async fn read_space(
    api: &Api,
    request: ForwardRequest,
    credentials: &HeaderMap,
) -> Result<ForwardReply, CallError> {
    let is_allowed = request.method == "GET" && api.cx().region.settings().space.is_none();
    let uri =
        request.target.parse::<Uri>().ok().filter(|_| is_allowed).ok_or(CallError::OtherSpace)?;
    let dispatchers = api.0.dispatchers.upgrade().ok_or(CallError::Unanswered)?;
    let mut headers = api.0.access.logins.with_token(credentials);
    headers.insert(header::HOST, header::HeaderValue::from_static("localhost"));
    let connection = ClientConnection::new(
        Via::Console,
        ListenerKind::Admin,
        api.0.admin_address.ip(),
        None,
        dispatchers.tls().mode(ListenerKind::Admin.into()) != TlsMode::Off,
        Connections::new(1).open(),
    );
    let head = RequestHead {
        connection: &connection,
        method: &Method::GET,
        uri: &uri,
        sent_uri: &uri,
        headers: &headers,
    };
    let answer = async { to_forward_reply(dispatchers.answer(head, Payload::None).await).await };
    timeout(request.timeout, answer).await.map_err(|_| CallError::Unanswered)
}

/// Returns true if the request only previews a failover or a function.
fn is_dry_run(request: &ForwardRequest) -> bool {
    let path = request.target.split('?').next().unwrap_or_default();
    match Route::parse(path, ListenerKind::Admin) {
        Some(Route::Home) => {
            serde_json::from_slice(&request.body).is_ok_and(|body: Value| body["dry_run"] == true)
        }
        route => route == Some(Route::Rehearsal),
    }
}

async fn call_peer(
    api: &Api,
    peer: &str,
    mut request: ForwardRequest,
    credentials: &HeaderMap,
) -> Result<ForwardReply, CallError> {
    let is_action = request.method != "GET";
    if is_action && api.cx().region.settings().admin.console_read_only {
        return Err(CallError::ReadOnly);
    }
    let peer = RegionId::new(peer).map_err(|_| PeerError::Unreachable)?;
    let region = &api.cx().region;
    let access = &api.0.access;
    let principal = if access.is_on {
        match access.viewer(region, credentials).await {
            Ok(principal) => Some(principal),
            Err(problem) => return Ok(to_forward_reply(problem.reply(&api.cx().responses)).await),
        }
    } else {
        None
    };
    request.headers.push((CONSOLE_HEADER.to_owned(), region.name().to_string()));
    let answer =
        timeout(request.timeout, peer_calls::call(region, peer, request, principal.as_deref()));
    match answer.await.unwrap_or(Err(PeerError::Unanswered)) {
        Err(PeerError::Unanswered) if is_action => Err(CallError::OutcomeUnknown),
        Err(error) if is_action => Ok(not_applied(peer, error)),
        result => Ok(result?),
    }
}

/// Words an action that `peer` has certainly not taken as a refusal.
fn not_applied(peer: RegionId, error: PeerError) -> ForwardReply {
    let detail =
        format!("Nothing was changed in {peer}: {error}. Use its own console, or the command.");
    let problem = json!({"status": 503, "code": "", "title": "Not applied", "detail": detail});
    ForwardReply { status: 503, headers: Vec::new(), body: problem.to_string().into() }
}
