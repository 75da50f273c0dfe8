//! This module mounts the console on the admin listener, and bounds its forms and event streams.
//!
//! Dispatch has checked a form's `Host` and `Origin`, as for every admin write.

use core::convert::Infallible;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::body::{BodyStream, BoxBody};
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Bytes;
use futures_util::stream::{LocalBoxStream, StreamExt as _};
use tokio::sync::{Semaphore, watch};
use tombolo_actors::SubmitError;
use tombolo_console::{Access, Backend, Console, Request, ResponseBody};
use tombolo_topology::Settings;

use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::body::{self, BodyLimits};
use crate::request::context::ApiContext;

pub(crate) const FORM: &str = "application/x-www-form-urlencoded";

/// The space in a form beside one percent-encoded value.
const FIELDS_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(crate) struct ConsoleMount {
    console: Console,
    streams: Arc<Semaphore>,
    is_stopping: watch::Sender<bool>,
}

impl ConsoleMount {
    /// Streams get at most half of `connections_max`, so that open tabs cannot block health checks.
    pub(crate) fn new(settings: &Settings, connections_max: usize) -> Self {
        let access =
            if settings.admin.console_read_only { Access::ReadOnly } else { Access::ReadWrite };
        Self {
            console: Console::new(settings.region.name.to_string(), access),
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
        cx: &ApiContext,
        request: &mut ApiRequest<'_>,
        backend: Arc<dyn Backend>,
    ) -> Result<HttpResponse, Problem> {
        let ApiRequest { method, uri, headers, .. } = *request;
        let form = match *method {
            Method::POST => Some(read_form(cx, request).await?),
            _ => None,
        };
        let request = Request {
            path: uri.path().to_owned(),
            query: uri.query().unwrap_or_default().to_owned(),
            host: text(headers, &header::HOST).unwrap_or_default().to_owned(),
            form,
        };
        let response = self.console.respond(backend, request).await;
        let body = match response.body {
            ResponseBody::Full(bytes) => BoxBody::new(bytes),
            ResponseBody::Events(_) if method == Method::HEAD => BoxBody::new(()),
            ResponseBody::Events(events) => self.stream(events)?,
        };
        let status =
            StatusCode::from_u16(response.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut reply = cx.responses.without_body(status).set_body(body);
        for (name, value) in response.headers {
            if let (Ok(name), Ok(value)) =
                (HeaderName::try_from(name), HeaderValue::try_from(value))
            {
                reply.headers_mut().insert(name, value);
            } else {
                tracing::error!(name, "dropped an invalid header from a console response");
            }
        }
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

async fn read_form(cx: &ApiContext, request: &mut ApiRequest<'_>) -> Result<Vec<u8>, Problem> {
    let (headers, limits) = (request.headers, cx.body_limits);
    let media = text(headers, &header::CONTENT_TYPE).and_then(|media| media.split(';').next());
    if media.is_some_and(|media| !media.trim().eq_ignore_ascii_case(FORM)) {
        return Err(Problem::MediaType { expected: FORM });
    }
    // Percent-encoding turns one byte into three at most.
    let bytes_max = 3 * limits.bytes_max + FIELDS_BYTES_MAX;
    Ok(body::read(headers, &mut request.payload, BodyLimits { bytes_max, ..limits }).await?.into())
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}
