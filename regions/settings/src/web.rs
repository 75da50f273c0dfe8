//! `[admin]` and `[telemetry]` control browser access and the export of traces.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::str::FromStr;

use super::coordinates::Coordinates;
use super::field::written_as_text;
use super::listener_url::ListenerUrl;
use super::reference::Allowed;
use super::section::{range, section};
use super::security::FILE;

/// A browser's `Origin`: scheme, host and any non-default port. `*` matches every page. Equivalent spellings
/// compare equal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebOrigin(String);

/// A host's name, without a port: letters, digits, `-` and `.`, in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostName(String);

/// The OpenTelemetry collector that receives traces over HTTP, if any.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OtlpEndpoint {
    /// Nothing is exported.
    Off,
    /// Traces go to this collector.
    Collector {
        /// `http` or `https`.
        scheme: &'static str,
        /// Its host name or IP address, without brackets.
        host: String,
        /// Its port.
        port: u16,
        /// The path that is posted to.
        path: String,
    },
}

/// A malformed origin, host name or endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid origin, host name or endpoint")]
pub struct WebTextError;

const HOST_BYTES_MAX: usize = 253;
const OTLP_PORT: u16 = 4_318;
const OTLP_PATH: &str = "/v1/traces";

pub(super) const ORIGINS: Allowed = Allowed::Form(
    "up to 64 origins (scheme://host or scheme://host:port, without a path), or * for all; \
     comma-separated in an environment variable",
);
const HOSTS: Allowed = Allowed::Form(
    "up to 64 lower-case host names without a port; comma-separated in an environment variable",
);
const ENDPOINT: Allowed = Allowed::Form(
    "http://host, http://host:port or http://host:port/path (defaults: port 4318, path \
     /v1/traces), the same with https (default: port 443), or an empty string for none",
);

impl WebOrigin {
    /// Returns true for the wildcard `*`.
    pub fn is_any(&self) -> bool {
        self.0 == "*"
    }
}

impl HostName {
    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Returns true if `text` is a lower-case scheme (RFC 3986, section 3.1).
fn is_scheme(text: &str) -> bool {
    let is_letter = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b"+-.".contains(&b);
    text.starts_with(|first: char| first.is_ascii_lowercase()) && text.bytes().all(is_letter)
}

fn is_host_name(text: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
    };
    text.len() <= HOST_BYTES_MAX && text.split('.').all(is_label)
}

/// Splits `authority` into host and port, and strips the brackets of an IPv6 host.
pub(super) fn host_and_port(authority: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = if let Some(rest) = authority.strip_prefix('[') {
        let (host, port) = rest.split_once(']')?;
        host.parse::<Ipv6Addr>().ok()?;
        (host, port)
    } else {
        let (host, port) = authority.split_at(authority.find(':').unwrap_or(authority.len()));
        (is_host_name(host) || host.parse::<Ipv4Addr>().is_ok()).then_some(())?;
        (host, port)
    };
    match port.strip_prefix(':') {
        Some(port) => Some((host, Some(port.parse().ok().filter(|port| *port > 0)?))),
        None => port.is_empty().then_some((host, None)),
    }
}

impl FromStr for WebOrigin {
    type Err = WebTextError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "*" {
            return Ok(Self(text.to_owned()));
        }
        let text = text.to_ascii_lowercase();
        let (scheme, authority) = text.split_once("://").ok_or(WebTextError)?;
        let (host, port) = host_and_port(authority).ok_or(WebTextError)?;
        if !is_scheme(scheme) {
            return Err(WebTextError);
        }
        // Browsers send the shortest form of an IPv6 address.
        let host = host.parse().map_or(host.to_owned(), |ip: Ipv6Addr| format!("[{ip}]"));
        let own_port = match scheme {
            "http" => Some(80),
            "https" => Some(443),
            _ => None,
        };
        let port = port.filter(|port| Some(*port) != own_port);
        let port = port.map_or(String::new(), |port| format!(":{port}"));
        Ok(Self(format!("{scheme}://{host}{port}")))
    }
}

impl FromStr for HostName {
    type Err = WebTextError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if is_host_name(text) { Ok(Self(text.to_owned())) } else { Err(WebTextError) }
    }
}

impl FromStr for OtlpEndpoint {
    type Err = WebTextError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.is_empty() {
            return Ok(Self::Off);
        }
        let (scheme, default_port, rest) = match text.split_once("://") {
            Some(("http", rest)) => ("http", OTLP_PORT, rest),
            Some(("https", rest)) => ("https", 443, rest),
            _ => return Err(WebTextError),
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = host_and_port(authority).ok_or(WebTextError)?;
        if !path.bytes().all(|b| b.is_ascii_graphic() && b != b'#') {
            return Err(WebTextError);
        }
        let path = if path.len() > 1 { path } else { OTLP_PATH };
        let host = host.to_owned();
        let path = path.to_owned();
        Ok(Self::Collector { scheme, host, port: port.unwrap_or(default_port), path })
    }
}

