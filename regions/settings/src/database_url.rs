//! The URL of a database, in libpq's form. Only [`DatabaseUrl::reveal`] shows its credentials and parameters.
//!
//! Operators try a URL with `psql`, and expect it to work here. The driver's parser lacks the `verify-*` modes, the
//! certificates, `.pgpass` and the variables, and libpq would bring `OpenSSL` into a static binary. So the parser is
//! our own.
//!
//! Each part of a URL is another spelling of a parameter: `postgres://u@h/d` means
//! `postgres://?user=u&host=h&dbname=d`. No error quotes a value, because a stray delimiter can move a part of the
//! password anywhere.

mod hosts;
mod options;
mod parameters;
#[cfg(test)]
mod tests;
mod tls;

use std::fmt;
use std::str::FromStr;

use percent_encoding::percent_decode_str;

pub use hosts::DatabaseHost;
pub use options::{ConnectOptions, DatabaseAccount, TcpOptions};
use parameters::ParameterValues;
pub use tls::{ChannelBinding, RootCertificates, SslMode, SslNegotiation, SslOptions};

use super::error::readable;

/// The address of a database, with the credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct DatabaseUrl {
    text: String,
    values: ParameterValues,
    /// True if a host stands before the path. No variable leads such a URL to another server.
    has_authority: bool,
}

/// The reason why a database's URL, or a variable that completes it, is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseUrlError {
    /// The text is no URL of PostgreSQL.
    #[error("the URL does not begin with postgres:// or postgresql://")]
    Scheme,
    /// The end of the password is unclear.
    #[error("the URL has a stray character; percent-encode each @, / and ? in a name or password")]
    Delimiter,
    /// libpq has no such parameter.
    #[error("the parameter {0} is unknown")]
    Unknown(String),
    /// The parameter at this position, from 1, is unknown, and its name may be secret.
    #[error(
        "parameter number {0} is unknown; if it is a part of the password, percent-encode that"
    )]
    UnknownAt(usize),
    /// libpq has this parameter or variable, and we lack it.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// A value is wrong, or we lack it.
    #[error("{name} must be {expected}")]
    Invalid {
        /// The parameter or variable.
        name: &'static str,
        /// The allowed values.
        expected: String,
    },
}

impl DatabaseUrl {
    pub(super) const FORM: &'static str = "postgres://[USER[:PASSWORD]@][HOST[:PORT],...][/DATABASE][?NAME=VALUE&...] \
        with libpq's usual parameters";

    /// Returns the whole URL, with the password.
    pub fn reveal(&self) -> &str {
        &self.text
    }
}

impl FromStr for DatabaseUrl {
    type Err = DatabaseUrlError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let rest = text.strip_prefix("postgres://").or(text.strip_prefix("postgresql://"));
        let rest = rest.ok_or(DatabaseUrlError::Scheme)?;
        let (credentials, rest) = match rest.split_once('@') {
            Some((credentials, rest)) if !credentials.contains('/') => (credentials, rest),
            _ => ("", rest),
        };
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let (location, query) = rest.split_once('?').unwrap_or((rest, ""));
        let is_query =
            user.contains('?') || password.contains('?') && password.contains("password=");
        if is_query || location.contains('@') || text.contains(char::is_control) {
            return Err(DatabaseUrlError::Delimiter);
        }
        let (authority, database) = location.split_once('/').unwrap_or((location, ""));
        let (hosts, ports): (Vec<_>, Vec<_>) = authority.split(',').map(split_port).unzip();
        let hosts = hosts.join(",");
        let ports = ports.join(",");
        let mut values = ParameterValues::default();
        for (name, value) in [
            ("user", user),
            ("password", password),
            ("host", &hosts),
            ("port", &ports),
            ("dbname", database),
        ] {
            if !value.is_empty() {
                values.set(name, percent_decode_str(value).collect())?;
            }
        }
        read_query(query, &mut values)?;
        if values.text("host").is_some() {
            hosts::list(&values)?;
        }
        let is_socket = values.text("host").is_none_or(hosts::is_socket);
        Ok(Self { text: text.into(), values, has_authority: !hosts.is_empty() && !is_socket })
    }
}

/// Splits `host:port` or `[host]:port`. Either part may be empty.
fn split_port(address: &str) -> (&str, &str) {
    let Some(rest) = address.strip_prefix('[') else {
        return address.split_once(':').unwrap_or((address, ""));
    };
    let parts = rest.split_once("]:").or(rest.strip_suffix(']').map(|host| (host, "")));
    parts.filter(|(host, _)| !host.is_empty()).unwrap_or((address, ""))
}

fn read_query(query: &str, values: &mut ParameterValues) -> Result<(), DatabaseUrlError> {
    let mut follows_password = false;
    for (index, pair) in query.split_terminator('&').enumerate() {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let name = percent_decode_str(name).decode_utf8_lossy();
        let result = match (&*name, value) {
            ("ssl", "true") | ("requiressl", "1") => values.set("sslmode", b"require".into()),
            ("requiressl", "0") => values.set("sslmode", b"prefer".into()),
            _ if !pair.contains('=') => Err(DatabaseUrlError::Unknown(readable(&name, 40))),
            _ => values.set(&name, percent_decode_str(value).collect()),
        };
        match result {
            Err(DatabaseUrlError::Unknown(_)) if follows_password || query.contains('@') => {
                return Err(DatabaseUrlError::UnknownAt(index + 1));
            }
            result => result?,
        }
        follows_password = name == "password";
    }
    Ok(())
}

/// Shows only the hosts and the database, as far as the URL has them.
impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = hosts::list(&self.values).unwrap_or_default();
        let named = hosts.iter().filter(|host| !host.name.is_empty());
        let hosts: Vec<_> = named.map(|host| host.to_string().replace('/', "%2F")).collect();
        let database = self.values.text("dbname").unwrap_or_default();
        write!(f, "postgres://{}/{}", hosts.join(","), database.escape_debug())
    }
}

impl fmt::Debug for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Returns the password of the first line that matches the host, port, database and user in `login`.
///
/// libpq's password file has lines of `host:port:database:user:password`. A field `*` matches anything, and a
/// backslash escapes the next byte.
pub fn password_in_passfile(file: &[u8], login: [&str; 4]) -> Option<Vec<u8>> {
    let mut lines = file.split(|byte| *byte == b'\n').filter(|line| !line.starts_with(b"#"));
    lines.find_map(|line| {
        let mut rest = line.strip_suffix(b"\r").unwrap_or(line);
        for wanted in login {
            let (field, after) = first_field(rest);
            if !rest.starts_with(b"*:") && field != wanted.as_bytes() {
                return None;
            }
            rest = after?;
        }
        Some(first_field(rest).0)
    })
}

/// Returns the field without its escapes, and what follows its colon.
fn first_field(mut rest: &[u8]) -> (Vec<u8>, Option<&[u8]>) {
    let mut field = Vec::new();
    loop {
        match rest {
            [] => return (field, None),
            [b':', after @ ..] => return (field, Some(after)),
            [b'\\', byte, after @ ..] | [byte, after @ ..] => {
                field.push(*byte);
                rest = after;
            }
        }
    }
}
