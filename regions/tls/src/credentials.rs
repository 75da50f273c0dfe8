//! Credentials are the TLS configurations that one reading of `[tls]` and its files gives. They never change.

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
use tombolo_settings::Settings;
use tombolo_settings::{TlsMode, TlsSettings};

use crate::certificate::{self, Certificate, PemFile};
use crate::verifier::{ListenerVerifier, Trust, fingerprint};
use crate::{CertificateExpiry, HandshakeError, Side, TlsError};

/// The application protocols that a dialler offers. The second one only makes its first record longer than 255
/// bytes: a listener without TLS then reads an impossible frame length, and closes the connection at once.
const PEER_PROTOCOLS: [&[u8]; 2] = [b"tombolo", &[b'-'; 96]];

/// The contents of the files that the modes need.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Files {
    /// Authorities, certificate and key.
    peers: Option<[PemFile; 3]>,
    /// Certificate and key.
    https: Option<[PemFile; 2]>,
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
    listeners: Arc<ListenerVerifier>,
    diallers: Arc<dyn ClientCertVerifier>,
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
        let mut files = Self::default();
        if tls.replication != TlsMode::Off {
            files.peers = Some([read(&tls.ca_file)?, read(&tls.cert_file)?, read(&tls.key_file)?]);
        }
        if tls.serves_https() {
            files.https = Some(match tls.https_cert_file {
                Some(_) => [read(&tls.https_cert_file)?, read(&tls.https_key_file)?],
                None => [read(&tls.cert_file)?, read(&tls.key_file)?],
            });
        }
        Ok(files)
    }
}

impl Credentials {
    pub(crate) fn new(settings: Settings, files: Files) -> Result<Self, TlsError> {
        let mut credentials = Self {
            settings,
            files: Files::default(),
            peers: None,
            https: None,
            https_fingerprint: None,
            expiries: Vec::new(),
        };
        let expiries = |name, chain: &[Certificate]| -> Vec<_> {
            chain.iter().filter_map(|der| CertificateExpiry::read(name, der)).collect()
        };
        let earliest = |name, chain: &[Certificate]| {
            expiries(name, chain).into_iter().min_by_key(|it| it.end_s)
        };
        if let Some([authorities, own, key]) = &files.peers {
            let peers = PeerCredentials::new(&credentials.settings, authorities, own, key)?;
            credentials.expiries.extend(earliest("region", &peers.own.cert));
            // An old authority may stay in the file beside its successor.
            let authorities = expiries("authority", &authorities.certificates()?);
            credentials.expiries.extend(authorities.into_iter().max_by_key(|it| it.end_s));
            credentials.peers = Some(peers);
        }
        if let Some([own, key]) = &files.https {
            let own = certified_key(own, key)?;
            credentials.https_fingerprint = own.cert.first().map(fingerprint);
            credentials.expiries.extend(earliest("https", &own.cert));
            let mut config = ServerConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()?
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
            config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
            credentials.https = Some(Arc::new(config));
        }
        Ok(Self { files, ..credentials })
    }

    /// Checks that a peer with the same authorities would accept this region now, on either side.
    pub(crate) fn check_own(&self) -> Result<(), TlsError> {
        let Some(peers) = &self.peers else { return Ok(()) };
        let verify = |side| peers.verify(side, &peers.own.cert);
        let verified = verify(Side::Listener).and_then(|()| verify(Side::Dialler));
        verified.map_err(|cause| TlsError::Untrusted { path: peers.own_path.clone(), cause })
    }
}

impl PeerCredentials {
    fn new(
        settings: &Settings,
        authorities: &PemFile,
        own_file: &PemFile,
        key: &PemFile,
    ) -> Result<Self, TlsError> {
        let own = certified_key(own_file, key)?;
        let own_path = own_file.path.clone();
        let cluster = settings.cluster.id.as_str();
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
        let listeners = Arc::new(ListenerVerifier {
            trust: Trust::Authorities(Arc::clone(&roots)),
            algorithms,
        });
        let diallers = WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let diallers = diallers.build().map_err(|_| malformed())?;
        let resolver = || Arc::new(SingleCertAndKey::from(Arc::clone(&own)));

        let mut dialler = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::<ListenerVerifier>::clone(&listeners))
            .with_client_cert_resolver(resolver());
        dialler.alpn_protocols = PEER_PROTOCOLS.map(<[u8]>::to_vec).into();
        let mut listener = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(Arc::clone(&diallers))
            .with_cert_resolver(resolver());
        // A resumed session would skip the check of certificates.
        (dialler.resumption, listener.send_tls13_tickets) = (Resumption::disabled(), 0);
        let dialler = Arc::new(dialler);
        let listener = Arc::new(listener);
        Ok(Self { dialler, listener, listeners, diallers, own, own_path })
    }

    /// Verifies the `chain` that a region shows on `side` of a connection.
    pub(crate) fn verify(&self, side: Side, chain: &[Certificate]) -> Result<(), HandshakeError> {
        let (own, rest) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        Ok(match side {
            Side::Listener => self.listeners.verify(own, rest, UnixTime::now()),
            Side::Dialler => self.diallers.verify_client_cert(own, rest, UnixTime::now()).map(drop),
        }?)
    }
}

fn certified_key(certificate: &PemFile, key: &PemFile) -> Result<Arc<CertifiedKey>, TlsError> {
    let certified = CertifiedKey::from_der(certificate.certificates()?, key.key()?, &provider());
    certified.map(Arc::new).map_err(|cause| TlsError::KeyMismatch {
        key: key.path.clone(),
        certificate: certificate.path.clone(),
        cause,
    })
}
