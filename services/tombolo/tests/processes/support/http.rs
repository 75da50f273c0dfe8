//! A blocking HTTP/1.1 client with one persistent connection.

use std::fmt::Debug;
use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::Value;

use super::Credentials;
use super::credentials::handshake;

/// The default response timeout. A killed or suspended region never responds.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection with or without TLS.
trait Stream: Read + Write + Debug + Send + Sync {}

impl<T: Read + Write + Debug + Send + Sync> Stream for T {}

type Connection = BufReader<Box<dyn Stream>>;

#[derive(Debug)]
pub(crate) struct Client {
    address: SocketAddr,
    credentials: Credentials,
    connection: Option<Connection>,
    pub(crate) answer_timeout: Duration,
}

#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    /// The parsed body; null if it is empty or not JSON.
    pub(crate) body: Value,
    /// The raw body.
    pub(crate) bytes: Vec<u8>,
    head: String,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// There was no connection.
    #[error("nothing was asked: {0}")]
    NotSent(#[source] io::Error),
    /// The request was at least partly sent, and its outcome is unknown.
    #[error("what was asked is not answered: {0}")]
    Unanswered(#[source] io::Error),
}

impl Client {
    /// Creates a client that connects on first use.
    pub(crate) fn new(address: SocketAddr) -> Self {
        Self::with(address, Credentials::default())
    }

    /// Creates a client that uses TLS or a token, as `credentials` say.
    pub(crate) fn with(address: SocketAddr, credentials: Credentials) -> Self {
        Self { address, credentials, connection: None, answer_timeout: ANSWER_TIMEOUT }
    }

    /// Sends a request and returns the response, whatever its status.
    pub(crate) fn call(
        &mut self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Reply, CallError> {
        let body = body.map(Value::to_string).unwrap_or_default();
        self.send(method, path, &[], body.as_bytes())
    }

    /// Sends a request with extra headers and a raw body, which is declared as JSON.
    pub(crate) fn send(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<Reply, CallError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().map_err(CallError::NotSent)?,
        };
        let head = self.head(method, path, headers, body.len());
        let answered = exchange(&mut connection, &head, body);
        let (reply, is_last) = answered.map_err(CallError::Unanswered)?;
        if !is_last {
            self.connection = Some(connection);
        }
        Ok(reply)
    }

    fn head(&self, method: &str, path: &str, headers: &[(&str, &str)], length: usize) -> String {
        let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {}\r\n", self.address);
        if length > 0 && !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type"))
        {
            head.push_str("Content-Type: application/json\r\n");
        }
        if let Some(token) = &self.credentials.token {
            head.extend(["Authorization: Bearer ", token, "\r\n"]);
        }
        for (name, value) in headers {
            head.extend([name, ": ", value, "\r\n"]);
        }
        head + &format!("Content-Length: {length}\r\n\r\n")
    }

    fn connect(&self) -> io::Result<Connection> {
        let stream = TcpStream::connect(self.address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(self.answer_timeout))?;
        stream.set_write_timeout(Some(self.answer_timeout))?;
        Ok(BufReader::new(match &self.credentials.ca {
            Some(ca) => Box::new(handshake(stream, ca)?),
            None => Box::new(stream),
        }))
    }
}

impl Reply {
    /// The value of a header, by its lower-case name.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        header(&self.head, name)
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes).into_owned()
    }

    /// Asserts the status and returns the body.
    #[track_caller]
    pub(crate) fn expect(self, status: u16) -> Value {
        assert_eq!(self.status, status, "{self:?}");
        self.body
    }
}

fn exchange(connection: &mut Connection, head: &str, body: &[u8]) -> io::Result<(Reply, bool)> {
    // Write once, so that a short request is one packet.
    connection.get_mut().write_all(&[head.as_bytes(), body].concat())?;

    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if connection.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let malformed = || io::Error::new(io::ErrorKind::InvalidData, head.clone());
    let status = head.get(9..12).and_then(|digits| digits.parse().ok()).ok_or_else(malformed)?;
    let length = header(&head, "content-length").map_or(Some(0), |digits| digits.parse().ok());
    let mut bytes = vec![0; length.ok_or_else(malformed)?];
    connection.read_exact(&mut bytes)?;
    let is_last = header(&head, "connection").is_some_and(|word| word == "close");
    let body = serde_json::from_slice(&bytes).unwrap_or_default();
    Ok((Reply { status, body, bytes, head }, is_last))
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| {
        let (key, value) = line.split_once(':')?;
        key.eq_ignore_ascii_case(name).then_some(value.trim())
    })
}
