//! Parses the address of a region's listener: `http://host:port` or `https://host:port`.

use core::fmt;
use core::str::FromStr;

use ureq::http::Uri;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// `None` if the address leaves it open.
    scheme: Option<&'static str>,
    host: String,
    port: u16,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AddressError {
    #[error("expected a URL such as http://127.0.0.1:7401")]
    Malformed,
    /// The scheme is neither http nor https.
    #[error("{scheme} is not supported; use http or https")]
    Scheme { scheme: String },
    /// Something follows the port, or a user precedes the host.
    #[error("expected only http://HOST:PORT, without a user, path or query")]
    ExtraParts,
}

const HTTP: &str = "http";
const HTTPS: &str = "https";

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let whole = if text.contains("://") { text.to_owned() } else { format!("{HTTP}://{text}") };
        let uri: Uri = whole.parse().map_err(|_| AddressError::Malformed)?;
        let (scheme, default_port) = match uri.scheme_str().unwrap_or_default() {
            HTTP => (text.contains("://").then_some(HTTP), 80),
            HTTPS => (Some(HTTPS), 443),
            scheme => return Err(AddressError::Scheme { scheme: scheme.to_owned() }),
        };
        let authority = uri.authority().ok_or(AddressError::Malformed)?;
        let has_user = authority.as_str().contains('@');
        if has_user || uri.path() != "/" || uri.query().is_some() {
            return Err(AddressError::ExtraParts);
        }
        let port = match authority.port() {
            Some(port) => port.as_u16(),
            None if authority.as_str() == authority.host() => default_port,
            None => return Err(AddressError::Malformed),
        };
        Ok(Self { scheme, host: authority.host().to_owned(), port })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}:{}", self.scheme.unwrap_or(HTTP), self.host, self.port)
    }
}

impl Address {
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the address with the next port, which is the admin listener's default.
    pub(crate) fn next_port(&self) -> Self {
        Self { port: self.port.wrapping_add(1), ..self.clone() }
    }

    /// Returns the address with https, if it has no scheme and `has_ca`.
    pub(crate) fn or_https_if(&self, has_ca: bool) -> Self {
        Self { scheme: self.scheme.or(has_ca.then_some(HTTPS)), ..self.clone() }
    }

    pub(super) fn is_https(&self) -> bool {
        self.scheme == Some(HTTPS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, AddressError> {
        text.parse::<Address>().map(|address| address.to_string())
    }

    #[test]
    fn a_host_and_a_port_are_enough() {
        for (text, address) in [
            ("http://127.0.0.1:7401", "http://127.0.0.1:7401"),
            ("localhost:7411/", "http://localhost:7411"),
            ("http://[::1]:7401/", "http://[::1]:7401"),
            ("https://db.example", "https://db.example:443"),
            ("db.example", "http://db.example:80"),
        ] {
            assert_eq!(read(text).as_deref(), Ok(address), "{text}");
        }
    }

    #[test]
    fn unsupported_url_parts_are_refused() {
        let scheme = AddressError::Scheme { scheme: "ftp".to_owned() };
        assert_eq!(read("ftp://localhost:1"), Err(scheme));
        for text in ["http://localhost:1/v1", "http://me@localhost:1", "localhost:1?x=1"] {
            assert_eq!(read(text), Err(AddressError::ExtraParts), "{text}");
        }
        for text in ["", "http://", "localhost:", "localhost:99999", "a b"] {
            assert!(read(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_admin_listener_defaults_to_the_next_port() {
        let api: Address = "http://[::1]:7411".parse().unwrap();
        assert_eq!(api.next_port().to_string(), "http://[::1]:7412");
    }
}
