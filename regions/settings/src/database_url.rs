//! The URL of a database, in libpq's form. Only [`DatabaseUrl::reveal`] shows its credentials and parameters.

use std::fmt;
use std::str::FromStr;

use super::PeerAddress;
use super::field::words;

const PORT: u16 = 5_432;

/// The protection of a connection to the database, in libpq's words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SslMode {
    /// Plain text.
    Disable,
    /// Like `Require` if the server offers TLS, and plain text otherwise.
    Prefer,
    /// TLS. The certificate is checked only if a file of authorities is given.
    Require,
    /// TLS, with a certificate from a trusted authority.
    VerifyCa,
    /// TLS, with a certificate from a trusted authority that names the host.
    VerifyFull,
}

words!(SslMode: Disable = "disable", Prefer = "prefer", Require = "require", VerifyCa = "verify-ca",
    VerifyFull = "verify-full");

/// The address of a database, with the credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseUrl {
    text: String,
    hosts: Vec<PeerAddress>,
    database: String,
    ssl_mode: Option<SslMode>,
}

/// A text that is not a database's URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected {}", DatabaseUrl::FORM)]
pub struct DatabaseUrlError;

impl DatabaseUrl {
    pub(super) const FORM: &'static str = "postgres://USER[:PASSWORD]@HOST[:PORT][,HOST[:PORT]]/DATABASE \
        with up to 16 hosts and percent-encoded credentials; its parameters may be sslmode (disable, prefer, \
        require, verify-ca or verify-full), options, application_name and target_session_attrs=read-write";

    /// Returns the whole URL, with the password.
    pub fn reveal(&self) -> &str {
        &self.text
    }

    /// Returns the servers. There is at least one.
    pub fn hosts(&self) -> &[PeerAddress] {
        &self.hosts
    }

    /// Returns the parameter `sslmode`.
    pub fn ssl_mode(&self) -> Option<SslMode> {
        self.ssl_mode
    }

    fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix("postgres://").or(text.strip_prefix("postgresql://"))?;
        // A delimiter in a password would make a part of it pass for something that may be shown.
        let (credentials, rest) = rest.split_once('@').unwrap_or(("", rest));
        if credentials.contains(['/', '?']) || rest.contains('@') || text.contains(char::is_control)
        {
            return None;
        }
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, database) = rest.split_once('/').unwrap_or((rest, ""));
        let address = |host: &str| host.parse().or_else(|_| format!("{host}:{PORT}").parse()).ok();
        let hosts: Vec<_> = hosts.split(',').map(address).collect::<Option<_>>()?;
        let mut ssl_mode = None;
        for parameter in query.split_terminator('&') {
            match parameter.split_once('=')? {
                ("sslmode", word) => ssl_mode = Some(word.parse().ok()?),
                ("options" | "application_name", _) | ("target_session_attrs", "read-write") => {}
                _ => return None,
            }
        }
        (hosts.len() <= 16).then(|| Self {
            text: text.into(),
            hosts,
            database: database.into(),
            ssl_mode,
        })
    }
}

impl FromStr for DatabaseUrl {
    type Err = DatabaseUrlError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text).ok_or(DatabaseUrlError)
    }
}

/// Shows only the hosts and the database.
impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts: Vec<_> = self.hosts.iter().map(PeerAddress::to_string).collect();
        write!(f, "postgres://{}/{}", hosts.join(","), self.database)
    }
}

impl fmt::Debug for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
