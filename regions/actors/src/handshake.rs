//! The dialling side performs the same handshake for every kind of connection.

use core::time::Duration;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Hello, Protocols, Purpose, Welcome};

use crate::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::host::connect;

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
        protocol_min: Protocols::SUPPORTED.min,
        protocol_max: Protocols::SUPPORTED.max,
        vector,
        purpose,
    }
}

/// Dials `address`, sends `hello`, and returns the connection with the peer's welcome.
pub(crate) async fn dial(
    address: (&str, u16),
    hello: Hello,
    expected: RegionId,
) -> Result<(FrameReader, FrameWriter, Welcome), ConnectionError> {
    let (read, write) = connect(address).await?;
    let (mut reader, mut writer) = (FrameReader::new(read), FrameWriter::new(write));
    writer.write(&Frame::Hello(hello)).await?;
    // The caller sets a timeout for the whole handshake.
    match reader.read(HELLO_BYTES_MAX, Duration::MAX).await? {
        Frame::Welcome(welcome) => match Protocols::SUPPORTED.check(&welcome, expected) {
            Ok(()) => Ok((reader, writer, welcome)),
            Err((code, detail)) => Err(ConnectionError::Refusing { code, detail }),
        },
        Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
        _ => Err(ConnectionError::Unexpected { what: "something else than a welcome" }),
    }
}
