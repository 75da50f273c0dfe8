//! The donor sends its state to a peer in parts. Each part comes from the view that is current at that time.

use core::time::Duration;
use std::sync::Arc;

use tombolo_protocol::limits::LISTED_MAX;
use tombolo_protocol::{Frame, Protocols, RefusalCode, encode_row};
use tombolo_replication::state_transfer::{PartContent, Pull, Pulled};
use tombolo_storage::{StorageError, View};

use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::links::Link;
use crate::recovery::verification::{LocalData, PageSize};

/// The limits of a page of items or records.
const PART_LIMITS: PageSize = PageSize { items: LISTED_MAX, bytes: 1 << 20 };

/// The longest silence allowed from the recipient, which waits for its disk.
const PULL_TIMEOUT: Duration = Duration::from_mins(2);

const PULL_BYTES_MAX: usize = 4 << 10;

#[derive(Debug)]
pub(crate) struct DonorSession {
    pub(crate) link: Arc<Link>,
    pub(crate) protocol: u8,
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
                Ok(bytes) => self.link.traffic().bytes_sent += bytes,
                Err(error) => return error,
            }
        }
    }

    async fn answer(&self, pull: Pull) -> Result<Pulled, ConnectionError> {
        let limits = self.local_data.limits(PART_LIMITS, self.protocol);
        let read = self.local_data.read(move |view| {
            let pulled = view.answer_pull(pull, limits)?;
            Ok((oversized(view, &pulled.content, limits.row_bytes_max)?, pulled))
        });
        let (oversized, mut pulled) = read.await?;
        if let Some(item) = oversized {
            self.check_oversized(&item, limits.row_bytes_max)?;
        }
        // If this region is in a state transfer itself, its items may reflect unapplied changes. Read that
        // set after the items, because it is recorded before they arrive.
        pulled.until.join(&self.local_data.transfer.knowledge());
        Ok(pulled)
    }

    /// Refuses to send `item` beyond the limit of parts. An older peer gets it, since its limit is unknown.
    fn check_oversized(&self, item: &str, bytes_max: usize) -> Result<(), ConnectionError> {
        let peer = self.link.peer;
        if self.protocol < Protocols::WITH_PARTS {
            let reason =
                format!("{item}, and {peer} runs a release that cannot receive so large an item");
            tracing::warn!(%peer, reason, "state transfer may fail; upgrade the peer if it does");
            return Ok(());
        }
        let detail =
            format!("{item}, but a state transfer allows {bytes_max}; make the item smaller");
        tracing::error!(%peer, reason = detail, "cannot send a snapshot");
        Err(ConnectionError::Refusing { code: RefusalCode::Unavailable, detail })
    }
}

/// Describes the item of `content` that exceeds `bytes_max`. Such an item is alone on its page.
fn oversized(
    view: &View,
    content: &PartContent,
    bytes_max: usize,
) -> Result<Option<String>, StorageError> {
    let PartContent::Items { table, items, .. } = content else { return Ok(None) };
    let ([(key, state)], Some(table)) = (&items[..], view.catalog().by_id(table)) else {
        return Ok(None);
    };
    let (key, table, bytes) = (key.as_str(), table.name.as_str(), encode_row(state)?.len());
    Ok((bytes > bytes_max).then(|| format!("key {key:?} in table {table:?} has {bytes} bytes")))
}
