//! Routing: from a request to a file, an event stream, a page or an action.

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tokio::sync::Semaphore;
use tombolo_bodies::spaces::DEFAULT_SPACE;
use tombolo_replication::space::SpaceName;

use crate::backend::Backend;
use crate::cluster::alarms::AlarmBadge;
use crate::context::{Context, Method};
use crate::data::paging::with_filled;
use crate::error::Error;
use crate::http::{ConsoleRequest, ConsoleResponse, ResponseContent};
use crate::layout::Layout;
use crate::login::{LoginPage, own_page, page_after_login};
use crate::navigation::NavSection;
use crate::notices::Notices;
use crate::peer_cache::PeerCache;
use crate::regions::AdminUrls;
use crate::view::{PageContent, PageResult, Rendered};
use crate::{assets, cluster, data, events, security, url};

/// The console's permission to make changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleAccess {
    /// Every form is refused with 403.
    ReadOnly,
    /// Actions are allowed.
    ReadWrite,
}

/// An alarm without its explanation.
#[derive(Debug)]
pub struct AlarmHeading {
    /// Stable while the fault lasts.
    pub id: String,
    /// The fault in a few words.
    pub title: String,
    /// False for a warning.
    pub is_critical: bool,
}

/// The console of one region. Clones share their caches and limits.
#[derive(Clone, Debug)]
pub struct Console {
    pub(crate) region: Arc<str>,
    pub(crate) space: SpaceName,
    pub(crate) access: ConsoleAccess,
    pub(crate) peers: PeerCache,
    pub(crate) admin_urls: AdminUrls,
    notices: Arc<Notices>,
    streams: Arc<Semaphore>,
}

impl Console {
    /// The console of `region`. It does no work between requests.
    pub fn new(region: String, access: ConsoleAccess) -> Self {
        Self {
            region: region.into(),
            space: SpaceName::default(),
            access,
            peers: PeerCache::default(),
            admin_urls: AdminUrls::default(),
            notices: Arc::default(),
            streams: Arc::new(Semaphore::new(events::EVENT_STREAMS_MAX)),
        }
    }

    /// Makes this the console of `space`, whose calls its backend must answer.
    #[must_use]
    pub fn in_space(self, space: SpaceName) -> Self {
        Self { space, ..self }
    }

    /// Remembers the `console_url` that `peer` reports, for links and commands.
    pub fn locate(&self, peer: &str, console_url: Option<&str>) {
        self.admin_urls.set(peer, console_url);
    }

