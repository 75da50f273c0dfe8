//! A credential is a token or a JWT as a client sends it.
//!
//! REST takes it only as a bearer. Clients of other protocols cannot all set that header.

use std::borrow::Cow;
use std::sync::Arc;

use actix_web::http::header::{self, HeaderMap};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use tombolo_actors::Region;
use tombolo_replication::access::TokenRefusal;

use super::Access;
use crate::problem::{BadCredential, Problem};

/// The subprotocol of a WebSocket that precedes the credential.
pub(crate) const BEARER_PROTOCOL: &str = "bearer";

/// The credential of a request that outlasts its admission.
#[derive(Clone)]
pub(crate) struct Credential {
    access: Arc<Access>,
    /// The token or JWT, if the region needs one.
    text: Option<Arc<str>>,
}

impl Credential {
    pub(crate) fn new(access: &Arc<Access>, text: Option<&str>) -> Self {
        Self { access: Arc::clone(access), text: text.map(Arc::from) }
    }

    /// Fails once the credential is revoked or has expired.
    pub(crate) async fn check(&self, region: &Region) -> Result<(), Problem> {
        let Some(text) = &self.text else { return Ok(()) };
        self.access.verify(region, text).await.map(drop)
    }
}

/// Returns the credential of the one `Authorization` header (RFC 6750, section 2.1).
pub(crate) fn bearer(headers: &HeaderMap) -> Result<&str, BadCredential> {
    authorization(headers, "bearer")?.ok_or(BadCredential::Missing)
}

/// Returns the credential from a socket's subprotocols, a basic password (RFC 7617) or a bearer.
pub(crate) fn in_any_form(headers: &HeaderMap) -> Result<Cow<'_, str>, BadCredential> {
    if let Some(credential) = subprotocols(headers).skip_while(|it| *it != BEARER_PROTOCOL).nth(1) {
        return Ok(credential.into());
    }
    let Some(basic) = authorization(headers, "basic")? else {
        return bearer(headers).map(Cow::from);
    };
    let pair = BASE64_STANDARD.decode(basic).or(Err(TokenRefusal::Malformed))?;
    let pair = String::from_utf8_lossy(&pair);
    let (_, password) = pair.split_once(':').ok_or(TokenRefusal::Malformed)?;
    Ok(password.to_owned().into())
}

pub(crate) fn subprotocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let lists = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).filter_map(|it| it.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}

/// Returns what follows `scheme` in the one `Authorization` header.
fn authorization<'a>(
    headers: &'a HeaderMap,
    scheme: &str,
) -> Result<Option<&'a str>, TokenRefusal> {
    let mut values = headers.get_all(header::AUTHORIZATION);
    let Some(value) = values.next() else { return Ok(None) };
    let text = value.to_str().ok().filter(|_| values.next().is_none());
    let parts = text.ok_or(TokenRefusal::Malformed)?.split_once(' ');
    Ok(parts.filter(|(sent, _)| sent.eq_ignore_ascii_case(scheme)).map(|(_, rest)| rest.trim()))
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::{AUTHORIZATION, HeaderValue, SEC_WEBSOCKET_PROTOCOL};

    use super::*;

    #[test]
    fn only_mounts_take_a_password_or_a_subprotocol() {
        let (missing, malformed) =
            (Err(BadCredential::Missing), Err(TokenRefusal::Malformed.into()));
        let basic = |pair: &[u8]| format!("Basic {}", BASE64_STANDARD.encode(pair));
        for (name, value, for_mounts, for_rest) in [
            (AUTHORIZATION, "bearer t".to_owned(), Ok("t"), Ok("t")),
            (AUTHORIZATION, basic(b"j\xf6rg:t:u"), Ok("t:u"), missing),
            (AUTHORIZATION, basic(b":t"), Ok("t"), missing),
            (AUTHORIZATION, basic(b"t"), malformed, missing),
            (AUTHORIZATION, "Basic !".to_owned(), malformed, missing),
            (SEC_WEBSOCKET_PROTOCOL, "chat, bearer, t".to_owned(), Ok("t"), missing),
            (SEC_WEBSOCKET_PROTOCOL, "t, bearer".to_owned(), missing, missing),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(name, HeaderValue::from_str(&value).unwrap());
            assert_eq!(in_any_form(&headers), for_mounts.map(Cow::from), "{value}");
            assert_eq!(bearer(&headers), for_rest, "{value}");
        }
    }
}
