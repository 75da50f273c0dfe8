//! A reload must never pair a new certificate with an old key.
//!
//! So credentials hold all TLS configurations that one reading of `[tls]` and its files gives, and never change.

use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::UnixTime;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tombolo_settings::{Settings, TlsMode, TlsSettings};

use crate::certificate::{self, Certificate, PemFile};
use crate::verifier::{ListenerVerifier, Trust, fingerprint};
use crate::{CertificateExpiry, HandshakeError, HandshakeSide, TlsError};

/// The application protocols that a dialler offers. The second one only makes its first record longer than 255
/// bytes: a listener without TLS then reads an impossible frame length, and closes the connection at once.
const PEER_PROTOCOLS: [&[u8]; 2] = [b"tombolo", &[b'-'; 96]];

/// The contents of the files that the modes need.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Files {
    peers: Option<PeerFiles>,
    https: Option<IdentityFiles>,
}

#[derive(Clone, PartialEq, Eq)]
struct PeerFiles {
    authorities: PemFile,
    identity: IdentityFiles,
}

#[derive(Clone, PartialEq, Eq)]
struct IdentityFiles {
    certificate: PemFile,
    key: PemFile,
}

pub(crate) struct Credentials {
    pub(crate) settings: Settings,
    pub(crate) files: Files,
    pub(crate) peers: Option<PeerCredentials>,
    pub(crate) https: Option<Arc<ServerConfig>>,
    pub(crate) https_fingerprint: Option<String>,
    pub(crate) expiries: Vec<CertificateExpiry>,
}

pub(crate) struct PeerCredentials {
    pub(crate) dialler: Arc<ClientConfig>,
    pub(crate) listener: Arc<ServerConfig>,
    listener_verifier: Arc<ListenerVerifier>,
    dialler_verifier: Arc<dyn ClientCertVerifier>,
    own: Arc<CertifiedKey>,
    own_path: PathBuf,
}

#[expect(
    deprecated,
    reason = "the post-quantum provider needs aws-lc, which takes minutes to build"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

impl Files {
    pub(crate) fn read(tls: &TlsSettings) -> Result<Self, TlsError> {
        // The settings' own check has made sure that these paths are set.
        let read = |path: &Option<PathBuf>| PemFile::read(&path.clone().unwrap_or_default());
        let identity = |certificate, key| -> Result<_, TlsError> {
            Ok(IdentityFiles { certificate: read(certificate)?, key: read(key)? })
        };
        let mut files = Self::default();
        if tls.replication != TlsMode::Off {
            files.peers = Some(PeerFiles {
                authorities: read(&tls.ca_file)?,
                identity: identity(&tls.cert_file, &tls.key_file)?,
            });
        }
        if tls.serves_https() {
            files.https = Some(match tls.https_cert_file {
                Some(_) => identity(&tls.https_cert_file, &tls.https_key_file)?,
                None => identity(&tls.cert_file, &tls.key_file)?,
            });
        }
        Ok(files)
    }
}

impl Credentials {
    pub(crate) fn new(settings: Settings, files: Files) -> Result<Self, TlsError> {
        let mut expiries = Vec::new();
        let mut peers = None;
        if let Some(files) = &files.peers {
            let credentials = PeerCredentials::new(&settings, files)?;
            expiries.extend(CertificateExpiry::earliest("region", &credentials.own.cert));
            // An old authority may stay in the file beside its successor.
            let authorities = files.authorities.certificates()?;
            expiries.extend(CertificateExpiry::latest("authority", &authorities));
            peers = Some(credentials);
        }
        let mut https = None;
        let mut https_fingerprint = None;
        if let Some(identity) = &files.https {
            let own = certified_key(identity)?;
            https_fingerprint = own.cert.first().map(fingerprint);
            expiries.extend(CertificateExpiry::earliest("https", &own.cert));
            https = Some(https_config(own)?);
        }
        Ok(Self { settings, files, peers, https, https_fingerprint, expiries })
    }

    /// Checks that a peer with the same authorities would accept this region now, on either side.
    pub(crate) fn check_own(&self) -> Result<(), TlsError> {
        let Some(peers) = &self.peers else { return Ok(()) };
        for side in [HandshakeSide::Listener, HandshakeSide::Dialler] {
            if let Err(cause) = peers.verify(side, &peers.own.cert) {
                return Err(TlsError::Untrusted { path: peers.own_path.clone(), cause });
            }
        }
        Ok(())
    }
}

impl PeerCredentials {
    fn new(settings: &Settings, files: &PeerFiles) -> Result<Self, TlsError> {
        let PeerFiles { authorities, identity } = files;
        let own = certified_key(identity)?;
        let own_path = identity.certificate.path.clone();
        let cluster = settings.cluster.id.plain();
        let region = settings.region.name;
        if let Err(HandshakeError::WrongName { expected, found }) =
            certificate::region(own.end_entity_cert()?, cluster, Some(region))
        {
            return Err(TlsError::WrongName { path: own_path, expected, found });
        }
        let mut roots = RootCertStore::empty();
        let provider = provider();
        let malformed = || authorities.malformed("certificate");
        for authority in authorities.certificates()? {
            roots.add(authority).map_err(|_| malformed())?;
        }
        let roots = Arc::new(roots);
        let algorithms = provider.signature_verification_algorithms;
        let listener_verifier = Arc::new(ListenerVerifier {
            trust: Trust::Authorities(Arc::clone(&roots)),
            algorithms,
        });
        let dialler_verifier =
            WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let dialler_verifier = dialler_verifier.build().map_err(|_| malformed())?;
        let resolver = || Arc::new(SingleCertAndKey::from(Arc::clone(&own)));

        let mut dialler = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::<ListenerVerifier>::clone(&listener_verifier))
            .with_client_cert_resolver(resolver());
        dialler.alpn_protocols = PEER_PROTOCOLS.map(<[u8]>::to_vec).into();
        let mut listener = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(Arc::clone(&dialler_verifier))
            .with_cert_resolver(resolver());
        // A resumed session would skip the check of certificates.
        dialler.resumption = Resumption::disabled();
        listener.send_tls13_tickets = 0;
        let dialler = Arc::new(dialler);
        let listener = Arc::new(listener);
        Ok(Self { dialler, listener, listener_verifier, dialler_verifier, own, own_path })
    }

    /// Verifies the `chain` that a region shows on `side` of a connection.
    pub(crate) fn verify(
        &self,
        side: HandshakeSide,
        chain: &[Certificate],
    ) -> Result<(), HandshakeError> {
        let (own, intermediates) =
            chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        let now = UnixTime::now();
        match side {
            HandshakeSide::Listener => self.listener_verifier.verify(own, intermediates, now)?,
            HandshakeSide::Dialler => {
                self.dialler_verifier.verify_client_cert(own, intermediates, now)?;
            }
        }
        Ok(())
    }
}

fn https_config(own: Arc<CertifiedKey>) -> Result<Arc<ServerConfig>, TlsError> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}

fn certified_key(identity: &IdentityFiles) -> Result<Arc<CertifiedKey>, TlsError> {
    let IdentityFiles { certificate, key } = identity;
    let certified = CertifiedKey::from_der(certificate.certificates()?, key.key()?, &provider());
    certified.map(Arc::new).map_err(|cause| TlsError::KeyMismatch {
        key: key.path.clone(),
        certificate: certificate.path.clone(),
        cause,
    })
}
