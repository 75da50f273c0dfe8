//! The history server answers a peer's requests for a stream's running hash at a given sequence, and for
//! the starts of that peer's region.

use core::time::Duration;

use tokio::time::timeout;
use tombolo_protocol::Frame;
use tombolo_replication::Streams;
use tombolo_replication::fork::StartIds;
use tombolo_storage::journal::JournalReader;

use crate::host;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};

/// The request limit of a connection: one for each possible stream, and as many again for searches.
const REQUESTS_MAX: usize = 2048;

/// Answers requests until the connection ends. The hash at a stream's end needs no log read.
pub(crate) async fn serve_history(
    streams: &Streams,
    starts: impl Fn() -> StartIds,
    journal: JournalReader,
    mut reader: FrameReader,
    mut writer: FrameWriter,
    silence_max: Duration,
) -> ConnectionError {
    let mut log = journal.log_for_peers();
    for _ in 0..REQUESTS_MAX {
        let answer = match reader.read(HELLO_BYTES_MAX, silence_max).await {
            Ok(Frame::RequestHistory { origin, seq }) if streams.get(&origin).seq == seq => {
                Frame::History { seq, hash: Some(streams.get(&origin).hash) }
            }
            Ok(Frame::RequestHistory { origin, seq }) => {
                // The lookup may scan a whole segment.
                let lookup = host::blocking(move || {
                    let hash = log.hash_at(origin, seq);
                    (log, hash)
                });
                let Ok((back, hash)) = lookup.await else { return ConnectionError::Stopped };
                log = back;
                match hash {
                    Ok(hash) => Frame::History { seq, hash },
                    Err(error) => return error.into(),
                }
            }
            Ok(Frame::RequestStarts) => Frame::Starts(starts()),
            Ok(_) => return ConnectionError::Unexpected { what: "expected a history request" },
            Err(error) => return error,
        };
        match timeout(silence_max, writer.write(&answer)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => return error,
            Err(_) => return ConnectionError::Silent,
        }
    }
    ConnectionError::Closed
}
