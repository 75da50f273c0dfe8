//! Every client of an outside server checks its certificate here: the database's as psql does, the others as curl does.
//!
//! Operators try a server with those tools first, and PostgreSQL's manual makes certificates that webpki alone would
//! refuse. A client trusts the authorities of one file, or else those of the system. Regions check each other by
//! stricter rules, which share no decision with these.

mod chain;
mod channel_binding;
mod https;
mod names;
mod normalized;
mod refusal;
mod verifier;
mod x509;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::WantsClientCert;
use rustls::client::danger::ServerCertVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ConfigBuilder, InconsistentKeys};

pub use self::channel_binding::server_end_point;
pub use self::https::{https_agent, probe_config};
pub use self::refusal::explain_handshake;
use self::verifier::ServerVerifier;
use self::x509::X509;
use crate::TlsError;
use crate::certificate::PemFile;
use crate::credentials::provider;

/// The checks of a server's certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verification {
    /// Any certificate is accepted, and no authority is read.
    None,
    /// It must come from a trusted authority, as with `sslmode=verify-ca`.
    Authority,
    /// It must also name the host, as with `sslmode=verify-full`.
    Full,
}

/// The program that a client follows where psql and curl differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Convention {
    Psql,
    Curl,
}

/// The TLS settings of a database's client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatabaseTls {
    /// The checks of the server's certificate.
    pub verification: Verification,
    /// The trusted authorities. `None` means those of the system.
    pub ca_file: Option<PathBuf>,
    /// The files of the client's certificate and of its key.
    pub identity: Option<(PathBuf, PathBuf)>,
}

impl DatabaseTls {
    /// Returns the verifier of the server's certificate.
    pub fn verifier(&self) -> Result<Arc<dyn ServerCertVerifier>, TlsError> {
        let ca_file = self.ca_file.as_deref();
        Ok(Arc::new(ServerVerifier::new(self.verification, Convention::Psql, ca_file)?))
    }

    /// Reads the files. Pass the error of a handshake through [`explain_handshake`].
    pub fn client_config(&self) -> Result<ClientConfig, TlsError> {
        with_identity(builder(self.verifier()?)?, self.identity.as_ref())
    }
}

/// Returns the configuration of a client that makes all checks. It trusts `ca_file`, or else the system's authorities.
pub fn client_config(ca_file: Option<&Path>) -> Result<ClientConfig, TlsError> {
    client_config_with(ca_file, None)
}

/// Works like [`client_config`]. `identity` has the files of a certificate that the client shows, and of its key.
pub fn client_config_with(
    ca_file: Option<&Path>,
    identity: Option<&(PathBuf, PathBuf)>,
) -> Result<ClientConfig, TlsError> {
    let verifier = ServerVerifier::new(Verification::Full, Convention::Curl, ca_file)?;
    with_identity(builder(Arc::new(verifier))?, identity)
}

fn with_identity(
    builder: ConfigBuilder<ClientConfig, WantsClientCert>,
    files: Option<&(PathBuf, PathBuf)>,
) -> Result<ClientConfig, TlsError> {
    let Some((certificate, key)) = files else { return Ok(builder.with_no_client_auth()) };
    let identity = SingleCertAndKey::from(identity(certificate, key)?);
    Ok(builder.with_client_cert_resolver(Arc::new(identity)))
}

fn builder(
    verifier: Arc<dyn ServerCertVerifier>,
) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, TlsError> {
    let builder =
        ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier))
}

/// Pairs a certificate with its key. The library's own comparison cannot read version 1.
fn identity(certificate: &Path, key: &Path) -> Result<CertifiedKey, TlsError> {
    let chain = PemFile::read(certificate)?.certificates()?;
    let signer = provider().key_provider.load_private_key(PemFile::read(key)?.key()?);
    let signer = signer.map_err(|_| TlsError::UnsupportedKey { path: key.to_owned() })?;
    let certified = chain.first().and_then(|own| X509::parse(own)).map(|own| own.public_key);
    if signer.public_key().as_deref() != certified.as_deref() {
        return Err(TlsError::KeyMismatch {
            key: key.to_owned(),
            certificate: certificate.to_owned(),
            cause: InconsistentKeys::KeyMismatch.into(),
        });
    }
    Ok(CertifiedKey::new(chain, signer))
}
