//! A session token carries a client's reads and writes from one request to the next.
//!
//! Every response has the current token, including errors, and the client sends back the latest. A damaged or
//! forged token is refused, and that response begins a new session.
//!
//! Concurrent requests return tokens of which none covers the others, so the header may list several.

use actix_web::HttpResponse;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use tombolo_causality::{Session, VersionVector};
use tombolo_protocol::{SessionKey, SessionToken, decode_session, encode_session};
use tombolo_region::{ClientContext, Region};
use tombolo_settings::ClusterSettings;

use crate::problem::Problem;
use crate::request::query::Query;

pub(crate) static SESSION: HeaderName = HeaderName::from_static("tombolo-session");
/// The number of replicas for which the token omits changes, because they are lost or did not fit.
static SESSION_LOST: HeaderName = HeaderName::from_static("tombolo-session-lost");

/// The decoder and signer of session tokens.
#[derive(Debug)]
pub(crate) struct SessionCodec {
    key: SessionKey,
    /// The token of an empty session.
    empty: HeaderValue,
}

/// Copies the request's token, or the empty one of `codec`, into a response that touched no data.
pub(crate) fn echo(
    codec: Option<&SessionCodec>,
    headers: &HeaderMap,
    query: Query<'_>,
    reply: &mut HttpResponse,
) {
    let in_query = || {
        let token = query.get("session").ok().flatten()?;
        HeaderValue::try_from(&*token).ok()
    };
    let sent = headers.get(&SESSION).cloned().or_else(in_query);
    if let Some(token) = sent.or_else(|| Some(codec?.empty.clone())) {
        reply.headers_mut().insert(SESSION.clone(), token);
    }
}

impl SessionCodec {
    pub(crate) fn new(cluster: &ClusterSettings) -> Self {
        let key = SessionKey::derive(cluster.id.as_str(), cluster.session_secret.as_str());
        let empty = encode_session(&key, &Session::new(), VersionVector::new);
        // A token is base64, so it is a valid header value.
        let empty = empty.ok().and_then(|token| HeaderValue::try_from(token.text).ok());
        Self { key, empty: empty.unwrap_or_else(|| HeaderValue::from_static("")) }
    }

    /// Decodes the session from the header or the query.
    pub(crate) fn read(
        &self,
        headers: &HeaderMap,
        query: Query<'_>,
    ) -> Result<Option<Session>, Problem> {
        if let Some(list) = headers.get(&SESSION) {
            let mut joined: Option<Session> = None;
            for token in list.as_bytes().split(|byte| *byte == b',') {
                let session = decode_session(&self.key, token.trim_ascii())?;
                match &mut joined {
                    Some(joined) => joined.join(&session),
                    None => joined = Some(session),
                }
            }
            return Ok(joined);
        }
        let token = query.get("session")?;
        Ok(token.map(|token| decode_session(&self.key, token.as_bytes())).transpose()?)
    }

    /// Adds the client's token, unless the region that served the request has added one.
    pub(crate) fn sign(
        &self,
        reply: &mut HttpResponse,
        client: &mut ClientContext,
        region: &Region,
    ) {
        let headers = reply.headers_mut();
        if headers.contains_key(&SESSION) {
            return;
        }
        client.tag_session(region);
        let session = &client.session;
        let lost = client.lost.len();
        let (token, dropped) = if session.is_empty() {
            (self.empty.clone(), 0)
        } else {
            // Encoding small sorted entries cannot fail.
            let token = encode_session(&self.key, session, || region.peers().applied_everywhere());
            let Ok(SessionToken { text, dropped }) = token else { return };
            let Ok(text) = HeaderValue::try_from(text) else { return };
            (text, dropped)
        };
        headers.insert(SESSION.clone(), token);
        if lost + dropped > 0 {
            headers.insert(SESSION_LOST.clone(), HeaderValue::from(lost + dropped));
        }
    }
}
