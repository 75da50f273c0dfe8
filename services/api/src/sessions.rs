//! Who asks, as far as it goes from one answer to the next: the session and its token.
//!
//! Every answer carries the token of the session as it then is, errors too; a client sends back the
//! latest. A token that is damaged or forged is refused, and the answer begins a new session.

use actix_web::HttpResponse;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use tombolo_actors::{Client, Region};
use tombolo_causality::{Session, VersionVector};
use tombolo_protocol::{SessionKey, SessionToken, decode_session, encode_session};
use tombolo_topology::settings::Cluster;

use crate::problem::Problem;
use crate::query::Query;

/// The token of the session.
pub(crate) static SESSION: HeaderName = HeaderName::from_static("tombolo-session");
/// Of how many replicas the session has seen more than the token says: that was lost with them, or
/// found no room.
static SESSION_LOST: HeaderName = HeaderName::from_static("tombolo-session-lost");

/// Reads tokens and writes them.
#[derive(Debug)]
pub(crate) struct Sessions {
    key: SessionKey,
    /// The token of who has seen nothing.
    empty: HeaderValue,
}

impl Sessions {
    /// Those of `cluster`.
    pub(crate) fn of(cluster: &Cluster) -> Self {
        let key = SessionKey::derive(cluster.id.as_str(), cluster.session_secret.as_str());
        let empty = encode_session(&key, &Session::new(), VersionVector::new);
        // An empty session is a few letters of base64, which a header takes.
        let empty = empty.ok().and_then(|token| HeaderValue::try_from(token.text).ok());
        Self { key, empty: empty.unwrap_or_else(|| HeaderValue::from_static("")) }
    }

    /// The session that a request was sent with.
    pub(crate) fn read(
        &self,
        headers: &HeaderMap,
        query: Query<'_>,
    ) -> Result<Option<Session>, Problem> {
        if let Some(token) = headers.get(&SESSION) {
            return Ok(Some(decode_session(&self.key, token.as_bytes())?));
        }
        let token = query.get("session")?;
        Ok(token.map(|token| decode_session(&self.key, token.as_bytes())).transpose()?)
    }

    /// Adds the token that was sent, or that of who has seen nothing, where nothing was read or written.
    pub(crate) fn give_back(
        &self,
        headers: &HeaderMap,
        query: Query<'_>,
        reply: &mut HttpResponse,
    ) {
        let in_query = || {
            let token = query.get("session").ok().flatten()?;
            HeaderValue::try_from(&*token).ok()
        };
        let token = headers.get(&SESSION).cloned().or_else(in_query);
        reply.headers_mut().insert(SESSION.clone(), token.unwrap_or_else(|| self.empty.clone()));
    }

    /// Adds the client's token, unless the region that served the request has added one.
    pub(crate) fn sign(&self, reply: &mut HttpResponse, client: &Client, region: &Region) {
        let (session, lost) = (&client.session, client.lost.len());
        let headers = reply.headers_mut();
        if headers.contains_key(&SESSION) {
            return;
        }
        let (token, dropped) = if session.is_empty() {
            (self.empty.clone(), 0)
        } else {
            // Sorted entries of few bytes each: there is nothing in them that can fail.
            let token = encode_session(&self.key, session, || region.everywhere());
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
