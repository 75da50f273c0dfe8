//! The host check protects the admin listener from requests that a browser was tricked into sending.
//!
//! A cross-site request has a foreign `Origin`, and DNS rebinding gives a foreign `Host`. Programs send no
//! `Origin` and call the listener by its address. Names other than `localhost`, such as a proxy's, must be in
//! `admin.hosts_allowed`. Their pages may then call from the scheme's default port or the called one.

use core::net::{IpAddr, Ipv6Addr};

use actix_web::http::header::{self, HeaderMap};
use tombolo_settings::HostName;

use crate::http::connections::ClientConnection;
use crate::problem::{Problem, excerpt};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HostAndPort<'a> {
    host: &'a str,
    port: Option<u16>,
}

/// Refuses a request whose `Host` or `Origin` is not this listener's.
pub(crate) fn check(
    headers: &HeaderMap,
    connection: &ClientConnection,
    names: &[HostName],
) -> Result<(), Problem> {
    check_at(headers, (connection.own_host(), if connection.is_tls { 443 } else { 80 }), names)
}

fn check_at(
    headers: &HeaderMap,
    (listener, default_port): (IpAddr, u16),
    names: &[HostName],
) -> Result<(), Problem> {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let host = text(header::HOST).unwrap_or_default();
    let called = HostAndPort::parse(host);
    let listener = match called.and_then(HostAndPort::ip) {
        // A wildcard listener accepts any address, because DNS rebinding needs a name.
        Some(ip) if listener.is_unspecified() => ip,
        _ => listener,
    };
    let called = called.filter(|called| called.is_own(listener) || called.is_among(names));
    let called = called.ok_or_else(|| Problem::ForeignHost { host: excerpt(host) })?;
    let Some(origin) = text(header::ORIGIN) else { return Ok(()) };
    let page = match origin.split_once("://") {
        Some(("http", page)) => HostAndPort::parse(page).map(|page| (page.with_port_or(80), 80)),
        Some(("https", page)) => HostAndPort::parse(page).map(|page| (page.with_port_or(443), 443)),
        _ => None,
    };
    let is_own = |(page, port): (HostAndPort<'_>, u16)| {
        let called_port = called.with_port_or(default_port).port;
        if page.is_among(names) {
            page.port == Some(port) || page.port == called_port
        } else {
            page.is_own(listener) && page.port == called_port
        }
    };
    if page.is_some_and(is_own) {
        Ok(())
    } else {
        Err(Problem::ForeignOrigin { origin: excerpt(origin) })
    }
}

