//! The REST client sends requests over persistent connections.
//!
//! It follows no redirects but those to a space's members, uses no proxies and never retries. Response sizes are
//! bounded, and so are waits unless a call opts out.

mod address;
mod exported_admin;
mod problem;
mod resource;
mod session;
mod space;
mod space_list;
mod token;

use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use tombolo_bodies::items::PageBody;
use tombolo_replication::space::SpaceName;
use ureq::Agent;
use ureq::http::header::AUTHORIZATION;
use ureq::http::{HeaderValue, Request, Response};

pub(crate) use self::address::Address;
use self::exported_admin::ExportedAdmin;
pub(crate) use self::problem::ProblemReply;
pub(crate) use self::resource::RestTarget;
pub(crate) use self::session::{CliSession, SessionSource};
use self::space::SpaceRoutes;
pub(crate) use self::space_list::SpaceList;
pub(crate) use self::token::TokenSource;
use crate::cli::ClientArgs;
use crate::failure::CliError;

/// The timeout for connecting.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for a whole response. It exceeds a region's own waits for its peers.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_mins(2);
/// The largest accepted response: a page of a scan, plus the longest value.
pub(crate) const ANSWER_BYTES_MAX: u64 = 64 << 20;

const REGION: &str = "tombolo-region";
const SERVED_BY: &str = "tombolo-served-by";
const SESSION: &str = "tombolo-session";
const SESSION_LOST: &str = "tombolo-session-lost";
const WARNING: &str = "tombolo-warning";

/// A REST client that threads can share.
#[derive(Debug, Default)]
pub(crate) struct CliClient {
    /// The agents for http and for https. Each is made at its first use.
    agents: [OnceLock<Agent>; 2],
    connections: usize,
    ca: Option<PathBuf>,
    authorization: Option<HeaderValue>,
    session: CliSession,
    spaces: SpaceRoutes,
    exported_admin: Option<ExportedAdmin>,
}

#[derive(Debug)]
pub(crate) struct RestCall<'a> {
    method: &'static str,
    address: &'a Address,
    resource: RestTarget,
    headers: Vec<(&'static str, String)>,
    body: Option<Vec<u8>>,
    timeout: Option<Duration>,
    answer_bytes_max: u64,
    /// True if the request changes nothing.
    is_read: bool,
    /// The space, if it is not that of the command.
    space: Option<SpaceName>,
}

impl<'a> RestCall<'a> {
    pub(crate) fn new(method: &'static str, address: &'a Address, resource: RestTarget) -> Self {
        let timeout = Some(ANSWER_TIMEOUT);
        let is_read = method == "GET";
        Self {
            method,
            address,
            resource,
            headers: Vec::new(),
            body: None,
            timeout,
            answer_bytes_max: ANSWER_BYTES_MAX,
            is_read,
            space: None,
        }
    }

