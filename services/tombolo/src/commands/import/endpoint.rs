//! Parses the URL of a Redis server. No error repeats it, because it may hold a password.

use std::path::PathBuf;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use url::Url;

use crate::client::ANSWER_TIMEOUT;
use crate::failure::CliError;

const PORT_DEFAULT: u16 = 6379;

/// The words for one end of an import.
#[derive(Clone, Copy)]
pub(super) struct End {
    pub(super) name: &'static str,
    /// The argument that has its URL.
    argument: &'static str,
    pub(super) certificate_options: &'static str,
}

impl End {
    pub(super) const SOURCE: Self = Self {
        name: "the source",
        argument: "the source",
        certificate_options: "--source-cert and --source-key",
    };
    pub(super) const TARGET: Self = Self {
        name: "the target",
        argument: "--to",
        certificate_options: "--to-cert and --to-key",
    };
}

/// The PEM files of a connection with TLS.
#[derive(Default)]
pub(super) struct TlsFiles {
    pub(super) ca: Option<PathBuf>,
    /// The client's certificate, and its key.
    pub(super) identity: Option<(PathBuf, PathBuf)>,
}

pub(super) struct RedisEndpoint {
    pub(super) end: End,
    /// The scheme, the host and the port.
    pub(super) url: String,
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) tls: Option<TlsFiles>,
    pub(super) user: Vec<u8>,
    pub(super) password: Vec<u8>,
    pub(super) database: Option<u32>,
    /// The longest wait for a read or a write.
    pub(super) timeout: Duration,
}

impl RedisEndpoint {
    pub(super) fn parse(end: End, text: &str, files: TlsFiles) -> Result<Self, CliError> {
        let End { argument, certificate_options, .. } = end;
        let has_identity = files.identity.is_some();
        let detail = match Self::read(end, text, files) {
            Some(endpoint) if has_identity && endpoint.tls.is_none() => {
                format!("{certificate_options} need TLS, so {argument} must begin with rediss://")
            }
            Some(endpoint) => return Ok(endpoint),
            None => format!(
                "{argument} must look like redis://[USER:PASSWORD@]HOST[:PORT][/DB], with a \
                 percent-encoded password"
            ),
        };
        Err(CliError::Usage { detail })
    }

    fn read(end: End, text: &str, files: TlsFiles) -> Option<Self> {
        let implied =
            if files.ca.is_some() || files.identity.is_some() { "rediss" } else { "redis" };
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
            end,
            url: format!("{scheme}://{host}:{port}"),
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            tls: (scheme == "rediss").then_some(files),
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
            let it = RedisEndpoint::read(End::SOURCE, text, TlsFiles::default()).unwrap();
            assert_eq!((&*it.url, &*it.host, &*it.user, &*it.password, it.database), expected);
        }
        for text in ["", "http://h", "redis://h/x", "redis://h?db=1", "redis://u:12#4@h", "u:1/2@h"]
        {
            assert!(
                RedisEndpoint::read(End::SOURCE, text, TlsFiles::default()).is_none(),
                "{text}"
            );
        }
    }
}
