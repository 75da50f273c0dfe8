//! This module mounts the console on the admin listener, guards it with a login, and bounds its forms and streams.
//!
//! Dispatch has checked `Host` and `Origin`: of every form, and with `security.tokens` of every request.

mod login;

use core::convert::Infallible;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::body::{BodyStream, BoxBody};
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Bytes;
use futures_util::stream::{LocalBoxStream, StreamExt as _};
use tokio::sync::{Semaphore, watch};
use tombolo_console::{
    Backend, Console, ConsoleAccess, ConsoleRequest, ConsoleResponse, ENDED_EVENT, ResponseContent,
};
use tombolo_region::SubmitError;
use tombolo_region::memory::Purpose;
use tombolo_settings::Settings;

use crate::access::Access;
use crate::http::route::Rule;
use crate::problem::{AccessRefusal, BadCredential, Problem, ReachedLimit, Subject};
use crate::request::ApiRequest;
use crate::request::body::BodyLimits;
use crate::request::context::ApiContext;
use crate::request::guard::set_farewell;

pub(crate) const FORM: &str = "application/x-www-form-urlencoded";
/// Only a form with a long value exceeds this size, and waits for memory.
const SHORT_FORM_BYTES: usize = 128 << 10;

/// The space in a form beside one percent-encoded value.
const FIELDS_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct ConsoleMount {
    pub(crate) console: Console,
    streams: Arc<Semaphore>,
    is_stopping: watch::Sender<bool>,
}

impl ConsoleMount {
    /// Streams get at most half of `connections_max`, so that open tabs cannot block health checks.
    pub(crate) fn new(settings: &Settings, connections_max: usize) -> Self {
        let access = if settings.admin.console_read_only {
            ConsoleAccess::ReadOnly
        } else {
            ConsoleAccess::ReadWrite
        };
        Self {
            console: Console::new(settings.region.name.to_string(), access)
                .in_space(settings.space_name()),
            streams: Arc::new(Semaphore::new(connections_max / 2)),
            is_stopping: watch::Sender::new(false),
        }
    }

    /// Ends all event streams, so that shutdown does not wait for them.
    pub(crate) fn stop(&self) {
        self.is_stopping.send_replace(true);
    }

    /// Answers `/console`, `/console.js` and every path below `/console/`.
    pub(crate) async fn answer(
        &self,
        (cx, access): (&ApiContext, &Arc<Access>),
        request: &mut ApiRequest<'_>,
        backend: Arc<dyn Backend>,
    ) -> Result<HttpResponse, Problem> {
        let method = request.method;
        let mut page = describe(request);
        match (method, request.uri.path()) {
            (&Method::POST, "/console/login") if access.is_on => {
                return login::log_in(cx, access, request).await;
            }
            (&Method::POST, "/console/logout") if access.is_on => {
                return login::log_out(cx, access, request).await;
            }
            (&Method::POST, _) | (_, "/console.js") => {}
            // The login needs the style sheet.
            _ => {
                if let Some(asset) = self.console.asset(&page) {
                    return self.convert(cx, method, asset);
                }
            }
        }
        access.admit(&cx.region, request, Rule::Page).await?;
        page.principal.clone_from(&request.context.principal);
        if access.is_on {
            page.cluster_principal =
                Some(access.cluster_viewer(&cx.region, request.headers).await?);
        }
        if method == Method::POST {
            // Percent-encoding turns one byte into three at most.
            page.form = Some(
                read_form(cx, request, 3 * cx.body_limits.bytes_max + FIELDS_BYTES_MAX).await?,
            );
        }
        self.convert(cx, method, self.console.respond(backend, page).await)
    }

