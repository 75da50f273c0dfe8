//! A blocking HTTP/1.1 client with one persistent connection.

use std::fmt::Debug;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

/// The default response timeout. A killed or suspended region never responds.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection with or without TLS.
trait BlockingStream: Read + Write + Debug + Send + Sync {}

impl<T: Read + Write + Debug + Send + Sync> BlockingStream for T {}

type BufferedStream = BufReader<Box<dyn BlockingStream>>;

/// A client's trusted authority and token. The default is plain text without a token.
#[derive(Debug, Clone, Default)]
pub struct HttpCredentials {
    /// The file of the trusted authorities, which each new connection reads. It turns TLS on.
    pub ca: Option<PathBuf>,
    /// The bearer token of every request.
    pub token: Option<String>,
}

/// A client of one listener. It never repeats a request.
#[derive(Debug)]
pub struct HttpClient {
    address: SocketAddr,
    credentials: HttpCredentials,
    connection: Option<BufferedStream>,
    /// The timeout of each read and write.
    pub answer_timeout: Duration,
    /// The text before every path, such as `/spaces/eu`.
    pub prefix: String,
}

/// A response of any status.
#[derive(Debug)]
#[must_use]
pub struct HttpReply {
    /// The status code.
    pub status: u16,
    /// The parsed body; null if it is empty or not JSON.
    pub body: Value,
    /// The raw body.
    pub bytes: Vec<u8>,
    head: String,
}

/// The reason that a request has no response.
#[derive(Debug, thiserror::Error)]
pub enum HttpCallError {
    /// There was no connection.
    #[error("nothing was asked: {0}")]
    NotSent(#[source] io::Error),
    /// The request was at least partly sent, and its outcome is unknown.
    #[error("what was asked is not answered: {0}")]
    Unanswered(#[source] io::Error),
}

impl HttpClient {
    /// Creates a client that connects on first use.
    pub fn new(address: SocketAddr) -> Self {
        Self::with(address, HttpCredentials::default())
    }

    /// Creates a client that uses TLS or a token, as `credentials` say.
    pub fn with(address: SocketAddr, credentials: HttpCredentials) -> Self {
        Self {
            address,
            credentials,
            connection: None,
            answer_timeout: ANSWER_TIMEOUT,
            prefix: String::new(),
        }
    }

    /// Sends a request and returns the response, whatever its status.
    pub fn call(
        &mut self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<HttpReply, HttpCallError> {
        let body = body.map(Value::to_string).unwrap_or_default();
        self.send(method, path, &[], body.as_bytes())
    }

    /// Sends a request with extra headers and a raw body, which is declared as JSON.
    pub fn send(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<HttpReply, HttpCallError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().map_err(HttpCallError::NotSent)?,
        };
        let head = self.head(method, path, headers, body.len());
        let reply = exchange(&mut connection, &head, body).map_err(HttpCallError::Unanswered)?;
        if reply.header("connection") != Some("close") {
            self.connection = Some(connection);
        }
        Ok(reply)
    }

    fn head(&self, method: &str, path: &str, headers: &[(&str, &str)], length: usize) -> String {
        let mut head =
            format!("{method} {}{path} HTTP/1.1\r\nHost: {}\r\n", self.prefix, self.address);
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

    fn connect(&self) -> io::Result<BufferedStream> {
        let stream = TcpStream::connect(self.address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(self.answer_timeout))?;
        stream.set_write_timeout(Some(self.answer_timeout))?;
        Ok(BufReader::new(match &self.credentials.ca {
            #[cfg(feature = "tls")]
            Some(ca) => Box::new(crate::tls::handshake(stream, ca)?),
            #[cfg(not(feature = "tls"))]
            Some(_) => panic!("this client needs the feature `tls`"),
            None => Box::new(stream),
        }))
    }
}

impl HttpReply {
    /// The value of a header, by its lower-case name.
    pub fn header(&self, name: &str) -> Option<&str> {
        header(&self.head, name)
    }

    /// Returns the body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes).into_owned()
    }

    /// Asserts the status and returns the body.
    #[track_caller]
    pub fn expect(self, status: u16) -> Value {
        assert_eq!(self.status, status, "{self:?}");
        self.body
    }
}

fn exchange(connection: &mut BufferedStream, head: &str, body: &[u8]) -> io::Result<HttpReply> {
    // Write once, so that a short request is one packet.
    connection.get_mut().write_all(&[head.as_bytes(), body].concat())?;
    let (head, mut bytes) = read_message(connection)?;
    // A region sends even a short answer in chunks if it is slow to make. An event stream has no end to wait for.
    if header(&head, "transfer-encoding") == Some("chunked")
        && header(&head, "content-type") != Some("text/event-stream")
    {
        bytes = read_chunks(connection)?;
    }
    let status = head.get(9..12).and_then(|digits| digits.parse().ok());
    let status = status.ok_or_else(|| io::Error::other(head.clone()))?;
    let body = serde_json::from_slice(&bytes).unwrap_or_default();
    Ok(HttpReply { status, body, bytes, head })
}

/// Reads the head of a request or a response, with the empty line after it.
pub fn read_head(reader: &mut impl BufRead) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if reader.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(head)
}

/// Reads a head, and a body of the length that it declares.
pub fn read_message(reader: &mut impl BufRead) -> io::Result<(String, Vec<u8>)> {
    let head = read_head(reader)?;
    let length = header(&head, "content-length").unwrap_or("0");
    let mut body = vec![0; length.parse().map_err(io::Error::other)?];
    reader.read_exact(&mut body)?;
    Ok((head, body))
}

/// Reads a chunked body that has no extensions or trailers (RFC 9112, section 7.1).
fn read_chunks(reader: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        let length = usize::from_str_radix(line.trim_end(), 16).map_err(io::Error::other)?;
        let mut chunk = vec![0; length + "\r\n".len()];
        reader.read_exact(&mut chunk)?;
        if length == 0 {
            return Ok(body);
        }
        body.extend(&chunk[..length]);
    }
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| {
        let (key, value) = line.split_once(':')?;
        key.eq_ignore_ascii_case(name).then_some(value.trim())
    })
}

/// Escapes every byte but letters, digits and `-._~` (RFC 3986, section 2.3), independently of the product.
pub fn escaped(text: &str) -> String {
    let escape = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
            char::from(byte).to_string()
        }
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunked_body_is_read_to_its_end_and_no_further() {
        let body = "2\r\nab\r\nA\r\n0\r\n\r\n12345\r\n0\r\n\r\n";
        let sent = format!("{body}next");
        let mut rest = sent.as_bytes();
        assert_eq!(read_chunks(&mut rest).unwrap(), b"ab0\r\n\r\n12345");
        assert_eq!(rest, b"next");
        for end in 0..body.len() {
            assert!(read_chunks(&mut &body.as_bytes()[..end]).is_err(), "{end}");
        }
    }
}
