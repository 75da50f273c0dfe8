//! These headers pass only between an outsider and a member. FORMAT.md in shared/protocol specifies them.

use core::time::Duration;
use std::io;

use actix_web::HttpResponse;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_protocol::TunnelMark;
use tombolo_settings::ListenerUrl;

use crate::server::relay::Mark;

const TUNNEL: &str = "tombolo-tunnel";
const URLS: [&str; 2] = ["tombolo-api-url", "tombolo-admin-url"];
const IDLE_MS: &str = "tombolo-idle-ms";
const TOKENS: &str = "tombolo-tokens";

/// A member's answer to a probe, or to a request that it has not begun.
#[derive(Debug)]
pub(in crate::server) struct Status {
    pub(in crate::server) readiness: Readiness,
    /// The URLs of its listeners.
    pub(in crate::server) urls: [Option<ListenerUrl>; 2],
    /// The time after which it closes an idle tunnel.
    pub(in crate::server) idle: Duration,
    /// True if it asks for access tokens.
    pub(in crate::server) has_tokens: bool,
}

#[derive(Debug)]
pub(in crate::server) enum Readiness {
    Serving,
    /// It takes no writes, so any other member is better.
    Impaired,
    /// It serves a space that refuses outsiders.
    Refusing,
    Unavailable(String),
}

impl Readiness {
    pub(in crate::server) fn takes_requests(&self) -> bool {
        matches!(self, Self::Serving | Self::Impaired)
    }

    pub(in crate::server) fn text(&self) -> &str {
        match self {
            Self::Serving => "serving",
            Self::Impaired => "impaired",
            Self::Refusing => "refuse",
            Self::Unavailable(cause) => cause,
        }
    }
}

impl Status {
    /// Returns `None` for the response to a request.
    pub(in crate::server) fn read(headers: &HeaderMap) -> Option<Self> {
        let text = |name| headers.get(name)?.to_str().ok();
        let said = text(TUNNEL)?;
        let known = [Readiness::Serving, Readiness::Impaired, Readiness::Refusing];
        let known = known.into_iter().find(|readiness| readiness.text() == said);
        Some(Self {
            readiness: known.unwrap_or_else(|| Readiness::Unavailable(said.to_owned())),
            urls: URLS.map(|name| text(name)?.parse().ok()),
            idle: Duration::from_millis(text(IDLE_MS).and_then(|ms| ms.parse().ok()).unwrap_or(0)),
            has_tokens: text(TOKENS) == Some("true"),
        })
    }

    pub(super) fn reply(&self) -> HttpResponse {
        let mut reply = HttpResponse::NoContent();
        reply.insert_header((TUNNEL, self.readiness.text().to_owned()));
        reply.insert_header((IDLE_MS, self.idle.as_millis().to_string()));
        reply.insert_header((TOKENS, self.has_tokens.to_string()));
        for (name, url) in URLS.into_iter().zip(&self.urls) {
            if let Some(url) = url {
                reply.insert_header((name, url.to_string()));
            }
        }
        reply.finish()
    }
}

pub(in crate::server) fn encode_mark(mark: &TunnelMark) -> io::Result<Mark> {
    let text = URL_SAFE_NO_PAD.encode(mark.encode().map_err(io::Error::other)?);
    let value = HeaderValue::try_from(text).map_err(io::Error::other)?;
    Ok((HeaderName::from_static(TUNNEL), value))
}

pub(super) fn read_mark(headers: &HeaderMap) -> Option<TunnelMark> {
    TunnelMark::decode(&URL_SAFE_NO_PAD.decode(headers.get(TUNNEL)?).ok()?).ok()
}
