//! A node trusts exactly the HTTPS certificate that another node has announced in their database.
//!
//! That certificate may come from any authority, and may name only a load balancer.

use std::io;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::version::TLS13;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::credentials::provider;
use crate::verifier::{ListenerVerifier, Trust};
use crate::{Tls, TlsStream};

impl Tls {
    /// Returns the fingerprint of the certificate that the HTTPS listeners show now.
    pub fn https_fingerprint(&self) -> Option<String> {
        self.0.credentials.load().https_fingerprint.clone()
    }
}

/// Performs a handshake with an HTTPS listener, whose certificate must have `fingerprint`.
pub async fn connect_pinned(stream: TcpStream, fingerprint: String) -> io::Result<Box<TlsStream>> {
    let provider = provider();
    let name = ServerName::from(stream.peer_addr()?.ip());
    let verifier = ListenerVerifier {
        trust: Trust::Fingerprint(fingerprint),
        algorithms: provider.signature_verification_algorithms,
    };
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    Ok(Box::new(stream.into()))
}
