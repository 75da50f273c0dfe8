//! A connection to a Redis server speaks RESP2. It queues commands, and sends them when a reply is needed.

use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};

use rustls::{AlertDescription, ClientConfig, ClientConnection, StreamOwned};
use tombolo_resp::{Bytes, Reply, encode_request};

use super::endpoint::{End, RedisEndpoint};
use crate::client::CONNECT_TIMEOUT;
use crate::failure::CliError;
use crate::output::plain;

/// One page of a region's scan can hold a whole collection.
const REDIS_REPLY_BYTES_MAX: u64 = 320 << 20;
/// The error that stands for a reply that was skipped.
pub(super) const TOO_LARGE: &str = "it is too large";
const READ_BUFFER_BYTES: usize = 64 << 10;

trait ReadWrite: Read + Write + Send {}

impl<T: Read + Write + Send> ReadWrite for T {}

pub(super) struct RespConnection {
    end: End,
    url: String,
    pub(super) peer: SocketAddr,
    pub(super) database: u32,
    pub(super) queued: Vec<u8>,
    stream: BufReader<Box<dyn ReadWrite>>,
}

impl RespConnection {
    /// Connects and authenticates.
    pub(super) fn open(endpoint: &RedisEndpoint) -> Result<Self, CliError> {
        let RedisEndpoint { url, tls, user, password, .. } = endpoint;
        let tls = tls.as_ref().map(|files| {
            tombolo_tls::client_config_with(files.ca.as_deref(), files.identity.as_ref())
        });
        let mut connection = Self::connect(endpoint, tls.transpose()?).map_err(|error| {
            let refusal = error.downcast_ref().and_then(|it| certificate_refusal(it, endpoint.end));
            let cause = refusal.unwrap_or_else(|| error.to_string());
            CliError::RedisUnreachable { url: url.clone(), cause }
        })?;
        let mut login: Vec<&[u8]> = vec![b"AUTH", user, password];
        login.retain(|word| !word.is_empty());
        if !password.is_empty()
            && let Reply::Error(error) = connection.call(&login)?
        {
            // The rest of an error may quote the command.
            return Err(connection.refused("the password or token", error_kind(&error)));
        }
        Ok(connection)
    }

