//! Connects to a store in the store's own protocol.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use serde_json::Value;
use tokio::io::AsyncReadExt as _;
use tokio::time::sleep;

use super::dialect::{Dialect, StoreReply};
use super::{KeyNumber, StoreProtocol, WriteNumber, order, parsed_value};
use crate::http::AsyncStream;

/// The initial capacity of the receive buffer.
const RECEIVE_BYTES: usize = 4 << 10;
const ANSWER_BYTES_MAX: usize = 16 << 20;
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const ATTEMPTS_MAX: u32 = 3_000;

/// One connection to a store. It is unusable after an error or a cancellation.
pub(crate) struct StoreClient {
    stream: Box<dyn AsyncStream>,
    dialect: Box<dyn Dialect>,
    received: Vec<u8>,
    /// The length of the last response in `received`.
    answer_bytes: usize,
}

/// The server closed the connection or exited.
#[derive(Debug, thiserror::Error)]
#[error("the connection was lost")]
pub(super) struct StoreDisconnected;

/// The server refused the request, and asks for it again later.
#[derive(Debug, thiserror::Error)]
#[error("the server is overloaded, or a node is taking over")]
pub(super) struct StoreBusy;

impl StoreClient {
    /// Connects with `TCP_NODELAY` and performs the handshake.
    pub(crate) async fn open(server: SocketAddr, protocol: &StoreProtocol) -> anyhow::Result<Self> {
        Self::connect(server, protocol.dialect(server)?).await
    }

    /// Connects with the given dialect's handshake.
    pub(super) async fn connect(
        server: SocketAddr,
        mut dialect: Box<dyn Dialect>,
    ) -> anyhow::Result<Self> {
        let stream = dialect.credentials().connect(server, dialect.tls_request()).await?;
        let handshake = dialect.handshake();
        let received = Vec::with_capacity(RECEIVE_BYTES);
        let mut client = Self { stream, dialect, received, answer_bytes: 0 };
        for message in handshake {
            client.stream.send(&message).await.context("cannot send the handshake")?;
            client.receive().await?;
        }
        Ok(client)
    }

    /// Writes an item. Returns once the store has acknowledged it.
    pub(crate) async fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> anyhow::Result<()> {
        self.put_all(&[(key, stamp)]).await
    }

    /// Writes items in one request.
    pub(crate) async fn put_all(
        &mut self,
        writes: &[(KeyNumber, WriteNumber)],
    ) -> anyhow::Result<()> {
        let answer = self.call(|dialect| match *writes {
            [(key, stamp)] => Ok(dialect.put(key, stamp)),
            _ => dialect.put_many(writes).context("the protocol has no batches"),
        });
        if !answer.await?.is_done {
            bail!("a write failed: {}", String::from_utf8_lossy(&self.received));
        }
        Ok(())
    }

    /// Sends an encoded request, and returns the whole response. Fails unless it is a success.
    pub(crate) async fn exchange(&mut self, request: &[u8]) -> anyhow::Result<&[u8]> {
        self.stream.send(request).await.context(StoreDisconnected)?;
        if !self.receive().await?.is_done {
            bail!("nothing was found: {}", String::from_utf8_lossy(&self.received));
        }
        Ok(&self.received)
    }

    /// Reads an item. Fails if it is missing.
    pub(crate) async fn get(&mut self, key: KeyNumber) -> anyhow::Result<()> {
        if !self.read(key).await?.is_done {
            bail!("{key} was not found: {}", String::from_utf8_lossy(&self.received));
        }
        Ok(())
    }

    /// Returns an item's value, if it exists.
    pub(crate) async fn value(&mut self, key: KeyNumber) -> anyhow::Result<Option<Value>> {
        let answer = self.read(key).await?;
        if !answer.is_done {
            return Ok(None);
        }
        self.dialect.value(&self.received[..answer.bytes]).map(Some)
    }

    async fn read(&mut self, key: KeyNumber) -> anyhow::Result<StoreReply> {
        self.call(|dialect| Ok(dialect.get(key))).await
    }

