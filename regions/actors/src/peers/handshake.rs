//! The dialling side performs the same handshake for every kind of connection.

use core::time::Duration;

use tokio::time::timeout_at;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Hello, Protocols, Purpose, Welcome};
use tombolo_settings::TlsMode;

use crate::host::Connection;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::peers::endpoint::{DialError, Encryption, PeerEndpoint};

/// Builds the hello of `own`, which has applied `vector`.
pub(crate) fn hello(
    cluster: &str,
    own: ReplicaId,
    vector: VersionVector,
    purpose: Purpose,
) -> Hello {
    Hello {
        cluster: cluster.to_owned(),
        region: own.region,
        replica: own,
        protocol_min: Protocols::OFFERED.min,
        protocol_max: Protocols::OFFERED.max,
        vector,
        purpose,
    }
}

/// Dials `endpoint`, sends `hello`, and returns the connection with the peer's welcome. The connection and the
/// handshake together may take `wait`. If TLS is optional and fails, plain text may take as long again.
pub(crate) async fn dial(
    endpoint: &PeerEndpoint,
    hello: Hello,
    expected: RegionId,
    wait: Duration,
) -> Result<(FrameReader, FrameWriter, Welcome), ConnectionError> {
    let dial = |encryption| dial_with(endpoint, encryption, hello.clone(), expected, wait);
    match endpoint.tls_mode() {
        TlsMode::Off => dial(Encryption::None).await,
        TlsMode::Required => dial(Encryption::Tls).await,
        TlsMode::Optional => match dial(Encryption::Tls).await {
            // A peer's refusal of the certificate arrives in place of its welcome.
            Err(
                error @ (ConnectionError::Dial(DialError::Tls(_)) | ConnectionError::Handshake(_)),
            ) if !error.is_silence() => dial(Encryption::None).await,
            dialled => dialled,
        },
    }
}

async fn dial_with(
    endpoint: &PeerEndpoint,
    encryption: Encryption,
    hello: Hello,
    expected: RegionId,
    wait: Duration,
) -> Result<(FrameReader, FrameWriter, Welcome), ConnectionError> {
    let connected = endpoint.connect(expected, encryption, wait).await;
    let (Connection { reader, writer, peer }, mut attempt) = connected?;
    if let Some(peer) = peer {
        Protocols::check_region(peer, expected)?;
    }
    let mut reader = FrameReader::new(reader);
    let mut writer = FrameWriter::new(writer);
    writer.lease.clone_from(&endpoint.lease);
    let purpose = hello.purpose;
    let answer = timeout_at(attempt.deadline, async {
        writer.write(&Frame::Hello(hello)).await?;
        reader.read(HELLO_BYTES_MAX, Duration::MAX).await
    });
    let answer = answer.await.unwrap_or(Err(ConnectionError::Silent));
    match answer.map_err(|error| ConnectionError::Handshake(Box::new(error)))? {
        Frame::Welcome(welcome) => {
            Protocols::OFFERED.check(&welcome, expected)?;
            Protocols::SUPPORTED.check_release(expected, welcome.protocol)?;
            writer.outdated = attempt.outdated.take();
            attempt.confirm();
            if purpose.listener_sends_items() {
                reader.accept_parts();
            }
            if purpose.dialer_sends_items() {
                writer.send_parts();
            }
            Ok((reader, writer, welcome))
        }
        Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
        _ => Err(ConnectionError::Unexpected { what: "expected a handshake response" }),
    }
}
