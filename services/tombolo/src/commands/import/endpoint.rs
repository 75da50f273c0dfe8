//! Parses the URL of a Redis server. No error repeats it, because it may hold a password.

use std::path::{Path, PathBuf};
use std::time::Duration;

use percent_encoding::percent_decode_str;
use url::Url;

use crate::client::ANSWER_TIMEOUT;
use crate::failure::CliError;

const PORT_DEFAULT: u16 = 6379;

pub(super) struct RedisEndpoint {
    /// The scheme, the host and the port.
    pub(super) url: String,
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) has_tls: bool,
    pub(super) ca: Option<PathBuf>,
    pub(super) user: Vec<u8>,
    pub(super) password: Vec<u8>,
    pub(super) database: Option<u32>,
    /// The longest wait for a read or a write.
    pub(super) timeout: Duration,
}

impl RedisEndpoint {
    pub(super) fn parse(what: &str, text: &str, ca: Option<&Path>) -> Result<Self, CliError> {
        Self::read(text, ca).ok_or_else(|| CliError::Usage {
            detail: format!(
                "{what} must look like redis://[USER:PASSWORD@]HOST[:PORT][/DB], with a \
                 percent-encoded password"
            ),
        })
    }

    fn read(text: &str, ca: Option<&Path>) -> Option<Self> {
        let implied = if ca.is_some() { "rediss" } else { "redis" };
        let (scheme, rest) = text.split_once("://").unwrap_or((implied, text));
        if !matches!(scheme, "redis" | "rediss") || rest.contains(['?', '#']) {
            return None;
        }
        let url = Url::parse(&format!("{scheme}://{rest}")).ok()?;
        let host = url.host_str()?;
        let port = url.port().unwrap_or(PORT_DEFAULT);
        // As in redis-cli, a single word before the `@` is the password.
        let (user, password) =
            url.password().map_or(("", url.username()), |it| (url.username(), it));
        let database = url.path().strip_prefix('/').filter(|number| !number.is_empty());
        Some(Self {
            url: format!("{scheme}://{host}:{port}"),
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            has_tls: scheme == "rediss",
            ca: ca.map(Path::to_owned),
            user: percent_decode_str(user).collect(),
            password: percent_decode_str(password).collect(),
            database: database.map(str::parse).transpose().ok()?,
            timeout: ANSWER_TIMEOUT,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_its_parts_and_is_shown_without_credentials() {
        for (text, expected) in [
            ("h", ("redis://h:6379", "h", &b""[..], &b""[..], None)),
            ("redis://p@h/", ("redis://h:6379", "h", b"", b"p", None)),
            ("rediss://u:a%2F+@[::1]:7/3", ("rediss://[::1]:7", "::1", b"u", b"a/+", Some(3))),
        ] {
            let it = RedisEndpoint::read(text, None).unwrap();
            assert_eq!((&*it.url, &*it.host, &*it.user, &*it.password, it.database), expected);
        }
        for text in ["", "http://h", "redis://h/x", "redis://h?db=1", "redis://u:12#4@h", "u:1/2@h"]
        {
            assert!(RedisEndpoint::read(text, None).is_none(), "{text}");
        }
    }
}
