//! HTTP clients trust the authorities of one file, or else those of the system.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::TlsError;
use crate::certificate::PemFile;
use crate::credentials::provider;

/// Returns the certificates in `ca_file`, or else the system's.
pub(crate) fn authorities(
    ca_file: Option<&Path>,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let authorities = match ca_file {
        Some(path) => PemFile::read(path)?.certificates()?,
        // A system's store often has a few entries that cannot be read.
        None => rustls_native_certs::load_native_certs().certs,
    };
    if authorities.is_empty() {
        return Err(TlsError::NoSystemRoots);
    }
    Ok(authorities)
}

/// Returns the TLS configuration of a client that calls `https` URLs.
pub fn client_config(ca_file: Option<&Path>) -> Result<TlsConfig, TlsError> {
    let authorities = authorities(ca_file)?;
    let roots =
        RootCerts::from(authorities.iter().map(|der| Certificate::from_der(der).to_owned()));
    Ok(TlsConfig::builder()
        .root_certs(roots)
        .unversioned_rustls_crypto_provider(provider())
        .build())
}

/// Returns the TLS configuration for probing a listener of this machine. Send no secret with it.
///
/// It accepts any certificate, because one from an outside authority does not name the loopback address.
pub fn probe_config() -> TlsConfig {
    TlsConfig::builder()
        .disable_verification(true)
        .unversioned_rustls_crypto_provider(provider())
        .build()
}