    /// Sends the request that `encode` returns, and repeats it while the store is busy.
    async fn call(
        &mut self,
        encode: impl Fn(&mut dyn Dialect) -> anyhow::Result<&[u8]>,
    ) -> anyhow::Result<StoreReply> {
        for _ in 0..ATTEMPTS_MAX {
            let request = encode(self.dialect.as_mut())?;
            self.stream.send(request).await.context(StoreDisconnected)?;
            match self.receive().await {
                Err(error) if error.is::<StoreBusy>() => self.received.clear(),
                answer => return answer,
            }
            sleep(RETRY_PAUSE).await;
        }
        bail!(StoreBusy)
    }

    /// Receives the next complete response.
    async fn receive(&mut self) -> anyhow::Result<StoreReply> {
        self.received.drain(..self.answer_bytes);
        self.answer_bytes = 0;
        loop {
            let bytes = self.stream.read_buf(&mut self.received).await;
            if bytes.context(StoreDisconnected)? == 0 {
                let text = String::from_utf8_lossy(&self.received);
                return Err(anyhow!(
                    "the server closed the connection in the middle of a response: {text:?}"
                )
                .context(StoreDisconnected));
            }
            if let Some(answer) = self.dialect.answer(&self.received)? {
                self.answer_bytes = answer.bytes;
                return Ok(answer);
            }
            if self.received.len() > ANSWER_BYTES_MAX {
                bail!("a response exceeds {ANSWER_BYTES_MAX} bytes");
            }
        }
    }
}

impl StoreProtocol {
    /// Fails unless every write reads back as acknowledged.
    pub(crate) async fn read_back(
        &self,
        server: SocketAddr,
        written: &[(KeyNumber, WriteNumber)],
    ) -> anyhow::Result<()> {
        let mut client = StoreClient::open(server, self).await?;
        for (key, stamp) in written {
            let shown = client.value(*key).await?;
            let is_kept = shown == Some(self.written_value(*key, *stamp)?);
            ensure!(is_kept, "an acknowledged write is missing: {key} is {shown:?}, not {stamp:?}");
        }
        Ok(())
    }

    fn written_value(&self, key: KeyNumber, stamp: WriteNumber) -> anyhow::Result<Value> {
        match self {
            Self::TomboloOrders(_) | Self::PostgresOrders(_) => {
                serde_json::from_str(&order::json(key, stamp)).context("an order is not JSON")
            }
            _ => parsed_value(stamp),
        }
    }
}

impl fmt::Debug for StoreClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("stream", &self.stream).finish_non_exhaustive()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::thread::{self, JoinHandle};

    use super::*;

    /// Starts a server that sends one of `answers` for each request.
    pub(crate) fn scripted(answers: &'static [&str]) -> (SocketAddr, JoinHandle<()>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let serving = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            for answer in answers {
                assert!(stream.read(&mut [0; 1 << 10]).unwrap() > 0);
                stream.write_all(answer.as_bytes()).unwrap();
            }
        });
        (server, serving)
    }

    #[tokio::test]
    async fn answers_are_told_apart_however_they_arrive() {
        // The start of the second answer comes with the first.
        let (server, serving) =
            scripted(&["+OK\r\n$", "7\r\n{\"n\":1}\r\n", "$-1\r\n", "-ERR no\r\n"]);
        let mut client = StoreClient::open(server, &StoreProtocol::Redis).await.unwrap();
        client.put(KeyNumber(1), WriteNumber(1)).await.unwrap();
        let value = client.value(KeyNumber(1)).await.unwrap();
        assert_eq!(value, Some(serde_json::json!({ "n": 1 })));
        assert_eq!(client.value(KeyNumber(2)).await.unwrap(), None);
        let refusal = client.put(KeyNumber(1), WriteNumber(2)).await.unwrap_err();
        assert_eq!(refusal.to_string(), "a request was refused: -ERR no");
        serving.join().unwrap();
    }
}
