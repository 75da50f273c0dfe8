//! Connects to a server in plain text, or with TLS and a token.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tombolo_harness::tls::client_config;

/// A client's TLS settings and token. The default is plain text without a token.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClientCredentials {
    tls: Option<Arc<ClientConfig>>,
    token: Option<String>,
}

/// A connection with or without TLS.
pub(crate) trait AsyncStream: AsyncRead + AsyncWrite + Unpin + Send + fmt::Debug {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + fmt::Debug> AsyncStream for S {}

impl dyn AsyncStream {
    /// Writes `bytes`, and leaves none in the buffer of TLS.
    pub(crate) async fn send(&mut self, bytes: &[u8]) -> std::io::Result<()> {
        self.write_all(bytes).await?;
        self.flush().await
    }
}

impl ClientCredentials {
    /// Uses TLS, and trusts only the authority in `ca_file`.
    pub(crate) fn trusting(ca_file: &Path) -> Self {
        Self { tls: Some(client_config(ca_file)), token: None }
    }

    pub(crate) fn with_token(&self, token: &str) -> Self {
        Self { tls: self.tls.clone(), token: Some(token.to_owned()) }
    }

    pub(crate) fn uses_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Connects with `TCP_NODELAY`, and completes any TLS handshake.
    ///
    /// PostgreSQL must first be asked for TLS with a `tls_request`, and agrees with an `S`.
    pub(crate) async fn connect(
        &self,
        server: SocketAddr,
        tls_request: Option<&[u8]>,
    ) -> anyhow::Result<Box<dyn AsyncStream>> {
        let stream = TcpStream::connect(server).await;
        let mut stream = stream.with_context(|| format!("cannot connect to {server}"))?;
        stream.set_nodelay(true)?;
        let Some(config) = self.tls.clone() else { return Ok(Box::new(stream)) };
        if let Some(request) = tls_request {
            stream.write_all(request).await?;
            ensure!(stream.read_u8().await? == b'S', "{server} does not offer TLS");
        }
        let stream = TlsConnector::from(config).connect(server.ip().into(), stream).await;
        Ok(Box::new(stream.with_context(|| format!("the TLS handshake with {server} failed"))?))
    }

    /// Adds the token to a formatted request.
    pub(crate) fn authorize(&self, request: String) -> String {
        let Some(token) = &self.token else { return request };
        super::with_header(&request, "Authorization", &format!("Bearer {token}"))
    }
}
