//! The donor sends its state to a peer in parts. Each part comes from the view that is current at that time.
//!
//! After the head, a recipient asks once for all parts, and for the log. The socket alone then sets the pace. The log
//! goes first, and the parts take the rest of the link, so the copy ends whenever the link outruns the writes.

use core::cell::Cell;
use core::convert::Infallible;
use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::sleep;
use tombolo_causality::VersionVector;
use tombolo_protocol::limits::LISTED_MAX;
use tombolo_protocol::{Frame, RefusalCode};
use tombolo_replication::reconciler::Span;
use tombolo_replication::state_transfer::{PartContent, PartSelector, Pull, PullAll, Pulled};

use super::log_sender::{LogSender, LogSource, QUEUED_FRAMES, QueuedFrame};
use crate::host;
use crate::host::reads::in_background;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, malformed};
use crate::peers::links::Link;
use crate::recovery::verification::{LocalData, PageSize};

/// The limits of a page of items or records.
const PART_LIMITS: PageSize = PageSize { items: LISTED_MAX, bytes: 1 << 20 };

/// The limits of one step of a count. Steps and parts take turns, so the count is far ahead.
const COUNT_LIMITS: PageSize = PageSize { items: 32 * LISTED_MAX, bytes: 4 << 20 };

/// The longest silence allowed from a recipient that has not asked for a stream yet.
const PULL_TIMEOUT: Duration = Duration::from_mins(2);

/// A request may name every table.
const PULL_BYTES_MAX: usize = 1 << 20;

/// The pause between two reports of the count. They also show that the donor is alive.
const COUNT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct DonorSession {
    pub(crate) link: Arc<Link>,
    pub(crate) local_data: LocalData,
    pub(crate) log: LogSource,
    pub(crate) silence_max: Duration,
}

/// The state that the tasks of a session share.
struct DonorState {
    /// The parts to send, or the error that ends the connection. The error waits its turn, so that a refusal interrupts
    /// no frame.
    parts: mpsc::Sender<Result<Pulled, ConnectionError>>,
    /// The position from which the recipient wants the log.
    follow: mpsc::Sender<VersionVector>,
    /// True once the recipient has asked for a stream. It may be silent from then on.
    is_streaming: Cell<bool>,
    /// The number of items and records, once they are counted.
    count: Cell<Option<u64>>,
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

    /// Reads the next part and the log while the previous frame is sent.
    async fn serve(&self, reader: &mut FrameReader, writer: &mut FrameWriter) -> ConnectionError {
        let (parts, queued_parts) = mpsc::channel(1);
        let (log, queued_log) = mpsc::channel(QUEUED_FRAMES);
        let (follow, mut followed) = mpsc::channel(1);
        let shared =
            DonorState { parts, follow, is_streaming: Cell::new(false), count: Cell::new(None) };
        let reading_log = async {
            let after = followed.recv().await.ok_or(ConnectionError::Stopped)?;
            LogSender::new(&self.log, after, log.clone()).run(self.link.peer).await
        };
        let reading = async {
            let Err(error) = tokio::select! {
                biased;
                ended = reading_log => ended,
                ended = self.answer_requests(reader, &shared) => ended,
            };
            // The sending task returns once it has this error, or one of its own.
            shared.parts.send(Err(error)).await.ok();
            core::future::pending().await
        };
        let Err(error) = tokio::select! {
            biased;
            ended = self.send(writer, queued_log, queued_parts, &shared) => ended,
            never = reading => never,
        };
        error
    }

    async fn answer_requests(
        &self,
        reader: &mut FrameReader,
        shared: &DonorState,
    ) -> Result<Infallible, ConnectionError> {
        loop {
            let read =
                reader.read_awaited(PULL_BYTES_MAX, PULL_TIMEOUT, || shared.is_streaming.get());
            match read.await {
                Ok(Frame::Pull(pull)) => {
                    let pulled = self.answer(pull).await?;
                    shared.parts.send(Ok(pulled)).await.map_err(|_| ConnectionError::Stopped)?;
                }
                Ok(Frame::PullAll(pulls)) => {
                    shared.is_streaming.set(true);
                    tokio::try_join!(self.stream(pulls, shared), self.count(shared))?;
                }
                Ok(Frame::Follow { after }) => {
                    shared.is_streaming.set(true);
                    // A connection has one log. A further request changes nothing.
                    shared.follow.try_send(after).ok();
                }
                Ok(Frame::Refused { code, detail }) => {
                    return Err(ConnectionError::Refused { code, detail });
                }
                Ok(_) => {
                    let detail = "expected a state transfer request".to_owned();
                    return Err(ConnectionError::Refusing { code: RefusalCode::Malformed, detail });
                }
                Err(ConnectionError::Frame(error)) => return Err(malformed(&error)),
                Err(error) => return Err(error),
            }
        }
    }

