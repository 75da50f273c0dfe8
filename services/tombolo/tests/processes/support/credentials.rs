//! Credentials make a client use TLS, or send a token.

use std::io;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

/// A client's trusted authority and token. The default is plain text without a token.
#[derive(Debug, Clone, Default)]
pub(crate) struct Credentials {
    /// The file of the trusted authorities, which each new connection reads. It turns TLS on.
    pub(crate) ca: Option<PathBuf>,
    /// The bearer token of every request.
    pub(crate) token: Option<String>,
}

#[expect(deprecated, reason = "the product uses this provider")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Returns the authorities in the file `ca`.
pub(crate) fn roots(ca: &Path) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_file_iter(ca).unwrap() {
        roots.add(authority.unwrap()).unwrap();
    }
    roots
}

/// Completes a handshake with a server that an authority in `ca` has certified for its address.
pub(super) fn handshake(
    mut stream: TcpStream,
    ca: &Path,
) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
    let config = ClientConfig::builder_with_provider(provider());
    let config = config.with_safe_default_protocol_versions().unwrap();
    let config = config.with_root_certificates(roots(ca)).with_no_client_auth();
    let mut tls = ClientConnection::new(Arc::new(config), stream.peer_addr()?.ip().into()).unwrap();
    tls.complete_io(&mut stream)?;
    Ok(StreamOwned::new(tls, stream))
}
