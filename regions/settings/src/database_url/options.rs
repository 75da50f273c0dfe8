//! The `PG*` variables supply what a URL leaves out. For example, `postgres://` takes its host from `PGHOST`.
//!
//! A variable may be meant for another program. So one that we cannot follow is an error only if it would protect the
//! connection or choose the server. Otherwise it is a warning.
//!
//! Such a variable must not lead a region to an empty database. For `PGUSER` and `PGDATABASE`, the server can tell
//! whether the URL alone finds the region. For `PGPORT` it cannot, because a server that is down looks like one that
//! never existed. So `PGPORT` does not apply to a URL that names its host.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::hosts::{self, DEFAULT_PORT};
use super::parameters::{PARAMETERS, ParameterValue, ParameterValues};
use super::{DatabaseHost, DatabaseUrl, DatabaseUrlError, SslMode, SslOptions};

/// The time that one address has for the handshakes and the login, without `connect_timeout`.
const LOGIN_TIME_MAX: Duration = Duration::from_secs(3);
const CONNECT_TIMEOUT_MAX: Duration = Duration::from_mins(1);
const KEEPALIVE_SECONDS: u32 = 5;

/// A role and the database to which it logs in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseAccount {
    /// The default is the name of the process's user.
    pub user: Option<String>,
    /// The default is the name of the role.
    pub database: Option<String>,
}

/// The options of a TCP socket. `None` leaves the system's default.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TcpOptions {
    /// `keepalives`.
    pub has_keepalives: bool,
    /// `keepalives_idle`.
    pub idle: Option<Duration>,
    /// `keepalives_interval`.
    pub interval: Option<Duration>,
    /// `keepalives_count`.
    pub count: Option<u32>,
    /// `tcp_user_timeout`.
    pub user_timeout: Option<Duration>,
}

/// All that a URL and the variables say about connecting. `Debug` shows only the hosts.
#[derive(Clone, PartialEq, Eq)]
pub struct ConnectOptions {
    /// The servers. There is at least one.
    pub hosts: Vec<DatabaseHost>,
    /// `load_balance_hosts`.
    pub is_shuffled: bool,
    /// `user` and `dbname`.
    pub account: DatabaseAccount,
    /// The account without the variables, if it differs and the URL names its hosts. A region may already be there.
    pub url_account: Option<DatabaseAccount>,
    /// `password`.
    pub password: Option<Vec<u8>>,
    /// `passfile`.
    pub passfile: Option<PathBuf>,
    /// `options`.
    pub server_options: Option<String>,
    /// `application_name`.
    pub application_name: String,
    /// `connect_timeout`.
    pub timeout: Duration,
    /// The options of the socket.
    pub tcp: TcpOptions,
    /// The options of TLS.
    pub ssl: SslOptions,
    /// The variables that would lead away from the URL's hosts, and are not applied.
    pub overruled: Vec<&'static str>,
    /// The faults of the variables that do not matter.
    pub warnings: Vec<DatabaseUrlError>,
}

impl DatabaseUrl {
    /// Completes the URL with `storage.ca_file` and the variables of `environment`. It reads no file.
    pub fn options(
        &self,
        ca_file: Option<&Path>,
        environment: &dyn Fn(&str) -> Option<OsString>,
    ) -> Result<ConnectOptions, DatabaseUrlError> {
        let mut values = self.values.clone();
        let mut overruled = Vec::new();
        let mut faults = Vec::new();
        for &(name, variable, takes) in PARAMETERS {
            let Some(source) = variable else { continue };
            let bytes = environment(source).unwrap_or_default().into_encoded_bytes();
            let is_default = name == "port" && bytes == DEFAULT_PORT.to_string().as_bytes();
            if bytes.is_empty() || is_default || values.0.contains_key(name) {
                continue;
            }
            if self.has_authority && matches!(name, "port" | "hostaddr" | "service") {
                overruled.push(source);
            } else if let Err(fault) = takes.check(source, &bytes) {
                faults.push((name, fault));
            } else {
                values.0.insert(name, ParameterValue { source, bytes });
            }
        }
        let hosts = hosts::list(&values)?;
        let ssl = SslOptions::new(&values, &hosts, ca_file)?;
        if let Some((_, fault)) = faults.iter().find(|(name, _)| matters(name, &hosts, ssl.mode)) {
            return Err(fault.clone());
        }
        let account = DatabaseAccount::new(&values);
        let url_account = DatabaseAccount::new(&self.values);
        let name = values.text("application_name").or(values.text("fallback_application_name"));
        Ok(ConnectOptions {
            hosts,
            is_shuffled: values.is("load_balance_hosts", "random"),
            url_account: (self.has_authority && url_account != account).then_some(url_account),
            account,
            password: values.bytes("password").map(Vec::from),
            passfile: values.text("passfile").map(PathBuf::from),
            server_options: values.text("options").map(String::from),
            application_name: name.unwrap_or("tombolo").to_owned(),
            timeout: match values.number("connect_timeout") {
                None => LOGIN_TIME_MAX,
                Some(0) => CONNECT_TIMEOUT_MAX,
                Some(seconds) => Duration::from_secs(seconds.into()).min(CONNECT_TIMEOUT_MAX),
            },
            tcp: TcpOptions::new(&values),
            ssl,
            overruled,
            warnings: faults.into_iter().map(|(_, fault)| fault).collect(),
        })
    }
}

/// Returns true if no connection may be made without the parameter `name`.
fn matters(name: &str, hosts: &[DatabaseHost], mode: SslMode) -> bool {
    match name {
        "connect_timeout"
        | "load_balance_hosts"
        | "target_session_attrs"
        | "min_protocol_version"
        | "max_protocol_version"
        | "ssl_max_protocol_version" => false,
        "requirepeer" => hosts.iter().any(DatabaseHost::is_socket),
        "sslcrl" | "sslcrldir" => {
            !matches!(mode, SslMode::Disable | SslMode::Allow)
                && !hosts.iter().all(DatabaseHost::is_socket)
        }
        _ => true,
    }
}

impl DatabaseAccount {
    fn new(values: &ParameterValues) -> Self {
        let user = values.text("user");
        let database = values.text("dbname").or(user);
        Self { user: user.map(String::from), database: database.map(String::from) }
    }
}

impl TcpOptions {
    fn new(values: &ParameterValues) -> Self {
        let positive = |name| values.number(name).filter(|number| *number > 0);
        let seconds = |name| match values.number(name).unwrap_or(KEEPALIVE_SECONDS) {
            0 => None,
            seconds => Some(Duration::from_secs(seconds.into())),
        };
        Self {
            has_keepalives: values.parsed("keepalives") != Some(0),
            idle: seconds("keepalives_idle"),
            interval: seconds("keepalives_interval"),
            count: positive("keepalives_count"),
            user_timeout: positive("tcp_user_timeout").map(|ms| Duration::from_millis(ms.into())),
        }
    }
}

impl fmt::Debug for ConnectOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectOptions").field("hosts", &self.hosts).finish_non_exhaustive()
    }
}