    /// Turns the `refusal` of a browser into the login page, if a login can help.
    pub(crate) fn login_page(
        &self,
        cx: &ApiContext,
        request: &ApiRequest<'_>,
        problem: &Problem,
        refusal: HttpResponse,
    ) -> HttpResponse {
        let message = match problem {
            Problem::Unauthenticated(BadCredential::Missing) => None,
            Problem::Unauthenticated(_)
            | Problem::Limited { limit: ReachedLimit::Logins, .. }
            | Problem::TokensOutdated
            | Problem::TokensStale
            | Problem::KeysUnavailable => Some(problem.detail(Subject::Other)),
            _ if problem.refusal() == Some(AccessRefusal::Forbidden) => Some(format!(
                "{}. Use another token, or open /spaces/NAME/console for a space that it covers.",
                problem.detail(Subject::Other)
            )),
            _ => return refusal,
        };
        // The form of a refused request is not read, but its path must not be taken for a page.
        let form = (request.method == Method::POST).then(Vec::new);
        let asked = ConsoleRequest { form, ..describe(request) };
        let page = self.console.login(&asked, refusal.status().as_u16(), message.as_deref());
        let Ok(mut page) = self.convert(cx, request.method, page) else { return refusal };
        for name in [header::WWW_AUTHENTICATE, header::RETRY_AFTER] {
            if let Some(value) = refusal.headers().get(&name) {
                page.headers_mut().insert(name, value.clone());
            }
        }
        page
    }

    fn convert(
        &self,
        cx: &ApiContext,
        method: &Method,
        response: ConsoleResponse,
    ) -> Result<HttpResponse, Problem> {
        let is_stream = matches!(response.body, ResponseContent::Events(_));
        let body = match response.body {
            ResponseContent::Full(bytes) => BoxBody::new(bytes),
            ResponseContent::Events(_) if method == Method::HEAD => BoxBody::new(()),
            ResponseContent::Events(events) => self.stream(events)?,
        };
        let status =
            StatusCode::from_u16(response.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut reply = cx.responses.without_body(status).set_body(body);
        if is_stream {
            set_farewell(&mut reply, |_| Some(Bytes::from_static(ENDED_EVENT.as_bytes())));
        }
        set_headers(&mut reply, response.headers);
        Ok(reply)
    }

    fn stream(&self, events: LocalBoxStream<'static, String>) -> Result<BoxBody, Problem> {
        let permit = Arc::clone(&self.streams).try_acquire_owned();
        let permit = permit.map_err(|_| SubmitError::Overloaded)?;
        let mut is_stopping = self.is_stopping.subscribe();
        let events = events.take_until(async move {
            let _permit = permit;
            // A dropped sender means that the server has stopped.
            is_stopping.wait_for(|is_stopping| *is_stopping).await.ok();
        });
        let chunks = events.map(|event| Ok::<_, Infallible>(Bytes::from(event)));
        Ok(BoxBody::new(BodyStream::new(chunks)))
    }
}

pub(crate) fn set_headers(reply: &mut HttpResponse, headers: Vec<(&'static str, String)>) {
    for (name, value) in headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            reply.headers_mut().insert(name, value);
        } else {
            tracing::error!(name, "dropped an invalid header from a console response");
        }
    }
}

/// Describes a request to the console, without its form and its principal.
fn describe(request: &ApiRequest<'_>) -> ConsoleRequest {
    ConsoleRequest {
        path: request.uri.path().to_owned(),
        query: request.uri.query().unwrap_or_default().to_owned(),
        host: text(request.headers, &header::HOST).unwrap_or_default().to_owned(),
        is_tls: request.connection().is_some_and(|connection| connection.is_tls),
        principal: None,
        cluster_principal: None,
        form: None,
    }
}

async fn read_form(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    bytes_max: usize,
) -> Result<Vec<u8>, Problem> {
    let headers = request.headers;
    let limits = cx.body_limits;
    let media = text(headers, &header::CONTENT_TYPE).and_then(|media| media.split(';').next());
    if media.is_some_and(|media| !media.trim().eq_ignore_ascii_case(FORM)) {
        return Err(Problem::MediaType { expected: FORM });
    }
    let length = text(headers, &header::CONTENT_LENGTH).and_then(|length| length.parse().ok());
    if length.unwrap_or(bytes_max) <= SHORT_FORM_BYTES {
        return Ok(request.unreserved_body(BodyLimits { bytes_max, ..limits }).await?.into());
    }
    let form = request.body(cx, BodyLimits { bytes_max, is_upload: true, ..limits }).await?;
    if let Some(memory) = request.context.request_memory() {
        // The console's calls reserve their own work, and must not wait for this.
        memory.reduce(Purpose::Uploading, 2 * form.len());
    }
    Ok(form.into())
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}
