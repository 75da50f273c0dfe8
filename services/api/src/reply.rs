//! The region's letterhead: what every answer carries, errors too.
//!
//! Written where answers are built and not by a middleware, which would cost an allocation for
//! each request and could miss answers that never reach it.

use actix_web::HttpResponse;
use actix_web::body::MessageBody;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::web::Bytes;
use serde::Serialize;
use tombolo_causality::RegionId;

/// The region that was asked.
static REGION: HeaderName = HeaderName::from_static("tombolo-region");
/// The region that answered.
static SERVED_BY: HeaderName = HeaderName::from_static("tombolo-served-by");
/// The regions that had a write durably when it was answered.
static ACKS: HeaderName = HeaderName::from_static("tombolo-acks");
/// How far a condition was checked.
static SCOPE: HeaderName = HeaderName::from_static("tombolo-condition-scope");

/// The media types of a PATCH.
static ACCEPT_PATCH: HeaderName = HeaderName::from_static("accept-patch");

/// Every answer tells of its caller's session, so no cache may give it to anybody else. A browser may keep
/// it, and asks each time whether it still holds.
const CACHE_CONTROL: HeaderValue = HeaderValue::from_static("private, no-cache");
/// The request header on which answers depend.
const VARY: HeaderValue = HeaderValue::from_static("tombolo-session");

/// See the module.
#[derive(Clone, Debug)]
pub(crate) struct Letterhead {
    region: HeaderValue,
}

impl Letterhead {
    /// That of `region`.
    pub(crate) fn of(region: RegionId) -> Self {
        // A region's name has only letters, digits and dashes, which a header takes. It stays for
        // as long as the process, so that no worker has to count who holds it.
        Self { region: HeaderValue::from_static(region.as_str().to_owned().leak()) }
    }

    /// An answer with a body.
    pub(crate) fn reply(
        &self,
        status: StatusCode,
        content_type: HeaderValue,
        body: Vec<u8>,
    ) -> HttpResponse {
        let mut reply = HttpResponse::with_body(status, Bytes::from(body).boxed());
        reply.headers_mut().insert(header::CONTENT_TYPE, content_type);
        self.print_on(&mut reply);
        reply
    }

    /// An answer with a JSON text.
    pub(crate) fn json(&self, status: StatusCode, body: Vec<u8>) -> HttpResponse {
        self.reply(status, HeaderValue::from_static("application/json"), body)
    }

    /// An answer with what `body` serializes to. For what is asked rarely.
    pub(crate) fn show(&self, status: StatusCode, body: &impl Serialize) -> HttpResponse {
        // Plain structures of texts and numbers: there is nothing in them that can fail.
        self.json(status, serde_json::to_vec(body).unwrap_or_default())
    }

    /// 204.
    pub(crate) fn no_content(&self) -> HttpResponse {
        self.without_body(StatusCode::NO_CONTENT)
    }

    /// 304.
    pub(crate) fn not_modified(&self) -> HttpResponse {
        self.without_body(StatusCode::NOT_MODIFIED)
    }

    /// An answer with headers only.
    pub(crate) fn without_body(&self, status: StatusCode) -> HttpResponse {
        let mut reply = HttpResponse::new(status);
        self.print_on(&mut reply);
        reply
    }

    /// Adds where a write was durable when it was answered: here.
    pub(crate) fn acknowledged(&self, mut reply: HttpResponse) -> HttpResponse {
        reply.headers_mut().insert(ACKS.clone(), self.region.clone());
        reply
    }

    /// Names this region as the one that was asked, in an answer that another has given.
    pub(crate) fn asked(&self, reply: &mut HttpResponse) {
        let headers = reply.headers_mut();
        headers.insert(REGION.clone(), self.region.clone());
        // Earlier releases do not say it.
        tell_caches(headers);
    }

    fn print_on(&self, reply: &mut HttpResponse) {
        let headers = reply.headers_mut();
        headers.insert(REGION.clone(), self.region.clone());
        headers.insert(SERVED_BY.clone(), self.region.clone());
        tell_caches(headers);
    }
}

fn tell_caches(headers: &mut HeaderMap) {
    headers.insert(header::CACHE_CONTROL, CACHE_CONTROL);
    headers.insert(header::VARY, VARY);
}

/// Adds the item's version as its `ETag`.
pub(crate) fn tagged(mut reply: HttpResponse, version: &str) -> HttpResponse {
    // A version is URL-safe text, which a header takes.
    if let Ok(tag) = HeaderValue::try_from(["\"", version, "\""].concat()) {
        reply.headers_mut().insert(header::ETAG, tag);
    }
    reply
}

/// Adds what a refused PATCH is to be declared as (RFC 5789, section 2.2).
pub(crate) fn accepts_patches_of_json(reply: &mut HttpResponse) {
    let json = HeaderValue::from_static("application/json");
    reply.headers_mut().insert(ACCEPT_PATCH.clone(), json);
}

/// Adds where a write was durable when it was answered: in these regions.
pub(crate) fn acknowledged_by(reply: &mut HttpResponse, holders: &[RegionId]) {
    let names: Vec<_> = holders.iter().map(RegionId::as_str).collect();
    // Names have only letters, digits and dashes, which a header takes.
    if let Ok(names) = HeaderValue::try_from(names.join(",")) {
        reply.headers_mut().insert(ACKS.clone(), names);
    }
}

/// Adds that a condition was checked against this region's state alone.
pub(crate) fn scoped(mut reply: HttpResponse) -> HttpResponse {
    reply.headers_mut().insert(SCOPE.clone(), HeaderValue::from_static("region"));
    reply
}

/// Adds that a condition was checked where it is decided for the whole cluster.
pub(crate) fn scoped_globally(mut reply: HttpResponse) -> HttpResponse {
    reply.headers_mut().insert(SCOPE.clone(), HeaderValue::from_static("global"));
    reply
}

/// Says of a checked condition that it was decided for the whole cluster.
pub(crate) fn widen_scope(reply: &mut HttpResponse) {
    if let Some(scope) = reply.headers_mut().get_mut(&SCOPE) {
        *scope = HeaderValue::from_static("global");
    }
}
