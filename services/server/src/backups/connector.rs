//! Sends the requests of `object_store` with `ureq`, so that the binary has one HTTP client.
//!
//! A request blocks a thread of its own, so that a stop need not wait for it. It follows no redirects and uses no proxy.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use async_trait::async_trait;
use http_body_util::BodyExt as _;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use tokio::sync::oneshot;
use tombolo_tls::TlsError;
use ureq::config::Config;
use ureq::http::{Method, Request, Response};
use ureq::{Agent, AsSendBody, Body};

use super::failure::BucketError;
use super::listing::without_foreign_keys;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const EXCHANGE_TIME_MAX: Duration = Duration::from_mins(5);
/// The silence after which the first attempt of a request counts as stalled.
pub(super) const FIRST_STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// The largest response: a part of a file, or a page of a listing.
const RESPONSE_BYTES_MAX: u64 = 16 << 20;
/// The most requests that one client sends at the same time.
pub(super) const CONCURRENT_REQUESTS_MAX: usize = 32;

#[derive(Clone, Debug)]
pub(super) struct Connector {
    agent: Agent,
    stall_timeout: Duration,
    /// The first failure. The errors of `object_store` hide the status and the code.
    failure: Arc<OnceLock<BucketError>>,
}

impl Connector {
    pub(super) fn plain() -> Self {
        Self::new(config().into(), FIRST_STALL_TIMEOUT)
    }

    pub(super) fn https(ca_file: Option<&Path>) -> Result<Self, TlsError> {
        Ok(Self::new(tombolo_tls::https_agent(config(), ca_file)?, FIRST_STALL_TIMEOUT))
    }

    /// Returns a connector with the same connections and no failure.
    pub(super) fn for_attempt(&self, stall_timeout: Duration) -> Self {
        Self::new(self.agent.clone(), stall_timeout)
    }

    fn new(agent: Agent, stall_timeout: Duration) -> Self {
        Self { agent, stall_timeout, failure: Arc::default() }
    }

    pub(super) fn failure(&self) -> Option<BucketError> {
        self.failure.get().cloned()
    }

    fn exchange(&self, request: Request<&[u8]>) -> Result<HttpResponse, ureq::Error> {
        let query = request.uri().query().unwrap_or_default();
        let is_listing = query.split('&').any(|pair| pair == "list-type=2");
        let response = match *request.method() {
            Method::PUT | Method::POST => self.run(request),
            _ => self.run(request.map(|_| ())),
        };
        let (head, body) = response?.into_parts();
        let mut body = body.into_with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
        if !head.status.is_success() {
            let failure = BucketError::of_answer(head.status, &String::from_utf8_lossy(&body));
            body = failure.message.clone().into_bytes();
            self.failure.get_or_init(|| failure);
        } else if is_listing {
            body = without_foreign_keys(&String::from_utf8_lossy(&body)).into_bytes();
        }
        Ok(Response::from_parts(head, body.into()))
    }

    fn run(&self, request: Request<impl AsSendBody>) -> Result<Response<Body>, ureq::Error> {
        let timeout = Some(self.stall_timeout);
        let request = self.agent.configure_request(request);
        self.agent.run(request.timeout_per_read(timeout).timeout_per_write(timeout).build())
    }
}

fn config() -> Config {
    Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None)
        .max_idle_connections(CONCURRENT_REQUESTS_MAX)
        .max_idle_connections_per_host(CONCURRENT_REQUESTS_MAX)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .timeout_resolve(Some(CONNECT_TIMEOUT))
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_global(Some(EXCHANGE_TIME_MAX))
        .user_agent(concat!("tombolo/", env!("CARGO_PKG_VERSION")))
        .build()
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let connector = self.clone();
        let (reply, response) = oneshot::channel();
        let exchange = move || {
            // The region may have stopped.
            reply.send(connector.exchange(Request::from_parts(head, &body))).ok();
        };
        thread::Builder::new().name("bucket".to_owned()).spawn(exchange).map_err(failed)?;
        response.await.map_err(failed)?.map_err(|error| {
            self.failure.get_or_init(|| BucketError::of_transport(&error));
            failed(error)
        })
    }
}

fn failed(error: impl std::error::Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error)
}