    async fn stream(&self, pulls: PullAll, shared: &DonorState) -> Result<(), ConnectionError> {
        let mut request = pulls.request;
        for first in pulls.parts {
            let (end, mut closing) = self.end_of(first.clone()).await?;
            let mut next = Some(first);
            while let Some(mut part) = next {
                let room = shared.parts.reserve().await.map_err(|_| ConnectionError::Stopped)?;
                let pulled = match closing.take_if(|_| part.has_reached(&end)) {
                    Some(closing) => Pulled { request, ..closing },
                    None => self.answer(Pull { request, part: part.clone() }).await?,
                };
                let rest = part.split_after(&pulled.content, pulled.is_last);
                next = rest.map_err(|error| ConnectionError::Unexpected { what: error.what })?;
                room.send(Ok(pulled));
                request = request.wrapping_add(1);
            }
        }
        Ok(())
    }

    /// Returns the selector beyond the present end of `part`, and the empty part that answers it now.
    ///
    /// A stream closes with that part. The log brings all later keys, and ascending ones would never let it end.
    async fn end_of(
        &self,
        part: PartSelector,
    ) -> Result<(PartSelector, Option<Pulled>), ConnectionError> {
        let limits = PART_LIMITS.limits();
        let read = self.local_data.read(move |view| {
            let end = view.beyond(&part)?;
            let closing = view.answer_pull(Pull { request: 0, part: end.clone() }, limits)?;
            // A donor that catches up itself may have records beyond its latest stamp.
            let has_records =
                matches!(&closing.content, PartContent::Requests(it) if !it.is_empty());
            Ok((end, Some(closing).filter(|_| !has_records)))
        });
        read.await
    }

    async fn count(&self, shared: &DonorState) -> Result<(), ConnectionError> {
        let catalog = Arc::clone(self.local_data.views.load().catalog());
        let tables = catalog.iter().map(|table| PartSelector::Items(Span::of(table.id)));
        let mut parts: Vec<_> = tables.chain([PartSelector::Requests { after: None }]).collect();
        let limits = COUNT_LIMITS.limits();
        let mut total = 0;
        while let Some(part) = parts.pop() {
            let (count, rest) =
                self.local_data.read(move |view| view.count_part(part, limits)).await?;
            total += count;
            parts.extend(rest);
        }
        shared.count.set(Some(total));
        Ok(())
    }

    async fn send(
        &self,
        writer: &mut FrameWriter,
        mut log: mpsc::Receiver<QueuedFrame>,
        mut parts: mpsc::Receiver<Result<Pulled, ConnectionError>>,
        shared: &DonorState,
    ) -> Result<Infallible, ConnectionError> {
        let mut count_pause = pin!(sleep(COUNT_INTERVAL));
        loop {
            let frame = tokio::select! {
                biased;
                () = &mut count_pause => {
                    count_pause.set(sleep(COUNT_INTERVAL));
                    if !shared.is_streaming.get() {
                        continue;
                    }
                    Frame::Counted { items: shared.count.get() }
                }
                Some((frame, _share)) = log.recv() => frame,
                part = parts.recv() => Frame::Pulled(part.ok_or(ConnectionError::Stopped)??),
            };
            let bytes = writer.write(&frame).await?;
            self.link.traffic().bytes_sent += bytes;
        }
    }

    async fn answer(&self, pull: Pull) -> Result<Pulled, ConnectionError> {
        // Simulated tables are small, and must still take several parts.
        let bytes = host::with_simulated(|host| 16 * host.part_bytes().get());
        let page = PageSize { bytes: bytes.unwrap_or(PART_LIMITS.bytes), ..PART_LIMITS };
        let limits = page.limits();
        let mut pulled = self.local_data.read(move |view| view.answer_pull(pull, limits)).await?;
        if let Some(item) = self.oversized(&pulled.content, limits.row_bytes_max).await? {
            let bytes_max = limits.row_bytes_max;
            let detail =
                format!("{item}, but a state transfer allows {bytes_max}; make the item smaller");
            tracing::error!(peer = %self.link.peer, reason = detail, "cannot send a snapshot");
            return Err(ConnectionError::Refusing { code: RefusalCode::Unavailable, detail });
        }
        // If this region is in a state transfer itself, its items may reflect unapplied changes. Read that
        // set after the items, because it is recorded before they arrive.
        pulled.until.join(&self.local_data.transfer.knowledge());
        Ok(pulled)
    }

    /// Describes the item of `content` that exceeds `bytes_max`. Such an item is alone on its page.
    async fn oversized(
        &self,
        content: &PartContent,
        bytes_max: usize,
    ) -> Result<Option<String>, ConnectionError> {
        let PartContent::Items { table, items, .. } = content else { return Ok(None) };
        let [(key, state)] = &items[..] else { return Ok(None) };
        let state = Arc::clone(state);
        let views = Arc::clone(&self.local_data.views);
        // On a busy machine, the low-priority thread would take minutes to encode a huge item.
        let bytes = in_background(move || views.load_full().row_bytes(&state, bytes_max)).await?;
        let view = self.local_data.views.load();
        let Some(table) = view.catalog().by_id(table) else { return Ok(None) };
        let key = key.as_str();
        let table = table.name.as_str();
        Ok((bytes > bytes_max).then(|| format!("key {key:?} in table {table:?} has {bytes} bytes")))
    }
}
