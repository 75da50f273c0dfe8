//! Requests and responses, independent of any web framework.

use std::fmt;
use std::sync::Arc;

use askama::Template;
use futures_util::stream::LocalBoxStream;
use tombolo_replication::access::Principal;

use crate::error::Error;

/// A page may load only the console's own files, and run no inline script or style.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src 'self'; base-uri 'self'; form-action 'self'; \
                      frame-ancestors 'none'";

/// A browser's request. The caller bounds its size and checks the origin of a form.
#[derive(Clone, Debug, Default)]
pub struct ConsoleRequest {
    /// The raw path: `/console`, `/console.js` or `/console/…`.
    pub path: String,
    /// The raw query, without `?`.
    pub query: String,
    /// The `Host` header, which the commands shown use as the region's address.
    pub host: String,
    /// The URL-encoded body of a `POST`; `None` for a `GET`.
    pub form: Option<Vec<u8>>,
    /// True if the request came over TLS. The commands shown then use `https://`.
    pub is_tls: bool,
    /// The viewer, or `None` if tokens are off.
    pub principal: Option<Arc<Principal>>,
    /// The same viewer, with the grants for all spaces.
    pub cluster_principal: Option<Arc<Principal>>,
}

/// The console's answer.
#[derive(Debug)]
pub struct ConsoleResponse {
    /// The HTTP status.
    pub status: u16,
    /// The headers, with names in lower case.
    pub headers: Vec<(&'static str, String)>,
    /// The content.
    pub body: ResponseContent,
}

/// The content of a [`ConsoleResponse`].
pub enum ResponseContent {
    /// A complete body.
    Full(Vec<u8>),
    /// Server-sent events, each ready for the wire. The caller drops the stream to end it.
    Events(LocalBoxStream<'static, String>),
}

impl fmt::Debug for ResponseContent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Full(bytes) => write!(f, "Full({} bytes)", bytes.len()),
            Self::Events(_) => f.write_str("Events"),
        }
    }
}

impl ConsoleResponse {
    pub(crate) fn new(status: u16, content_type: &str, body: ResponseContent) -> Self {
        Self { status, headers: Vec::new(), body }
            .header("content-type", content_type)
            .header("content-security-policy", POLICY)
            .header("x-content-type-options", "nosniff")
            // With `no-referrer` a browser would send forms with `Origin: null`.
            .header("referrer-policy", "same-origin")
            .header("cache-control", "no-store")
    }

    pub(crate) fn html(status: u16, html: String) -> Self {
        Self::new(status, "text/html; charset=utf-8", ResponseContent::Full(html.into_bytes()))
    }

    /// A whole document, or the reason why it cannot be rendered.
    pub(crate) fn document(status: u16, document: &impl Template) -> Self {
        match document.render() {
            Ok(html) => Self::html(status, html),
            Err(error) => {
                let text = Error::from(error).to_string().into_bytes();
                Self::new(500, "text/plain; charset=utf-8", ResponseContent::Full(text))
            }
        }
    }

    /// Sets a header, replacing an earlier value.
    pub(crate) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.retain(|(other, _)| *other != name);
        self.headers.push((name, value.into()));
        self
    }
}
