//! These handlers serve the API reference. It loads nothing from other sites, so it works offline.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderName, HeaderValue};

use crate::request::context::ApiContext;

const DOCS: &str = include_str!("pages/docs.html");
const DOCS_SCRIPT: &str = include_str!("pages/docs.js");

/// The page may use only its own script, style and listener.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; \
                      connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'";

/// Answers `GET /docs`. The page uses relative links, so it works below a proxy's prefix.
pub(crate) fn docs(cx: &ApiContext) -> HttpResponse {
    respond(cx, "text/html; charset=utf-8", DOCS)
}

/// Answers `GET /docs.js`.
pub(crate) fn docs_script(cx: &ApiContext) -> HttpResponse {
    respond(cx, "text/javascript; charset=utf-8", DOCS_SCRIPT)
}

fn respond(cx: &ApiContext, content_type: &'static str, text: &str) -> HttpResponse {
    let content_type = HeaderValue::from_static(content_type);
    let mut reply = cx.responses.reply(StatusCode::OK, content_type, text.into());
    let rules: [(HeaderName, &'static str); 4] = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-cache"),
    ];
    for (name, value) in rules {
        reply.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    reply
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_page_comes_from_elsewhere() {
        for (page, text) in [("docs.html", DOCS), ("docs.js", DOCS_SCRIPT)] {
            for outside in ["http://", "https://", "src=\"//", "@import", "url(", "innerHTML"] {
                assert!(!text.contains(outside), "{page:?} has {outside}");
            }
        }
    }
}
