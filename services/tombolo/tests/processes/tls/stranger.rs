//! A stranger dials a replication listener with a certificate of the test's choice.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, StreamOwned, SupportedProtocolVersion};
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Hello, Protocols, Purpose, encode_frame};
use tombolo_tls::IssuedFiles;

use super::CLUSTER;
use crate::support::{LocalRegion, connect, provider, read_frame, roots};

/// Dials `region`, which an authority in `ca` must have certified, and shows `own`.
pub(super) fn dial(
    region: &LocalRegion,
    ca: &Path,
    own: Option<&IssuedFiles>,
    version: &'static SupportedProtocolVersion,
) -> StreamOwned<ClientConnection, TcpStream> {
    let config = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
    let config = config.unwrap().with_root_certificates(roots(ca));
    let config = match own {
        Some(IssuedFiles { certificate, key }) => {
            let chain = vec![CertificateDer::from_pem_file(certificate).unwrap()];
            config.with_client_auth_cert(chain, PrivateKeyDer::from_pem_file(key).unwrap()).unwrap()
        }
        None => config.with_no_client_auth(),
    };
    let tls = ClientConnection::new(Arc::new(config), region.replication.ip().into()).unwrap();
    StreamOwned::new(tls, connect(region.replication))
}

/// Sends a hello of `b` that disturbs none of its connections. Describes the answer, or the error.
pub(super) fn greet_as_b(stream: impl Read + Write) -> String {
    match exchange(stream) {
        Ok(Frame::Welcome(_)) => "welcome".to_owned(),
        Ok(Frame::Refused { detail, .. }) => detail,
        Ok(frame) => panic!("{frame:?}"),
        Err(error) => error.to_string(),
    }
}

fn exchange(mut stream: impl Read + Write) -> io::Result<Frame> {
    let region = RegionId::new("b").unwrap();
    let hello = Hello {
        cluster: CLUSTER.to_owned(),
        region,
        replica: ReplicaId::new(region, Incarnation(1)),
        protocol_min: Protocols::SUPPORTED.min,
        protocol_max: Protocols::SUPPORTED.max,
        vector: VersionVector::new(),
        purpose: Purpose::History,
    };
    stream.write_all(&encode_frame(&Frame::Hello(hello)).unwrap())?;
    read_frame(&mut stream)
}
