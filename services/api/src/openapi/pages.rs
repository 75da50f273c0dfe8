//! These handlers serve the root page and the API reference. Both work offline: they load nothing from
//! other sites.

use std::net::SocketAddr;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderName, HeaderValue};
use tombolo_settings::{Listener, TlsMode};

use crate::http::route::ListenerKind;
use crate::request::context::ApiContext;

const DOCS: &str = include_str!("pages/docs.html");
const DOCS_SCRIPT: &str = include_str!("pages/docs.js");

/// The page may use only its own script, style and listener.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; \
                      connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'";

/// Answers `GET /` with links to the reference and the console. The page is short enough to read with curl.
pub(crate) fn root(cx: &ApiContext, listener: ListenerKind, admin: SocketAddr) -> HttpResponse {
    let scheme = if cx.region.access().tls().mode(Listener::Admin) == TlsMode::Off {
        "http"
    } else {
        "https"
    };
    let region = cx.region.name();
    let prefix = &cx.responses.prefix;
    let docs = link(prefix, "docs");
    let console = console_link(listener, admin, scheme, prefix);
    let page = format!(
        r#"<!doctype html>
<html lang="en">
<meta name="color-scheme" content="light dark">
<title>Tombolo</title>
<h1>Tombolo region {region}</h1>
<p>API reference: {docs}</p>
<p>Console: {console}</p>
"#
    );
    respond(cx, "text/html; charset=utf-8", &page)
}

/// A relative link works below a proxy's prefix, but would leave the space from `/spaces/eu`.
fn link(prefix: &str, page: &str) -> String {
    let path = format!("{prefix}/{page}");
    let target = if prefix.is_empty() { page } else { &path };
    format!(r#"<a href="{target}">{path}</a>"#)
}

fn console_link(listener: ListenerKind, admin: SocketAddr, scheme: &str, prefix: &str) -> String {
    match listener {
        ListenerKind::Admin => link(prefix, "console"),
        // A wildcard address names no host to link to.
        ListenerKind::Api if admin.ip().is_unspecified() => {
            format!("{prefix}/console on the admin listener, port {} of this host", admin.port())
        }
        ListenerKind::Api => {
            let url = format!("{scheme}://{admin}{prefix}/console");
            format!(r#"<a href="{url}">{url}</a>, on the admin listener"#)
        }
    }
}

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
    fn a_wildcard_admin_listener_is_named_by_its_port() {
        let link = console_link(ListenerKind::Api, "0.0.0.0:7402".parse().unwrap(), "http", "");
        assert_eq!(link, "/console on the admin listener, port 7402 of this host");
    }

    #[test]
    fn nothing_in_a_page_comes_from_elsewhere() {
        for (page, text) in [("docs.html", DOCS), ("docs.js", DOCS_SCRIPT)] {
            for outside in ["http://", "https://", "src=\"//", "@import", "url(", "innerHTML"] {
                assert!(!text.contains(outside), "{page:?} has {outside}");
            }
        }
    }
}
