//! A blocking Redis client.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream};

use tombolo_resp::{Reply, ReplyDecodeError, encode_request};
use tombolo_settings::Settings;

use super::{LocalRegion, WAIT_TIMEOUT, free_address};

/// Opens a region's Redis listener.
pub(crate) fn listen_for_redis(settings: &mut Settings) {
    settings.listen.redis = Some(free_address());
}

/// Opens a region's Redis listener and its Sentinel listener.
pub(crate) fn listen_as_sentinel(settings: &mut Settings) {
    listen_for_redis(settings);
    settings.listen.sentinel = Some(free_address());
}

/// One connection. It reads both RESP2 and RESP3.
#[derive(Debug)]
pub(crate) struct RespClient {
    stream: TcpStream,
    unread: Vec<u8>,
}

impl RespClient {
    pub(crate) fn connect(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(WAIT_TIMEOUT))?;
        stream.set_write_timeout(Some(WAIT_TIMEOUT))?;
        Ok(Self { stream, unread: Vec::new() })
    }

    /// Sends the words of `line` as one request, and returns the reply.
    #[must_use]
    #[track_caller]
    pub(crate) fn call(&mut self, line: &str) -> Reply {
        self.send(&[line.split(' ').collect()]).unwrap();
        self.receive().unwrap()
    }

    pub(crate) fn to(region: &LocalRegion) -> Self {
        Self::connect(region.redis()).unwrap()
    }

    pub(crate) fn at_sentinel(region: &LocalRegion) -> Self {
        Self::connect(region.sentinel()).unwrap()
    }

    /// Sends a pipeline. A semicolon and a space separate its commands.
    pub(crate) fn tell(&mut self, commands: &str) {
        self.send(&commands.split("; ").map(|line| line.split(' ').collect()).collect::<Vec<_>>())
            .unwrap();
    }

    /// Sends a pipeline, and returns its replies in the same form.
    #[must_use]
    pub(crate) fn ask(&mut self, commands: &str) -> String {
        self.tell(commands);
        commands.split("; ").map(|_| self.next_text()).collect::<Vec<_>>().join("; ")
    }

    /// Sends a pipeline, and asserts that no reply is or contains an error.
    #[track_caller]
    pub(crate) fn set_up(&mut self, commands: &str) {
        self.tell(commands);
        for command in commands.split("; ") {
            let reply = self.receive().unwrap();
            assert!(!has_error(&reply), "{command:.200}: {}", text(&reply));
        }
    }

    #[must_use]
    pub(crate) fn next_text(&mut self) -> String {
        text(&self.receive().unwrap())
    }

    #[track_caller]
    pub(crate) fn expect_end(&mut self) {
        assert_eq!(self.receive().unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    /// Sends no more, and returns all further replies.
    #[must_use]
    pub(crate) fn finish(mut self) -> Vec<String> {
        self.stream.shutdown(Shutdown::Write).unwrap();
        core::iter::from_fn(|| match self.receive() {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => None,
            reply => Some(text(&reply.unwrap())),
        })
        .collect()
    }

    /// Sends requests in one write.
    pub(crate) fn send(&mut self, requests: &[Vec<impl AsRef<[u8]>>]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for request in requests {
            encode_request(request, &mut bytes);
        }
        self.stream.write_all(&bytes)
    }

    /// Waits for the next reply or message.
    pub(crate) fn receive(&mut self) -> io::Result<Reply> {
        let mut chunk = [0; 16 << 10];
        loop {
            let mut rest = &self.unread[..];
            match Reply::decode(&mut rest) {
                Ok(reply) => {
                    self.unread = rest.to_vec();
                    return Ok(reply);
                }
                Err(error) => assert_eq!(error, ReplyDecodeError::Incomplete),
            }
            match self.stream.read(&mut chunk)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                count => self.unread.extend_from_slice(&chunk[..count]),
            }
        }
    }
}

/// The reply to `EXEC` holds the errors of its commands.
fn has_error(reply: &Reply) -> bool {
    match reply {
        Reply::Error(_) => true,
        Reply::Array(all) => all.iter().any(has_error),
        _ => false,
    }
}

fn text(reply: &Reply) -> String {
    match reply {
        Reply::Status(line) | Reply::Error(line) => line.to_string(),
        Reply::Integer(number) => number.to_string(),
        Reply::Bulk(bytes) => String::from_utf8_lossy(bytes).into(),
        Reply::Null | Reply::NullArray => "nil".to_owned(),
        Reply::Array(all) | Reply::Map(all) | Reply::Push(all) => {
            format!("[{}]", all.iter().map(text).collect::<Vec<_>>().join(" "))
        }
        other => format!("{other:?}"),
    }
}
