//! h2 and actix-http use different versions of the `http` crate, so a head is copied between their types.

use std::time::SystemTime;

use actix_http::ResponseHead;
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue, HttpDate};
use actix_web::http::{Method, Uri};
use http::uri::PathAndQuery;

/// A request's head in the types of actix-http.
pub(super) struct Received {
    pub(super) method: Method,
    pub(super) uri: Uri,
    pub(super) headers: HeaderMap,
}

/// Copies a request's head. Its `:authority` replaces any `Host`.
pub(super) fn received(
    head: &http::request::Parts,
) -> Result<Received, actix_web::error::HttpError> {
    let mut headers = HeaderMap::with_capacity(head.headers.len() + 1);
    for (name, value) in &head.headers {
        let name = HeaderName::from_bytes(name.as_ref())?;
        headers.append(name, HeaderValue::from_bytes(value.as_bytes())?);
    }
    if let Some(authority) = head.uri.authority() {
        headers.insert(header::HOST, HeaderValue::from_str(authority.as_str())?);
    }
    let method = Method::from_bytes(head.method.as_str().as_bytes())?;
    let uri = head.uri.path_and_query().map_or("/", PathAndQuery::as_str).parse()?;
    Ok(Received { method, uri, headers })
}

/// Copies a response's head, and adds the date.
pub(super) fn to_send(head: &ResponseHead) -> Result<http::Response<()>, http::Error> {
    let mut response = http::Response::builder().status(head.status.as_u16());
    for (name, value) in &head.headers {
        response = response.header(name.as_str(), value.as_bytes());
    }
    response.header(http::header::DATE, HttpDate::from(SystemTime::now()).to_string()).body(())
}