    /// The alarms that follow from the reports of `region` alone. It must run where `spawn_local` works.
    pub fn alarms(
        region: String,
        backend: Arc<dyn Backend>,
    ) -> LocalBoxFuture<'static, Result<Vec<AlarmHeading>, String>> {
        let cx = Context::new(
            Self::new(region, ConsoleAccess::ReadOnly),
            backend,
            &ConsoleRequest::default(),
        );
        Box::pin(
            async move { cluster::alarm_headings(&cx).await.map_err(|error| error.to_string()) },
        )
    }

    /// The embedded file that a `GET` asks for, if any. Files hold no data and need no login.
    pub fn asset(&self, request: &ConsoleRequest) -> Option<ConsoleResponse> {
        let mut query = form_urlencoded::parse(request.query.as_bytes());
        let version = query.find(|(name, _)| name == "v").map(|(_, value)| value);
        assets::respond(page_path(request), version.as_deref()).filter(|_| request.form.is_none())
    }

    /// The login page, with `message` as an error. It leads back to the page of a `GET`.
    pub fn login(
        &self,
        request: &ConsoleRequest,
        status: u16,
        message: Option<&str>,
    ) -> ConsoleResponse {
        let region = &*self.region;
        let base = &url::base(&request.path);
        let next = match page_path(request) {
            "login" => page_after_login(&request.query),
            _ if request.form.is_some() => None,
            path => own_page(path, &request.query),
        };
        let action = with_filled("login", &[("next", &next.unwrap_or_default())]);
        let page = LoginPage { region, base, action, message, version: assets::version() };
        ConsoleResponse::document(status, &page)
    }

    /// Answers a request. It must run where `tokio::task::spawn_local` works.
    pub fn respond(
        &self,
        backend: Arc<dyn Backend>,
        request: ConsoleRequest,
    ) -> LocalBoxFuture<'_, ConsoleResponse> {
        // Without the box, the caller's crate would compile every page again.
        Box::pin(self.dispatch(backend, request))
    }

    async fn dispatch(
        &self,
        backend: Arc<dyn Backend>,
        request: ConsoleRequest,
    ) -> ConsoleResponse {
        if let Some(file) = self.asset(&request) {
            return file;
        }
        let cx = Context::new(self.clone(), backend, &request);
        let method = if request.form.is_some() { Method::Post } else { Method::Get };
        let path = page_path(&request);
        if method == Method::Get {
            if path == "events" {
                return events::respond(cx, Arc::clone(&self.streams));
            }
            if NavSection::of(path) == Some(NavSection::Tokens) && !cx.is_default() {
                return redirect(&request, &(cx.space_console(DEFAULT_SPACE) + "tokens"));
            }
            if path == "login"
                && let Some(next) = page_after_login(&request.query)
            {
                return redirect(&request, &next);
            }
            if path == "login" || path == "overview" && !cx.may_monitor() {
                return redirect(&request, &NavSection::first(&cx).path());
            }
        }
        let rendered = match route(&cx, method, path).await {
            Err(error) if error.is_unauthenticated() => {
                return self.login(&request, 401, Some("The session has ended. Sign in again."));
            }
            outcome => outcome.unwrap_or_else(|error| Rendered::error(path, &error)),
        };
        match rendered {
            Rendered::Page(page) => self.document(&cx, &request, path, &page).await,
            Rendered::Fragment(html) => ConsoleResponse::html(200, html),
            Rendered::Json(value) => ConsoleResponse::new(
                200,
                "application/json",
                ResponseContent::Full(value.to_string().into_bytes()),
            ),
            Rendered::Done { target, notice } => {
                let number = self.notices.add(cx.viewer(), notice).to_string();
                redirect(&request, &url::with_query(&target, &[("notice", &number)]))
            }
        }
    }

    async fn document(
        &self,
        cx: &Context,
        request: &ConsoleRequest,
        path: &str,
        page: &PageContent,
    ) -> ConsoleResponse {
        let events = if page.refresh.is_some() && request.form.is_none() {
            format!("events?live={}&{}{}", url::encode(path), request.query, page.live_query)
        } else {
            "events".to_owned()
        };
        let number = cx.param("notice").and_then(|number| number.parse().ok());
        let notice = number.and_then(|number| self.notices.take(cx.viewer(), number));
        let base = &url::base(&request.path);
        let alarms = AlarmBadge::read(cx).await;
        let spaces = cx.space_names().await;
        let remedy = cluster::remedies::followed(cx).await;
        let version = assets::version();
        let layout = Layout { cx, page, base, events, notice, alarms, remedy, spaces, version };
        ConsoleResponse::document(page.status.unwrap_or(200), &layout)
    }
}

/// The request's path, relative to `/console/`.
fn page_path(request: &ConsoleRequest) -> &str {
    match request.path.as_str() {
        "/console" | "/console/" => "overview",
        "/console.js" => "assets/console.js",
        path => path.strip_prefix("/console/").unwrap_or(path),
    }
}

fn redirect(request: &ConsoleRequest, target: &str) -> ConsoleResponse {
    ConsoleResponse::html(303, String::new()).header("location", url::base(&request.path) + target)
}

/// Runs the page or action at `path`, which is relative to `/console/`.
pub(crate) async fn route(cx: &Context, method: Method, path: &str) -> PageResult {
    if method == Method::Post && !cx.is_writable() {
        return Err(Error::ReadOnly);
    }
    if let Some(outcome) = security::route(cx, method, path).await {
        return outcome;
    }
    match cluster::route(cx, method, path).await {
        Some(outcome) => outcome,
        None => data::route(cx, method, path).await.unwrap_or(Err(Error::NotFound)),
    }
}
