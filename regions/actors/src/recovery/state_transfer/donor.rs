//! The donor sends its state to a peer in parts. Each part comes from the view that is current at that time.

use core::time::Duration;
use std::sync::Arc;

use tombolo_protocol::limits::LISTED_MAX;
use tombolo_protocol::{Frame, RefusalCode};
use tombolo_replication::state_transfer::{Pull, Pulled};

use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::links::Link;
use crate::recovery::verification::LocalData;

/// The limits of a part: items or records, and bytes. A larger item travels alone.
const PART_LIMITS: (usize, usize) = (LISTED_MAX, 1 << 20);

/// The longest silence allowed from the recipient, which waits for its disk.
const PULL_TIMEOUT: Duration = Duration::from_mins(2);

const PULL_BYTES_MAX: usize = 4 << 10;

#[derive(Debug)]
pub(crate) struct DonorSession {
    pub(crate) link: Arc<Link>,
    pub(crate) local_data: LocalData,
    pub(crate) silence_max: Duration,
}

impl DonorSession {
    /// Serves a peer that has been welcomed, until the connection ends.
    pub(crate) async fn run(
        self,
        mut reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionError {
        let mut replaced = self.link.replace_transfer_connection();
        let ended = tokio::select! {
            biased;
            ended = self.serve(&mut reader, &mut writer) => ended,
            // The sender lives as long as the link.
            _ = replaced.changed() => ConnectionError::Replaced,
            closed = self.link.closed() => closed,
        };
        writer.end(ended, self.silence_max).await
    }

    async fn serve(&self, reader: &mut FrameReader, writer: &mut FrameWriter) -> ConnectionError {
        loop {
            let answered = match reader.read(PULL_BYTES_MAX, PULL_TIMEOUT).await {
                Ok(Frame::Pull(pull)) => self.answer(pull).await,
                Ok(Frame::Refused { code, detail }) => {
                    return ConnectionError::Refused { code, detail };
                }
                Ok(_) => Err(ConnectionError::Refusing {
                    code: RefusalCode::Malformed,
                    detail: "expected a state transfer request".to_owned(),
                }),
                Err(ConnectionError::Frame(error)) => {
                    Err(crate::peers::connection::malformed(&error))
                }
                Err(error) => Err(error),
            };
            let written = match answered {
                Ok(pulled) => writer.write(&Frame::Pulled(pulled)).await,
                Err(error) => return error,
            };
            match written {
                Ok(bytes) => self.link.facts().bytes_sent += bytes,
                Err(error) => return error,
            }
        }
    }

    async fn answer(&self, pull: Pull) -> Result<Pulled, ConnectionError> {
        let limits = self.local_data.limits(PART_LIMITS);
        let mut pulled = self.local_data.read(move |view| view.answer_pull(pull, limits)).await?;
        // If this region is in a state transfer itself, its items may reflect unapplied changes. Read that
        // set after the items, because it is recorded before they arrive.
        pulled.until.join(&self.local_data.transfer.knowledge());
        Ok(pulled)
    }
}
