//! `[security]` and `[tls]` protect the listeners. Everything is off by default, as in earlier releases.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::field::{words, written_as_text};
use super::reference::Allowed;
use super::section::{range, section};
use super::{FirstToken, Settings, SettingsError};

pub(super) const FILE: Allowed = Allowed::Form("a path, or an empty string for none");
pub(super) const FLAG: Allowed = Allowed::Form("true or false");
const FIRST_TOKEN: Allowed =
    Allowed::Form("the text that `tombolo init` wrote, or an empty string for none");
const MODE: Allowed = Allowed::OneOf(TlsMode::WORDS);

/// One of a region's sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Listener {
    /// The socket for applications.
    Api,
    /// The socket for operators.
    Admin,
    /// The socket for other regions.
    Replication,
    /// The optional socket for Redis clients.
    Redis,
    /// The optional socket that serves only Sentinel's commands.
    Sentinel,
}

/// A listener's use of TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsMode {
    /// Plain text only.
    Off,
    /// TLS or plain text, on one port. It protects nothing, and serves the change between the other two.
    Optional,
    /// TLS only.
    Required,
}

words!(TlsMode: Off = "off", Optional = "optional", Required = "required");
written_as_text!(TlsMode);

section! {
    /// The authentication of clients.
    "security" Security {
        /// If true, the region refuses to start while a listener beyond loopback is unprotected. A listener
        /// is protected if it requires TLS; those for clients also need security.tokens.
        "required" required: bool [None] = false, FLAG;
        /// If true, every request but /livez and /readyz needs a token or a JWT, and the console a login.
        "tokens" tokens: bool [None] = false, FLAG;
        /// The hash of a new cluster's first token, which may do everything. Delete it once the cluster runs:
        /// the token stays valid until it is revoked.
        "first_token_hash" first_token_hash: Option<FirstToken> [None] = None, FIRST_TOKEN;
        /// The most requests a second that one token may send to this region, unless it has a limit of its
        /// own. 0 means no limit.
        "token_requests_per_s_max" token_requests_per_s_max: u32 [Count] = 0, range(0, 10_000_000);
        /// The most connections that one token may hold to this region, unless it has a limit of its own. 0
        /// means no limit.
        "token_connections_max" token_connections_max: u32 [Count] = 0, range(0, 1_000_000);
    }
}

section! {
    /// The encryption of connections. SIGHUP reloads this section, and changed files are reloaded by themselves.
    "tls" TlsSettings {
        /// TLS between regions, with a certificate on both sides. With `optional`, a region also accepts
        /// plain text, and falls back to it.
        "replication" replication: TlsMode [None] = TlsMode::Off, MODE;
        /// TLS on the API, Redis and Sentinel listeners. With `optional`, their ports also serve plain text.
        "api" api: TlsMode [None] = TlsMode::Off, MODE;
        /// HTTPS on the admin listener. With `optional`, the port also serves plain HTTP.
        "admin" admin: TlsMode [None] = TlsMode::Off, MODE;
        /// The PEM file of the CAs whose certificates other regions may show.
        "ca_file" ca_file: Option<PathBuf> [None] = None, FILE;
        /// The PEM file of this region's certificate, followed by any intermediate ones.
        "cert_file" cert_file: Option<PathBuf> [None] = None, FILE;
        /// The PEM file of this region's private key.
        "key_file" key_file: Option<PathBuf> [None] = None, FILE;
        /// The certificate for HTTPS, if that of the region does not serve.
        "https_cert_file" https_cert_file: Option<PathBuf> [None] = None, FILE;
        /// The private key of the certificate for HTTPS.
        "https_key_file" https_key_file: Option<PathBuf> [None] = None, FILE;
    }
}

impl Listener {
    /// All listeners, in the order of their discriminants.
    pub const ALL: [Self; 5] =
        [Self::Api, Self::Admin, Self::Replication, Self::Redis, Self::Sentinel];

    /// Returns its key in `[listen]`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Admin => "admin",
            Self::Replication => "replication",
            Self::Redis => "redis",
            Self::Sentinel => "sentinel",
        }
    }

    /// Returns the settings that protect it.
    pub fn protection(self) -> &'static str {
        match self {
            Self::Api | Self::Redis | Self::Sentinel => {
                "tls.api = \"required\" and security.tokens = true"
            }
            Self::Admin => "tls.admin = \"required\" and security.tokens = true",
            Self::Replication => "tls.replication = \"required\"",
        }
    }
}

impl TlsSettings {
    /// Returns the mode of `listener`.
    pub fn mode(&self, listener: Listener) -> TlsMode {
        match listener {
            Listener::Api | Listener::Redis | Listener::Sentinel => self.api,
            Listener::Admin => self.admin,
            Listener::Replication => self.replication,
        }
    }

    /// Returns true if the API or the admin listener serves HTTPS.
    pub fn serves_https(&self) -> bool {
        self.api != TlsMode::Off || self.admin != TlsMode::Off
    }
}

impl Settings {
    /// Returns the address of `listener`, unless it is off.
    pub fn address(&self, listener: Listener) -> Option<SocketAddr> {
        match listener {
            Listener::Api => Some(self.listen.api),
            Listener::Admin => Some(self.listen.admin),
            Listener::Replication => Some(self.listen.replication),
            Listener::Redis => self.listen.redis,
            Listener::Sentinel => self.listen.sentinel,
        }
    }

