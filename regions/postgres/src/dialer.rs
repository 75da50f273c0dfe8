//! The dialer finds the host that takes writes, and opens sessions with it.
//!
//! It keeps to one host until that fails. It reads the password and the authorities anew for each session.

use std::fs::File;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_postgres::Config;
use tokio_rustls::TlsConnector;
use tombolo_settings::Settings;
use tombolo_settings::{DatabaseUrl, PeerAddress, SslMode, Storage};
use tombolo_storage::database::DatabaseError::{self, Refused, Unavailable};
use tombolo_storage::with_causes;

use crate::connection::{Connection, Stream};
use crate::engine::Engine;
use crate::failure;
use crate::schema::Schema;
use crate::socket::Socket;

/// The time that one host has for the handshakes and the login.
const LOGIN_TIME_MAX: Duration = Duration::from_secs(3);
const PASSWORD_BYTES_MAX: u64 = 16 << 10;
/// The server's settings can change under a session, so it checks them again after this time.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The message `SSLRequest`. We send it ourselves, because the driver knows no `verify-*` modes.
const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

/// A connection to a primary that is durable and has the schema.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) connection: Connection,
    engine: Engine,
    host: usize,
    checked: Instant,
}

#[derive(Debug)]
pub(crate) struct Dialer {
    url: DatabaseUrl,
    settings: Storage,
    schema: Schema,
    /// The position in the URL of the host to try first.
    host: AtomicUsize,
}

impl Dialer {
    pub(crate) fn new(settings: &Settings) -> Result<Self, DatabaseError> {
        let url =
            settings.storage.url.clone().ok_or_else(|| Refused("storage.url is not set".into()))?;
        let schema = Schema::of(settings);
        let settings = settings.storage.clone();
        let dialer = Self { url, settings, schema, host: 0.into() };
        dialer.config()?;
        dialer.tls()?;
        Ok(dialer)
    }

    /// Tries each host once. A failure names the cause for each of them.
    pub(crate) fn dial(&self) -> Result<Session, DatabaseError> {
        let hosts = self.url.hosts();
        let first = self.host.load(Ordering::Relaxed);
        let mut causes = Vec::new();
        let mut is_refused = false;
        for host in (first..hosts.len()).chain(0..first) {
            let error = match self.open(host) {
                Ok(session) => {
                    self.host.store(host, Ordering::Relaxed);
                    return Ok(session);
                }
                Err(error) => error,
            };
            is_refused |= matches!(error, Refused(_));
            let (Refused(cause) | Unavailable(cause)) = error else { return Err(error) };
            causes.push(format!("{}: {cause}", hosts[host]));
        }
        Err(if is_refused { Refused } else { Unavailable }(causes.join("; ")))
    }

    /// Returns true if `session` may serve another call.
    pub(crate) fn is_current(&self, session: &Session) -> bool {
        session.connection.is_reusable() && session.host == self.host.load(Ordering::Relaxed)
    }

    /// Tries the host of `session` last from now on. A deposed primary accepts logins, but commits nothing.
    pub(crate) fn avoid(&self, session: &Session) {
        if session.host == self.host.load(Ordering::Relaxed) {
            self.host.store((session.host + 1) % self.url.hosts().len(), Ordering::Relaxed);
        }
    }

    /// Repeats the check of durability if it is due.
    pub(crate) fn recheck(&self, session: &mut Session) -> Result<(), DatabaseError> {
        if session.checked.elapsed() >= CHECK_INTERVAL {
            session.engine.check_durability(&session.connection, &self.settings)?;
            session.checked = Instant::now();
        }
        Ok(())
    }

    fn open(&self, host: usize) -> Result<Session, DatabaseError> {
        let config = self.config()?;
        let tls = self.tls()?;
        let address = &self.url.hosts()[host];
        let deadline = Instant::now() + LOGIN_TIME_MAX;
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::TimedOut => {
                Unavailable(format!("no answer in {} s", LOGIN_TIME_MAX.as_secs()))
            }
            _ => failure::of_socket(&error),
        };
        let socket = Socket::connect(address, deadline).map_err(failed)?;
        let login = pin!(async {
            let stream = self.negotiate_tls(socket.clone(), address, tls).await.map_err(failed)?;
            Connection::open(&config, socket.clone(), stream, self.schema.clone()).await
        });
        let connection = socket.block_on(login, deadline).map_err(failed)??;
        let engine = Engine::set_up(&connection, &self.settings)?;
        self.schema.migrate(&connection, engine)?;
        Ok(Session { connection, engine, host, checked: Instant::now() })
    }

    async fn negotiate_tls(
        &self,
        mut socket: Socket,
        host: &PeerAddress,
        tls: Option<TlsConnector>,
    ) -> io::Result<Box<dyn Stream>> {
        let Some(tls) = tls else { return Ok(Box::new(socket)) };
        socket.write_all(&TLS_REQUEST).await?;
        match socket.read_u8().await? {
            b'S' => {
                let name =
                    ServerName::try_from(host.host().to_owned()).map_err(io::Error::other)?;
                Ok(Box::new(tls.connect(name, socket).await?))
            }
            b'N' if self.ssl_mode() == SslMode::Prefer => Ok(Box::new(socket)),
            b'N' => Err(io::Error::new(io::ErrorKind::InvalidData, "the server offers no TLS")),
            _ => Err(io::Error::other("invalid answer to the request for TLS")),
        }
    }

    fn ssl_mode(&self) -> SslMode {
        let is_loopback = |host: &str| {
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        let is_plain = self.settings.ca_file.is_none()
            && self.url.hosts().iter().map(PeerAddress::host).all(is_loopback);
        self.url.ssl_mode().unwrap_or(if is_plain { SslMode::Disable } else { SslMode::VerifyFull })
    }

    fn tls(&self) -> Result<Option<TlsConnector>, DatabaseError> {
        if self.ssl_mode() == SslMode::Disable {
            return Ok(None);
        }
        let config =
            tombolo_tls::database_config(self.settings.ca_file.as_deref(), self.ssl_mode());
        let config = config.map_err(|error| Refused(format!("storage.ca_file: {error}")))?;
        Ok(Some(Arc::new(config).into()))
    }

    fn config(&self) -> Result<Config, DatabaseError> {
        let (base, query) = self.url.reveal().split_once('?').unwrap_or((self.url.reveal(), ""));
        let others: Vec<_> =
            query.split('&').filter(|pair| !pair.starts_with("sslmode=")).collect();
        let parsed =
            format!("{base}?sslmode=disable&application_name=tombolo&{}", others.join("&"))
                .parse::<Config>();
        let mut config =
            parsed.map_err(|error| Refused(format!("storage.url: {}", with_causes(&error))))?;
        if let Some(path) = &self.settings.password_file {
            let mut text = String::new();
            let cause = match File::open(path)
                .and_then(|file| file.take(PASSWORD_BYTES_MAX + 1).read_to_string(&mut text))
            {
                Ok(bytes) if bytes as u64 <= PASSWORD_BYTES_MAX => {
                    config.password(text.trim_end_matches(['\r', '\n']));
                    return Ok(config);
                }
                Ok(_) => format!("it exceeds {PASSWORD_BYTES_MAX} bytes"),
                Err(error) => error.to_string(),
            };
            return Err(Refused(format!(
                "cannot read the password file {}: {cause}",
                path.display()
            )));
        }
        Ok(config)
    }
}
