//! A minimal HTTP/1.1 client sends one request at a time over a persistent connection.
//!
//! A response must have `Content-Length` or no body. The servers here use no chunks, pipelining or redirects,
//! so the client refuses them.

mod credentials;
mod frame;
mod pool;

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use futures_util::future::try_join_all;
use serde_json::Value;
use tokio::io::AsyncReadExt as _;
use tokio::time::{sleep, timeout};

pub(crate) use credentials::{AsyncStream, ClientCredentials};
use frame::ResponseOutline;
pub(crate) use pool::{ConnectionPool, TimedResponse};

/// The timeout of a single call. Loads have their own.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The initial capacity of the receive buffer.
const RECEIVE_BYTES: usize = 4 << 10;
const BATCH_ITEMS: usize = 1_000;

#[derive(Debug)]
pub(crate) struct KeepAliveConnection {
    stream: Box<dyn AsyncStream>,
    received: Vec<u8>,
}

/// A response, borrowed from the connection until the next exchange.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BorrowedResponse<'a> {
    frame: ResponseOutline,
    bytes: &'a [u8],
}

impl KeepAliveConnection {
    /// Connects with `TCP_NODELAY`.
    pub(crate) async fn open(server: SocketAddr) -> anyhow::Result<Self> {
        Self::open_as(&ClientCredentials::default(), server).await
    }

    pub(crate) async fn open_as(
        credentials: &ClientCredentials,
        server: SocketAddr,
    ) -> anyhow::Result<Self> {
        let stream = credentials.connect(server, None).await?;
        Ok(Self { stream, received: Vec::with_capacity(RECEIVE_BYTES) })
    }

    /// Sends a request and reads its response, of any status.
    ///
    /// The connection is unusable after an error or a cancellation.
    pub(crate) async fn exchange(
        &mut self,
        request: &[u8],
    ) -> anyhow::Result<BorrowedResponse<'_>> {
        self.received.clear();
        self.stream.send(request).await.context("cannot send a request")?;
        loop {
            let bytes = self.stream.read_buf(&mut self.received).await;
            if bytes.context("cannot receive an answer")? == 0 {
                let text = String::from_utf8_lossy(&self.received);
                bail!("the server closed the connection in the middle of an answer: {text:?}");
            }
            if let Some(frame) = frame::parse(&self.received)? {
                return Ok(BorrowedResponse { frame, bytes: &self.received });
            }
        }
    }
}

impl<'a> BorrowedResponse<'a> {
    pub(crate) fn status(&self) -> u16 {
        self.frame.status
    }

    /// Returns a header's value, ignoring the case of `name`.
    pub(crate) fn header(&self, name: &str) -> Option<&'a str> {
        frame::header(self.bytes, name)
    }

    /// Parses `received`. Returns `None` while the response is incomplete.
    pub(crate) fn parse(received: &'a [u8]) -> anyhow::Result<Option<Self>> {
        Ok(frame::parse(received)?.map(|frame| Self { frame, bytes: received }))
    }

    pub(crate) fn body(&self) -> &'a [u8] {
        &self.bytes[self.frame.head_bytes..]
    }

    /// Fails with the whole response unless the status is 2xx.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        match self.frame.status {
            200..300 => Ok(()),
            _ => Err(anyhow!("a request was refused:\n{}", String::from_utf8_lossy(self.bytes))),
        }
    }
}

/// Formats a request with an optional JSON body.
pub(crate) fn request(server: SocketAddr, method: &str, path: &str, body: Option<&str>) -> String {
    let (media, body) = match body {
        Some(body) => ("Content-Type: application/json\r\n", body),
        None => ("", ""),
    };
    let length = match (method, body.len()) {
        ("GET", 0) => String::new(),
        (_, length) => format!("Content-Length: {length}\r\n"),
    };
    format!("{method} {path} HTTP/1.1\r\nHost: {server}\r\n{media}{length}\r\n{body}")
}

/// Adds a header to a formatted request.
pub(crate) fn with_header(request: &str, name: &str, value: &str) -> String {
    request.replacen("\r\n", &format!("\r\n{name}: {value}\r\n"), 1)
}

/// Makes one call on a new connection and returns its JSON. Fails unless the status is 2xx.
pub(crate) async fn call(
    server: SocketAddr,
    method: &str,
    path: &str,
    body: Option<&str>,
) -> anyhow::Result<Value> {
    call_as(&ClientCredentials::default(), server, method, path, body).await
}

/// Does what [`call`] does, with `credentials`.
pub(crate) async fn call_as(
    credentials: &ClientCredentials,
    server: SocketAddr,
    method: &str,
    path: &str,
    body: Option<&str>,
) -> anyhow::Result<Value> {
    let called = async {
        let mut connection = KeepAliveConnection::open_as(credentials, server).await?;
        let request = credentials.authorize(request(server, method, path, body));
        let answer = connection.exchange(request.as_bytes()).await?;
        answer.check()?;
        match answer.body() {
            [] => Ok(Value::Null),
            body => serde_json::from_slice(body).context("the answer is not JSON"),
        }
    };
    let called = timeout(CALL_TIMEOUT, called).await;
    called
        .unwrap_or_else(|_| Err(anyhow!("no answer within {CALL_TIMEOUT:?}")))
        .with_context(|| format!("{method} {server}{path}"))
}

/// Writes `items` keys and values in batches, over four connections. Repeats a batch that the region is too busy for.
pub(crate) async fn fill(
    server: SocketAddr,
    table: &str,
    items: u32,
    item: fn(u32) -> (String, String),
) -> anyhow::Result<()> {
    let entry = |(key, value)| format!(r#"{{"table":"{table}","key":"{key}","put":{value}}}"#);
    let write = |nth| async move {
        let mut connection = KeepAliveConnection::open(server).await?;
        for first in (0..items).step_by(BATCH_ITEMS).skip(nth).step_by(4) {
            let entries: Vec<_> = (first..items).take(BATCH_ITEMS).map(item).map(entry).collect();
            let body = format!(r#"{{"writes":[{}]}}"#, entries.join(","));
            let request = request(server, "POST", "/v1/batch", Some(&body));
            loop {
                let answer = connection.exchange(request.as_bytes()).await?;
                if !String::from_utf8_lossy(answer.body()).contains(r#""overloaded""#) {
                    break answer.check()?;
                }
                sleep(Duration::from_millis(50)).await;
            }
        }
        Ok(())
    };
    try_join_all((0..4).map(write)).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_declares_the_body_that_it_has() {
        let server = "127.0.0.1:7".parse().unwrap();
        assert_eq!(
            request(server, "PUT", "/v1/tables/a", Some("{}")),
            "PUT /v1/tables/a HTTP/1.1\r\nHost: 127.0.0.1:7\r\n\
             Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"
        );
        assert_eq!(
            request(server, "POST", "/x", None),
            "POST /x HTTP/1.1\r\nHost: 127.0.0.1:7\r\nContent-Length: 0\r\n\r\n"
        );
        assert_eq!(
            request(server, "GET", "/x", None),
            "GET /x HTTP/1.1\r\nHost: 127.0.0.1:7\r\n\r\n"
        );
    }
}
