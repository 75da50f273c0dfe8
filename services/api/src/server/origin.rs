//! Without tokens, only the origin of a web page tells whether it may call.
//!
//! A page of `evil.example` can point that name at a region (DNS rebinding). The browser then takes the region for the
//! page's own site, and sends that name as both `Origin` and `Host`. So a name proves nothing. On both listeners, a
//! request with an `Origin` is served only if that origin is on loopback, is the IP address that it calls, or is listed.

use actix_web::http::header::{self, HeaderMap};
use tombolo_settings::HostName;

use super::cors::Cors;
use super::host_check::HostAndPort;
use crate::problem::{Problem, excerpt};

/// The pages that a listener's settings allow.
#[derive(Clone, Copy, Debug)]
pub(super) enum Listed<'a> {
    /// `http.cors_allow_origins`, for the API listener.
    Origins(&'a Cors),
    /// `admin.hosts_allowed`, for the admin listener.
    Hosts(&'a [HostName]),
}

/// Refuses a page that may not call a region without tokens.
pub(super) fn check(headers: &HeaderMap, listed: Listed<'_>) -> Result<(), Problem> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    let called = host.and_then(HostAndPort::parse).and_then(HostAndPort::ip);
    for origin in headers.get_all(header::ORIGIN) {
        let origin = origin.to_str().unwrap_or_default();
        let page = page(origin);
        let is_called = called.is_some() && page.and_then(HostAndPort::ip) == called;
        if is_called || page.is_some_and(HostAndPort::is_loopback) {
            continue;
        }
        match listed {
            Listed::Origins(cors) if !cors.lists(origin) => {
                return Err(Problem::UnlistedOrigin { origin: excerpt(origin) });
            }
            Listed::Hosts(names) if !page.is_some_and(|page| page.is_among(names)) => {
                return Err(Problem::ForeignOrigin { origin: excerpt(origin) });
            }
            Listed::Origins(_) | Listed::Hosts(_) => {}
        }
    }
    Ok(())
}

/// Returns the host and port of a web page. Other origins, such as `null`, have none.
fn page(origin: &str) -> Option<HostAndPort<'_>> {
    let (scheme, authority) = origin.split_once("://")?;
    let is_web = scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https");
    HostAndPort::parse(authority).filter(|_| is_web)
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;

    use super::*;

    fn is_served(host: &str, origins: &[&str], listed: Listed<'_>) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_str(host).unwrap());
        for origin in origins {
            headers.append(header::ORIGIN, HeaderValue::from_bytes(origin.as_bytes()).unwrap());
        }
        check(&headers, listed).is_ok()
    }

    #[test]
    fn an_unlisted_page_must_be_on_loopback_or_call_its_own_address() {
        let cors = Cors::new(Vec::new());
        for (host, origin, expected) in [
            ("127.0.0.1:7401", "http://localhost:3000", true),
            ("db.example", "HTTPS://LocalHost", true),
            ("localhost:7401", "http://127.8.9.1", true),
            ("localhost:7401", "http://[::1]:3000", true),
            ("localhost:7401", "http://[::ffff:7f00:1]", true),
            ("10.0.0.5:7401", "http://10.0.0.5:7401", true),
            ("10.0.0.5", "https://10.0.0.5:8443", true),
            ("[fd00:0::1]:7401", "http://[FD00::1]:7401", true),
            ("10.0.0.5:7401", "http://10.0.0.6:7401", false),
            ("127.0.0.1:7401", "http://10.0.0.5:7401", false),
            ("[fd00::1]:7401", "http://[fd00::2]:7401", false),
            ("evil.example:7401", "http://evil.example:7401", false),
            ("evil.example:7401", "http://10.0.0.5:7401", false),
            ("127.0.0.1.example", "http://127.0.0.1.example", false),
            ("localhost.example", "http://localhost.example", false),
            ("localhost", "http://evillocalhost", false),
            ("localhost", "http://localhost:80@evil.example", false),
            ("localhost", "http://[::1].example", false),
            ("localhost", "file://localhost", false),
            ("localhost", "localhost", false),
            ("localhost", "http://é.example", false),
            ("localhost", "null", false),
            ("", "", false),
        ] {
            for listed in [Listed::Origins(&cors), Listed::Hosts(&[])] {
                assert_eq!(is_served(host, &[origin], listed), expected, "{origin} at {host}");
            }
        }
    }

    #[test]
    fn each_listener_has_its_own_list() {
        let cors = Cors::new(vec!["https://shop.example".parse().unwrap()]);
        let names = ["db.example".parse().unwrap()];
        for (origins, at_api, at_admin) in [
            (&[][..], true, true),
            (&["https://Shop.example:443"], true, false),
            (&["http://shop.example"], false, false),
            (&["https://DB.example:7402"], false, true),
            (&["http://localhost", "https://evil.example"], false, false),
        ] {
            assert_eq!(is_served("a", origins, Listed::Origins(&cors)), at_api, "{origins:?}");
            assert_eq!(is_served("a", origins, Listed::Hosts(&names)), at_admin, "{origins:?}");
        }
        let all = Cors::new(vec!["*".parse().unwrap()]);
        assert!(is_served("a", &["null"], Listed::Origins(&all)));
    }
}