impl<'a> HostAndPort<'a> {
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let host_end = match text.strip_prefix('[') {
            Some(rest) => rest.find(']')? + 2,
            None => text.find(':').unwrap_or(text.len()),
        };
        let (host, port) = text.split_at(host_end);
        let port = match port.strip_prefix(':') {
            Some(port) => Some(port.parse().ok()?),
            None if port.is_empty() => None,
            None => return None,
        };
        Some(Self { host, port })
    }

    fn with_port_or(self, default: u16) -> Self {
        Self { port: self.port.or(Some(default)), ..self }
    }

    pub(super) fn is_among(self, names: &[HostName]) -> bool {
        names.iter().any(|name| self.host.eq_ignore_ascii_case(name.as_str()))
    }

    /// Returns the host's IP address, or `None` for a name.
    pub(super) fn ip(self) -> Option<IpAddr> {
        let v6 = self.host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let ip = match v6 {
            Some(v6) => v6.parse::<Ipv6Addr>().ok().map(IpAddr::V6),
            None => self.host.parse::<IpAddr>().ok().filter(IpAddr::is_ipv4),
        };
        ip.map(|ip| ip.to_canonical())
    }

    pub(super) fn is_loopback(self) -> bool {
        self.ip().is_some_and(|ip| ip.is_loopback()) || self.host.eq_ignore_ascii_case("localhost")
    }

    fn is_own(self, listener: IpAddr) -> bool {
        self.is_loopback() || self.ip() == Some(listener.to_canonical())
    }
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;

    use super::*;

    fn code(host: Option<&'static str>, origin: Option<&'static str>) -> &'static str {
        code_at("10.0.0.5", host, origin)
    }

    fn code_at(
        listener: &str,
        host: Option<&'static str>,
        origin: Option<&'static str>,
    ) -> &'static str {
        let mut headers = HeaderMap::new();
        for (name, value) in [(header::HOST, host), (header::ORIGIN, origin)] {
            if let Some(value) = value {
                headers.insert(name, HeaderValue::from_static(value));
            }
        }
        let names = ["db.example".parse().unwrap()];
        let checked = check_at(&headers, (listener.parse().unwrap(), 80), &names);
        checked.err().map_or("ok", |problem| problem.entry().code)
    }

    #[test]
    fn the_listeners_own_address_is_accepted() {
        for host in
            ["localhost:7402", "LOCALHOST", "127.0.0.1:7402", "127.1.2.3", "[::1]:7402", "10.0.0.5"]
        {
            assert_eq!(code(Some(host), None), "ok", "{host}");
        }
    }

    #[test]
    fn another_name_is_refused_wherever_it_points() {
        for host in [
            "",
            "evil.example",
            "evil.example:7402",
            "localhost.evil.example",
            "10.0.0.6:7402",
            "127.0.0.1.evil.example",
            "evil@localhost",
            "localhost:x",
            "[::1",
            "[::1]x",
            "::1",
            "[127.0.0.1]",
        ] {
            assert_eq!(code(Some(host), None), "foreign_host", "{host}");
        }
        assert_eq!(code(None, None), "foreign_host");
    }

    #[test]
    fn a_wildcard_listener_accepts_any_address_and_its_own_pages() {
        for listener in ["0.0.0.0", "::"] {
            for (host, own, foreign) in [
                ("10.0.0.6:7402", "http://10.0.0.6:7402", "http://10.0.0.7:7402"),
                ("[fd00::1]:7402", "http://[fd00::1]:7402", "http://10.0.0.6:7402"),
                ("localhost:7402", "http://127.0.0.1:7402", "http://10.0.0.6:7402"),
            ] {
                assert_eq!(code_at(listener, Some(host), None), "ok", "{host}");
                assert_eq!(code_at(listener, Some(host), Some(own)), "ok", "{own}");
                let refused = code_at(listener, Some(host), Some(foreign));
                assert_eq!(refused, "foreign_origin", "{foreign}");
            }
            assert_eq!(code_at(listener, Some("evil.example:7402"), None), "foreign_host");
        }
    }

    #[test]
    fn an_allowed_name_is_accepted_as_host_and_origin() {
        for host in ["db.example", "DB.example:7402"] {
            assert_eq!(code(Some(host), None), "ok", "{host}");
            for origin in ["https://db.example", "http://db.example"] {
                assert_eq!(code(Some(host), Some(origin)), "ok", "{origin}");
            }
        }
        let (host, rewritten) = (Some("db.example:7402"), Some("127.0.0.1:7402"));
        assert_eq!(code(host, Some("https://db.example:7402")), "ok");
        assert_eq!(code(rewritten, Some("https://db.example")), "ok");
        for origin in ["https://db.example:8443", "https://a.db.example", "https://evil.example"] {
            assert_eq!(code(host, Some(origin)), "foreign_origin", "{origin}");
        }
    }

    #[test]
    fn only_pages_of_this_listener_may_call() {
        let host = Some("127.0.0.1:7402");
        for origin in ["http://127.0.0.1:7402", "http://localhost:7402", "http://[::1]:7402"] {
            assert_eq!(code(host, Some(origin)), "ok", "{origin}");
        }
        assert_eq!(code(Some("localhost"), Some("http://localhost")), "ok");
        for origin in [
            "null",
            "",
            "http://evil.example",
            "http://evil.example:7402",
            "http://localhost",
            "http://localhost:3000",
            "https://localhost",
            "file://localhost:7402",
            "localhost:7402",
        ] {
            assert_eq!(code(host, Some(origin)), "foreign_origin", "{origin}");
        }
    }
}