    /// Returns the listeners that other machines can use without proving who they are, or in plain text.
    ///
    /// A witness serves no applications, and its admin listener only answers health checks and metrics.
    pub fn unprotected(&self) -> Vec<Listener> {
        let is_unprotected = |listener: &Listener| {
            let has_clients = *listener != Listener::Replication;
            let is_open = self.tls.mode(*listener) != TlsMode::Required
                || has_clients && !self.security.tokens;
            let is_local =
                self.address(*listener).is_none_or(|it| it.ip().to_canonical().is_loopback());
            is_open && !is_local && !(has_clients && self.is_witness())
        };
        Listener::ALL.into_iter().filter(is_unprotected).collect()
    }

    pub(super) fn check_security(&self) -> Result<(), SettingsError> {
        let tls = &self.tls;
        let has_peers = tls.replication != TlsMode::Off;
        let needs_own = has_peers || tls.serves_https() && tls.https_cert_file.is_none();
        for (key, file, is_needed, by) in [
            ("tls.ca_file", &tls.ca_file, has_peers, "tls.replication"),
            ("tls.cert_file", &tls.cert_file, needs_own, "TLS"),
            ("tls.key_file", &tls.key_file, needs_own, "TLS"),
            (
                "tls.https_key_file",
                &tls.https_key_file,
                tls.https_cert_file.is_some(),
                "its certificate",
            ),
            ("tls.https_cert_file", &tls.https_cert_file, tls.https_key_file.is_some(), "its key"),
        ] {
            if is_needed && file.is_none() {
                return Err(SettingsError::NeededBy { key, by });
            }
        }
        self.jwt.check(self.security.tokens)?;
        match self.unprotected().first().and_then(|it| Some((*it, self.address(*it)?))) {
            Some((listener, address)) if self.security.required => {
                Err(SettingsError::Unprotected { listener, address })
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const FILES: &str = "ca_file = 'a'\ncert_file = 'b'\nkey_file = 'c'";

    fn load(text: &str) -> Result<Settings, String> {
        let text = format!("region = {{ name = 'a', data_dir = '/a' }}\n{text}");
        Settings::parse(&text, Path::new("a.toml"), []).map_err(|error| error.to_string())
    }

    #[test]
    fn a_listener_beyond_loopback_needs_tls_and_tokens() {
        let listen = "[listen]\napi = '0.0.0.0:1'\nadmin = '[::1]:2'\nreplication = '10.0.0.1:3'";
        let unprotected = |mode: &str, tokens: bool| {
            let tls = format!("[tls]\napi = '{mode}'\nreplication = '{mode}'\n{FILES}");
            load(&format!("{listen}\n{tls}\n[security]\ntokens = {tokens}")).unwrap().unprotected()
        };
        assert_eq!(unprotected("off", true), [Listener::Api, Listener::Replication]);
        assert_eq!(unprotected("optional", true), [Listener::Api, Listener::Replication]);
        assert_eq!(unprotected("required", false), [Listener::Api]);
        assert_eq!(unprotected("required", true), []);
    }

    #[test]
    fn required_security_refuses_an_unprotected_listener_and_names_the_remedy() {
        assert!(load("security.required = true").is_ok());
        assert_eq!(
            load("security.required = true\nlisten.admin = '0.0.0.0:2'").unwrap_err(),
            "security.required is true, but listen.admin (0.0.0.0:2) is unprotected beyond loopback; set \
             tls.admin = \"required\" and security.tokens = true"
        );
    }

    #[test]
    fn the_redis_listener_needs_the_protection_of_the_api() {
        let exposed = "security.required = true\nlisten.redis = '0.0.0.0:4'";
        assert_eq!(
            load(exposed).unwrap_err(),
            "security.required is true, but listen.redis (0.0.0.0:4) is unprotected beyond loopback; set \
             tls.api = \"required\" and security.tokens = true"
        );
        let tls = format!("[tls]\napi = 'required'\n{FILES}");
        assert!(load(&format!("{exposed}\n{tls}")).is_err());
        assert!(load(&format!("{exposed}\nsecurity.tokens = true\n{tls}")).is_ok());
    }

    #[test]
    fn the_sentinel_listener_needs_the_protection_of_the_api() {
        let exposed = "listen = { redis = '127.0.0.1:4', sentinel = '0.0.0.0:6' }";
        assert_eq!(load(exposed).unwrap().unprotected(), [Listener::Sentinel]);
    }

    #[test]
    fn a_mode_needs_its_files() {
        let refusal = |text| load(text).unwrap_err();
        assert_eq!(refusal("tls.api = 'optional'"), "tls.cert_file is not set, but TLS needs it");
        assert!(refusal("tls.replication = 'required'").starts_with("tls.ca_file is not set"));
        assert!(refusal("tls.https_cert_file = 'a'").starts_with("tls.https_key_file is not set"));
        assert!(
            load("[tls]\napi = 'required'\nhttps_cert_file = 'a'\nhttps_key_file = 'b'").is_ok()
        );
    }
}
