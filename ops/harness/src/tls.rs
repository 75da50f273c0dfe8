//! Makes clients that trust only the authorities of a test.

use std::io;
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

/// Returns the cryptography that regions use.
#[expect(deprecated, reason = "the product uses this provider")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Returns the authorities in the file `ca`.
pub fn roots(ca: &Path) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_file_iter(ca).unwrap() {
        roots.add(authority.unwrap()).unwrap();
    }
    roots
}

/// Returns the settings of a client that trusts the authorities in the file `ca`.
pub fn client_config(ca: &Path) -> Arc<ClientConfig> {
    let config = ClientConfig::builder_with_provider(provider());
    let config = config.with_safe_default_protocol_versions().unwrap();
    Arc::new(config.with_root_certificates(roots(ca)).with_no_client_auth())
}

/// Completes a handshake with a server that an authority in `ca` has certified for its address.
pub(crate) fn handshake(
    mut stream: TcpStream,
    ca: &Path,
) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
    let mut tls =
        ClientConnection::new(client_config(ca), stream.peer_addr()?.ip().into()).unwrap();
    tls.complete_io(&mut stream)?;
    Ok(StreamOwned::new(tls, stream))
}
