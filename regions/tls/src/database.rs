//! A database's URL chooses the checks of its certificate with libpq's `sslmode`, but rustls always makes them all.
//!
//! This verifier makes only the chosen ones. For example, `verify-ca` checks the chain and not the host's name.

use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use tombolo_settings::SslMode;

use crate::TlsError;
use crate::client::authorities;
use crate::credentials::provider;
use crate::verifier::{ListenerVerifier, Trust};

/// Returns the TLS configuration of a database's client. It trusts `ca_file`, or else the system's authorities.
pub fn database_config(ca_file: Option<&Path>, mode: SslMode) -> Result<ClientConfig, TlsError> {
    let checks_name = mode == SslMode::VerifyFull;
    let checks_chain = checks_name || mode == SslMode::VerifyCa || ca_file.is_some();
    let mut roots = RootCertStore::empty();
    if checks_chain {
        roots.add_parsable_certificates(authorities(ca_file)?);
    }
    let algorithms = provider().signature_verification_algorithms;
    let chain = ListenerVerifier { trust: Trust::Authorities(roots.into()), algorithms };
    let verifier = Arc::new(DatabaseVerifier { chain, checks_chain, checks_name });
    let builder =
        ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth())
}

#[derive(Debug)]
struct DatabaseVerifier {
    chain: ListenerVerifier,
    checks_chain: bool,
    checks_name: bool,
}

impl ServerCertVerifier for DatabaseVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.checks_chain {
            self.chain.verify(own, intermediates, now)?;
        }
        if self.checks_name {
            verify_server_name(&ParsedCertificate::try_from(own)?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}
