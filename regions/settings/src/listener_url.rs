//! A listener's URL tells people and other regions where they reach it.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use super::field::written_as_text;
use super::security::TlsMode;
use super::web::{HostName, WebOrigin, WebTextError};

/// An `http` or `https` URL without a path, or an empty text for none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListenerUrl(String);

impl ListenerUrl {
    /// Returns this URL if it is set, or else that of `listener` on the host of `member_address`.
    ///
    /// A loopback listener of a remote member has none: elsewhere its address names another machine.
    pub fn or_derived(
        &self,
        member_address: &str,
        listener: SocketAddr,
        tls: TlsMode,
    ) -> Option<Self> {
        if !self.0.is_empty() {
            return Some(self.clone());
        }
        let (host, _) = member_address.rsplit_once(':')?;
        let is_local = host == "localhost"
            || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let url = match tls {
            _ if listener.ip().is_loopback() && !is_local => return None,
            TlsMode::Off if listener.ip().is_unspecified() => {
                format!("http://{host}:{}", listener.port())
            }
            TlsMode::Off => format!("http://{listener}"),
            _ => format!("https://{host}:{}", listener.port()),
        };
        url.parse().ok()
    }

    /// Returns its host, unless that is an IPv6 address.
    pub fn host_name(&self) -> Option<HostName> {
        self.0.split_once("://")?.1.split(':').next()?.parse().ok()
    }
}

impl FromStr for ListenerUrl {
    type Err = WebTextError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.is_empty() {
            return Ok(Self::default());
        }
        let url = text.strip_suffix('/').unwrap_or(text).to_ascii_lowercase();
        url.parse::<WebOrigin>()?;
        let is_http = matches!(url.split_once("://"), Some(("http" | "https", _)));
        is_http.then_some(Self(url)).ok_or(WebTextError)
    }
}

impl fmt::Display for ListenerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

written_as_text!(ListenerUrl);

#[cfg(test)]
mod tests {
    use super::TlsMode::{Off, Required};
    use super::*;

    #[test]
    fn the_url_follows_the_member_and_the_listener_unless_it_is_set() {
        for (set, member, listener, tls, expected) in [
            ("", "eu.example:3", "0.0.0.0:2", Required, Some("https://eu.example:2")),
            ("", "[fd00::1]:3", "[::]:2", Off, Some("http://[fd00::1]:2")),
            ("", "eu.example:3", "10.0.0.1:2", Off, Some("http://10.0.0.1:2")),
            ("", "127.0.0.1:3", "127.0.0.1:2", Off, Some("http://127.0.0.1:2")),
            ("", "eu.example:3", "127.0.0.1:2", Off, None),
            (
                "https://Ops.example/",
                "eu.example:3",
                "127.0.0.1:2",
                Off,
                Some("https://ops.example"),
            ),
        ] {
            let url = set.parse::<ListenerUrl>().unwrap().or_derived(
                member,
                listener.parse().unwrap(),
                tls,
            );
            assert_eq!(url.map(|url| url.to_string()).as_deref(), expected);
        }
    }

    #[test]
    fn a_url_has_only_an_http_scheme_a_host_and_a_port() {
        for bad in ["*", "a:2", "javascript://a", "http://a/console", "http://user:word@a"] {
            assert_eq!(bad.parse::<ListenerUrl>(), Err(WebTextError), "{bad}");
        }
    }
}