impl fmt::Display for WebOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Display for HostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Display for OtlpEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => Ok(()),
            Self::Collector { scheme, host, port, path } if host.contains(':') => {
                write!(f, "{scheme}://[{host}]:{port}{path}")
            }
            Self::Collector { scheme, host, port, path } => {
                write!(f, "{scheme}://{host}:{port}{path}")
            }
        }
    }
}

written_as_text!(OtlpEndpoint);

section! {
    /// The admin listener and the console.
    "admin" Admin {
        /// The URL at which operators reach the admin listener. Other regions' consoles link to it, and its
        /// host is always allowed. If empty, it follows from the member's host, listen.admin and tls.admin.
        "url" url: ListenerUrl [None] = ListenerUrl::default(),
            Allowed::Form("an http or https URL without a path, or an empty string");
        /// Further host names of the admin listener, such as a proxy's. Its own address and loopback are
        /// always allowed. Under any other name, calls that change anything get 403. With security.tokens,
        /// reads get it too.
        "hosts_allowed" hosts_allowed: Vec<HostName> [None] = Vec::new(), HOSTS;
        /// If true, the console refuses every change. The REST calls of the admin listener stay open.
        "console_read_only" console_read_only: bool [None] = false, Allowed::Form("true or false");
        /// The region's position on the console's map. A region named after a known place needs none.
        "coordinates" coordinates: Coordinates [None] = Coordinates::default(),
            Allowed::Form("latitude,longitude in degrees, such as 1.35,103.82, or an empty string");
    }
}

section! {
    /// The export of traces.
    "telemetry" Telemetry {
        /// The OpenTelemetry collector that receives a trace of each write over HTTP or HTTPS.
        "otlp_endpoint" otlp_endpoint: OtlpEndpoint [None] = OtlpEndpoint::Off, ENDPOINT;
        /// The PEM file of the CAs for an https collector. Without it, the system's are trusted.
        "otlp_ca_file" otlp_ca_file: Option<PathBuf> [None] = None, FILE;
        /// The maximum number of traces that wait to be sent. Further ones are dropped and counted.
        "otlp_queue_traces_max" otlp_queue_traces_max: usize [Count] = 4_096, range(1, 1 << 20);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_has_a_scheme_and_a_host_and_no_path() {
        for good in ["*", "http://localhost:3000", "https://a.example", "http://[::1]:8080"] {
            assert_eq!(good.parse::<WebOrigin>().unwrap().to_string(), good);
        }
        for bad in
            ["", "a.example", "https://", "https://a/", "1a://b", "https://a:", "*.b", "null"]
        {
            assert_eq!(bad.parse::<WebOrigin>(), Err(WebTextError), "{bad}");
        }
    }

    #[test]
    fn equivalent_origins_are_equal() {
        let same = |one: &str, other: &str| {
            one.parse::<WebOrigin>().unwrap() == other.parse::<WebOrigin>().unwrap()
        };
        for (one, other) in [
            ("http://a.example:80", "http://a.example"),
            ("https://a.example", "https://a.example:443"),
            ("HTTPS://A.Example", "https://a.example"),
            ("http://[0:0::1]:80", "http://[::1]"),
        ] {
            assert!(same(one, other), "{one} {other}");
        }
        for (one, other) in [
            ("https://a.example", "https://a.example:8443"),
            ("https://a.example:80", "https://a.example"),
            ("http://a.example:443", "https://a.example"),
            ("http://a.example", "https://a.example"),
            ("app://a:80", "app://a"),
        ] {
            assert!(!same(one, other), "{one} {other}");
        }
    }

    #[test]
    fn a_host_is_a_name_without_a_port() {
        assert_eq!("db.example".parse::<HostName>().unwrap().as_str(), "db.example");
        for bad in ["", "a:1", "a..b", "A", "a/b", "http://a"] {
            assert_eq!(bad.parse::<HostName>(), Err(WebTextError), "{bad}");
        }
    }

    #[test]
    fn a_collector_has_a_default_port_and_path() {
        for (given, whole) in [
            ("", ""),
            ("http://collector", "http://collector:4318/v1/traces"),
            ("http://10.0.0.1:9/", "http://10.0.0.1:9/v1/traces"),
            ("https://collector", "https://collector:443/v1/traces"),
            ("http://[::1]/x", "http://[::1]:4318/x"),
        ] {
            assert_eq!(given.parse::<OtlpEndpoint>().unwrap().to_string(), whole);
        }
        for bad in ["collector", "ftp://collector", "http://", "http://a:0", "http://a/b c"] {
            assert_eq!(bad.parse::<OtlpEndpoint>(), Err(WebTextError), "{bad}");
        }
    }
}
