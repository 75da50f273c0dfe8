//! Routing: from a request to a file, an event stream, a page or an action.

use std::sync::Arc;

use askama::Template;
use tokio::sync::Semaphore;

use crate::backend::Backend;
use crate::context::{Context, Method};
use crate::error::Error;
use crate::http::{Request, Response, ResponseBody};
use crate::layout::Layout;
use crate::notices::Notices;
use crate::peer_cache::PeerCache;
use crate::view::{Page, PageResult, Rendered};
use crate::{assets, cluster, data, events, url};

/// The console's permission to make changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Every form is refused with 403.
    ReadOnly,
    /// Actions are allowed.
    ReadWrite,
}

/// The console of one region. Clones share their caches and limits.
#[derive(Clone, Debug)]
pub struct Console {
    pub(crate) region: Arc<str>,
    pub(crate) access: Access,
    pub(crate) peers: PeerCache,
    notices: Arc<Notices>,
    streams: Arc<Semaphore>,
}

impl Console {
    /// The console of `region`. It does no work between requests.
    pub fn new(region: String, access: Access) -> Self {
        Self {
            region: region.into(),
            access,
            peers: PeerCache::default(),
            notices: Arc::default(),
            streams: Arc::new(Semaphore::new(events::EVENT_STREAMS_MAX)),
        }
    }

    /// Answers a request. It must run where `tokio::task::spawn_local` works.
    pub async fn respond(&self, backend: Arc<dyn Backend>, request: Request) -> Response {
        let cx = Context::new(self.clone(), backend, &request);
        let method = if request.form.is_some() { Method::Post } else { Method::Get };
        let path = match request.path.as_str() {
            "/console" | "/console/" => "overview",
            "/console.js" => "assets/console.js",
            path => path.strip_prefix("/console/").unwrap_or(path),
        };
        if method == Method::Get {
            if let Some(file) = assets::respond(path, cx.param("v")) {
                return file;
            }
            if path == "events" {
                return events::respond(cx, Arc::clone(&self.streams));
            }
        }
        match route(&cx, method, path).await.unwrap_or_else(|error| Rendered::error(path, &error)) {
            Rendered::Page(page) => self.document(&cx, &request, path, &page),
            Rendered::Fragment(html) => Response::html(200, html),
            Rendered::Json(value) => Response::new(
                200,
                "application/json",
                ResponseBody::Full(value.to_string().into_bytes()),
            ),
            Rendered::Done { target, notice } => {
                let number = self.notices.add(notice).to_string();
                let target = url::with_query(&target, &[("notice", &number)]);
                let location = url::base(&request.path) + &target;
                Response::html(303, String::new()).header("location", location)
            }
        }
    }

    fn document(&self, cx: &Context, request: &Request, path: &str, page: &Page) -> Response {
        let events = if page.refresh.is_some() && request.form.is_none() {
            format!("events?live={}&{}", url::encode(path), request.query)
        } else {
            "events".to_owned()
        };
        let notice = cx.param("notice").and_then(|number| self.notices.take(number.parse().ok()?));
        let base = &url::base(&request.path);
        match (Layout { cx, page, base, events, notice, version: assets::version() }).render() {
            Ok(html) => Response::html(page.failure.as_ref().map_or(200, |it| it.status), html),
            Err(error) => {
                let text = Error::from(error).to_string().into_bytes();
                Response::new(500, "text/plain; charset=utf-8", ResponseBody::Full(text))
            }
        }
    }
}

/// Runs the page or action at `path`, which is relative to `/console/`.
pub(crate) async fn route(cx: &Context, method: Method, path: &str) -> PageResult {
    if method == Method::Post && !cx.is_writable() {
        return Err(Error::ReadOnly);
    }
    match cluster::route(cx, method, path).await {
        Some(outcome) => outcome,
        None => data::route(cx, method, path).await.unwrap_or(Err(Error::NotFound)),
    }
}