    /// Reads several items of `table` from one view. [`RestReply::items`] parses the response.
    pub(crate) fn read_items<'k>(
        address: &'a Address,
        table: &str,
        keys: impl Iterator<Item = &'k str>,
        parameters: &[(&'static str, String)],
    ) -> Self {
        let reads: Vec<_> = keys.map(|key| json!({"table": table, "key": key})).collect();
        let call = Self::new("POST", address, RestTarget::at("/v1/reads").with_all(parameters));
        call.read_only().json(json!({"reads": reads}).to_string())
    }

    #[must_use]
    pub(crate) fn headers(mut self, headers: Vec<(&'static str, String)>) -> Self {
        self.headers.extend(headers);
        self
    }

    #[must_use]
    pub(crate) fn json(self, body: impl Into<Vec<u8>>) -> Self {
        self.body("application/json", body)
    }

    #[must_use]
    pub(crate) fn body(mut self, media: &str, body: impl Into<Vec<u8>>) -> Self {
        self.headers.push(("content-type", media.to_owned()));
        Self { body: Some(body.into()), ..self }
    }

    /// Marks a request that changes nothing, although it is no `GET`.
    #[must_use]
    pub(crate) fn read_only(self) -> Self {
        Self { is_read: true, ..self }
    }

    /// Sends the request to `space`, whichever the command has chosen, and without a session. `None` keeps the choice.
    #[must_use]
    pub(crate) fn in_space(self, space: impl Into<Option<SpaceName>>) -> Self {
        Self { space: space.into(), ..self }
    }

    /// Accepts a response of up to `answer_bytes_max`.
    #[must_use]
    pub(crate) fn answered_within(self, answer_bytes_max: u64) -> Self {
        Self { answer_bytes_max, ..self }
    }

    /// Removes the timeout, for requests that walk all of a region's data.
    #[must_use]
    pub(crate) fn without_timeout(self) -> Self {
        Self { timeout: None, ..self }
    }
}

/// A successful response.
#[derive(Debug)]
pub(crate) struct RestReply {
    pub(crate) status: u16,
    /// The body: JSON, or empty.
    pub(crate) body: String,
    /// The `Tombolo-Warning` headers.
    pub(crate) warnings: Vec<String>,
    /// The region that received the request.
    region: Option<String>,
    /// The region that served it. An outsider of a space passes requests to a member.
    pub(crate) served_by: Option<String>,
    url: String,
}

impl RestReply {
    pub(crate) fn read<'a, T: Deserialize<'a>>(&'a self) -> Result<T, CliError> {
        self.parse(&self.body)
    }

    /// Parses a part of the body.
    pub(crate) fn parse<'a, T: Deserialize<'a>>(&self, part: &'a str) -> Result<T, CliError> {
        serde_json::from_str(part).map_err(|error| self.invalid(error.to_string()))
    }

    /// Returns the entries that answer `count` reads or writes, in their order.
    pub(crate) fn items(&self, count: usize) -> Result<Vec<&RawValue>, CliError> {
        let PageBody { items, .. } = self.read()?;
        if items.len() == count {
            Ok(items)
        } else {
            Err(self.invalid(format!("expected {count} entries, found {}", items.len())))
        }
    }

    fn invalid(&self, detail: String) -> CliError {
        CliError::BadResponse { url: self.url.clone(), detail }
    }
}

impl CliClient {
    /// Creates a client that keeps at most `connections` idle connections per host.
    pub(crate) fn new(options: &ClientArgs, connections: usize) -> Result<Self, CliError> {
        let session = CliSession::load(options.session.as_ref(), options.space())?;
        let ca = options.ca.clone();
        let spaces = SpaceRoutes::new(options);
        let authorization = options.token.as_ref().map(TokenSource::header).transpose()?.flatten();
        let exported_admin = ExportedAdmin::of(options);
        Ok(Self {
            agents: Default::default(),
            connections,
            ca,
            authorization,
            session,
            spaces,
            exported_admin,
        })
    }

    /// Creates a client without the options of a command.
    pub(crate) fn trusting(ca: Option<PathBuf>) -> Self {
        Self { ca, ..Self::default() }
    }

    /// Sends `token` from now on.
    pub(crate) fn use_token(&mut self, token: &TokenSource) -> Result<(), CliError> {
        self.authorization = token.header()?;
        Ok(())
    }

    fn agent(&self, is_https: bool) -> Result<&Agent, CliError> {
        let slot = &self.agents[usize::from(is_https)];
        if let Some(agent) = slot.get() {
            return Ok(agent);
        }
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .max_redirects(0)
            .max_redirects_will_error(false)
            .timeout_resolve(Some(CONNECT_TIMEOUT))
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .max_idle_connections_per_host(self.connections)
            .user_agent(concat!("tombolo/", env!("CARGO_PKG_VERSION")));
        let agent = if is_https {
            tombolo_tls::https_agent(config.build(), self.ca.as_deref())?
        } else {
            config.build().into()
        };
        Ok(slot.get_or_init(|| agent))
    }

    pub(crate) fn session(&self) -> &CliSession {
        &self.session
    }

    fn exchange(
        &self,
        address: &Address,
        prefix: &str,
        call: &RestCall<'_>,
    ) -> Result<RestReply, CliError> {
        let url = format!("{address}{prefix}{}", call.resource.target());
        let agent = self.agent(address.is_https())?;
        let is_read = call.is_read;
        let mut request = Request::builder().method(call.method).uri(&url);
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let session = call.space.is_none().then_some(&self.session);
        let token = session.and_then(CliSession::header);
        for (name, value) in call.headers.iter().cloned().chain(token) {
            // As a string, a value could hold only ASCII. The region decides what it accepts.
            let value = HeaderValue::from_bytes(value.as_bytes());
            let value = value.map_err(|_| CliError::Header { name })?;
            request = request.header(name, value);
        }
        let malformed = |_| CliError::BadResponse {
            url: url.clone(),
            detail: "the request could not be encoded".to_owned(),
        };
        let result = match call.body.as_deref() {
            Some(body) => Self::run(agent, request.body(body).map_err(malformed)?, call.timeout),
            None => Self::run(agent, request.body(()).map_err(malformed)?, call.timeout),
        };
        let response = result.map_err(|error| CliError::from_transport(&url, is_read, error))?;
        Self::receive(session, (url, is_read), response, call.answer_bytes_max)
    }

    fn run<B: ureq::AsSendBody>(
        agent: &Agent,
        request: Request<B>,
        timeout: Option<Duration>,
    ) -> Result<Response<ureq::Body>, ureq::Error> {
        let request = agent.configure_request(request).timeout_global(timeout).build();
        agent.run(request)
    }

    fn receive(
        session: Option<&CliSession>,
        (url, is_read): (String, bool),
        mut response: Response<ureq::Body>,
        bytes_max: u64,
    ) -> Result<RestReply, CliError> {
        let token = response.headers().get(SESSION).and_then(|token| token.to_str().ok());
        if let Some((session, token)) = session.zip(token) {
            session.advance(token);
        }
        if let Some(session) = session {
            session.report_loss(response.headers().get(SESSION_LOST).map(HeaderValue::as_bytes));
        }
        let retry_after = response.headers().get("retry-after");
        let retry_after = retry_after.and_then(|seconds| seconds.to_str().ok()?.parse().ok());
        let retry_after = retry_after.map(Duration::from_secs);
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(bytes_max).read_to_vec();
        let body = body.map_err(|error| CliError::from_transport(&url, is_read, error))?;
        if !(200..300).contains(&status) {
            return Err(CliError::Refused(
                ProblemReply::read(status, body).with_retry_after(retry_after),
            ));
        }
        let body = String::from_utf8(body);
        let body = body.map_err(|_| CliError::BadResponse {
            url: url.clone(),
            detail: "the body is not UTF-8".to_owned(),
        })?;
        let warnings = response.headers().get_all(WARNING).iter();
        let warnings = warnings.map(|text| String::from_utf8_lossy(text.as_bytes()).into_owned());
        let text = |name| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let region = text(REGION);
        let served_by = text(SERVED_BY);
        Ok(RestReply { status, body, warnings: warnings.collect(), region, served_by, url })
    }
}