    fn connect(endpoint: &RedisEndpoint, tls: Option<ClientConfig>) -> anyhow::Result<Self> {
        let mut socket = Err(io::ErrorKind::AddrNotAvailable.into());
        for address in (endpoint.host.as_str(), endpoint.port).to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let mut socket = socket?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(endpoint.timeout))?;
        socket.set_write_timeout(Some(endpoint.timeout))?;
        let peer = socket.peer_addr()?;
        let stream: Box<dyn ReadWrite> = if let Some(tls) = tls {
            let mut tls = ClientConnection::new(tls.into(), endpoint.host.clone().try_into()?)?;
            tls.complete_io(&mut socket).map_err(tombolo_tls::explain_handshake)?;
            Box::new(StreamOwned::new(tls, socket))
        } else {
            Box::new(socket)
        };
        let url = endpoint.url.clone();
        let stream = BufReader::with_capacity(READ_BUFFER_BYTES, stream);
        Ok(Self { end: endpoint.end, url, peer, database: 0, queued: Vec::new(), stream })
    }

    pub(super) fn select(&mut self, database: u32) -> Result<Reply, CliError> {
        if database == self.database {
            return Ok(Reply::OK);
        }
        let reply = self.call(&[b"SELECT", database.to_string().as_bytes()])?;
        if reply == Reply::OK {
            self.database = database;
        }
        Ok(reply)
    }

    /// Selects a database, or fails.
    pub(super) fn enter(&mut self, database: u32) -> Result<(), CliError> {
        match self.select(database)? {
            Reply::Error(error) => Err(self.refused(&format!("database {database}"), &error)),
            _ => Ok(()),
        }
    }

    pub(super) fn queue(&mut self, command: &[&[u8]]) {
        encode_request(command, &mut self.queued);
    }

    pub(super) fn call(&mut self, command: &[&[u8]]) -> Result<Reply, CliError> {
        self.queue(command);
        self.reply()
    }

    /// Returns the next reply. One that is too long is skipped, and becomes an error.
    pub(super) fn reply(&mut self) -> Result<Reply, CliError> {
        self.exchange().map_err(|error| {
            // With TLS 1.3, the server judges a client's certificate after the handshake.
            if let Some(cause) = certificate_refusal(&error, self.end) {
                return CliError::RedisUnreachable { url: self.url.clone(), cause };
            }
            let cause = match error.kind() {
                io::ErrorKind::WouldBlock => "timed out".to_owned(),
                _ => error.to_string(),
            };
            CliError::Unanswered { url: self.url.clone(), is_read: true, cause }
        })
    }

    fn exchange(&mut self) -> io::Result<Reply> {
        if !self.queued.is_empty() {
            self.stream.get_mut().write_all(&self.queued)?;
            self.stream.get_mut().flush()?;
            self.queued.clear();
        }
        let buffered = self.stream.buffer();
        let mut rest = buffered;
        let Ok(reply) = Reply::decode(&mut rest) else { return self.read_reply() };
        self.stream.consume(buffered.len() - rest.len());
        Ok(reply)
    }

    /// Finds the end of the reply first, so that a long one is not decoded again after each read.
    fn read_reply(&mut self) -> io::Result<Reply> {
        let mut frame = Vec::new();
        let mut missing = 1_u64;
        let mut fits = true;
        while missing > 0 {
            missing -= 1;
            let start = frame.len();
            self.stream.by_ref().take(REDIS_REPLY_BYTES_MAX).read_until(b'\n', &mut frame)?;
            let [kind, line @ .., b'\r', b'\n'] = &frame[start..] else {
                return Err(io::Error::other("the connection was closed"));
            };
            let length = str::from_utf8(line).ok().and_then(|it| it.parse::<u32>().ok());
            let mut bytes = 0;
            match (kind, length) {
                (b'*', Some(count)) => missing = missing.saturating_add(count.into()),
                (b'$', Some(length)) => bytes = u64::from(length) + 2,
                _ => {}
            }
            fits &= frame.len() as u64 + bytes <= REDIS_REPLY_BYTES_MAX;
            let mut string = self.stream.by_ref().take(bytes);
            if fits {
                string.read_to_end(&mut frame)?;
            } else {
                io::copy(&mut string, &mut io::sink())?;
                frame.clear();
            }
        }
        if !fits {
            return Ok(Reply::error(TOO_LARGE));
        }
        Reply::decode(&mut &frame[..]).map_err(io::Error::other)
    }

    pub(super) fn refused(&self, what: &str, error: &str) -> CliError {
        CliError::RedisRefused { url: self.url.clone(), what: what.to_owned(), error: plain(error) }
    }
}

/// Explains an error, if the server has refused the client's certificate or the lack of one.
fn certificate_refusal(error: &io::Error, end: End) -> Option<String> {
    use AlertDescription::{
        BadCertificate, CertificateExpired, CertificateRequired, CertificateRevoked,
        CertificateUnknown, UnknownCA, UnsupportedCertificate,
    };
    let rustls::Error::AlertReceived(alert) = error.get_ref()?.downcast_ref()? else { return None };
    let options = end.certificate_options;
    match alert {
        CertificateRequired => Some(format!(
            "it demands a client certificate, as Redis does unless tls-auth-clients is off; pass {options}"
        )),
        BadCertificate
        | CertificateExpired
        | CertificateRevoked
        | CertificateUnknown
        | UnknownCA
        | UnsupportedCertificate => {
            Some(format!("it refuses the client certificate ({alert:?}); check {options}"))
        }
        _ => None,
    }
}

/// Returns the first word of an error, such as `NOPERM`.
pub(super) fn error_kind(error: &str) -> &str {
    error.split(' ').next().unwrap_or_default()
}

/// Describes a reply that is not the expected one.
pub(super) fn reason(reply: &Reply) -> String {
    if let Reply::Error(error) = reply { error } else { "unexpected reply" }.to_owned()
}

/// Returns all strings of a reply in their order. That of a scan begins with its cursor.
pub(super) fn strings(reply: Reply) -> Result<Vec<Bytes>, String> {
    let mut all = Vec::new();
    collect_strings(reply, &mut all).map(|()| all)
}

fn collect_strings(reply: Reply, all: &mut Vec<Bytes>) -> Result<(), String> {
    match reply {
        Reply::Null => {}
        Reply::Bulk(string) => all.push(string),
        Reply::Array(parts) => {
            for part in parts {
                collect_strings(part, all)?;
            }
        }
        other => return Err(reason(&other)),
    }
    Ok(())
}
