//! The donor client connects to peers and receives their state and their log.

use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::mpsc;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{BatchFrame, Frame, Purpose};
use tombolo_replication::StreamPosition;
use tombolo_replication::state_transfer::coordinator::{DonorCandidate, TransferEvent};
use tombolo_storage::View;

use crate::error::Impairment;
use crate::host::supervisor;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::handshake::{dial, hello};
use crate::peers::links::{Link, Links};

/// The longest silence allowed from a donor.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection has at most three requests under way: for the log, for one part, and for all others.
const REQUESTS: usize = 3;

/// An event from the donor.
#[derive(Debug)]
pub(super) struct DonorEvent {
    pub(super) event: TransferEvent,
    /// The batch that a [`TransferEvent::Logged`] describes.
    pub(super) batch: Option<BatchFrame>,
}

type DonorEventSender = mpsc::Sender<Result<DonorEvent, ConnectionError>>;

/// The recipient's access to all possible donors.
#[derive(Debug)]
pub(crate) struct DonorClient {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) dial_timeout: Duration,
    pub(crate) frame_bytes_max: usize,
    pub(crate) silence_ms_max: u64,
}

/// A connection to one donor, run by its own task. Dropping it ends the task.
#[derive(Debug)]
pub(super) struct DonorConnection {
    requests: mpsc::Sender<Frame>,
    events: mpsc::Receiver<Result<DonorEvent, ConnectionError>>,
}

impl DonorClient {
    /// Returns all peers, sorted by name.
    pub(super) fn peers(&self) -> Vec<DonorCandidate> {
        let links = self.links.all().into_iter();
        let peer = |link: Arc<Link>| {
            // A voided peer answers, but refuses every part.
            let is_voided = matches!(link.health().impairment(), Some((Impairment::Voided, _)));
            let is_usable = !is_voided && link.is_usable(self.silence_ms_max);
            let may_ship = link.may_ship();
            let known = &link.progress().known;
            let has = known.direct().clone();
            DonorCandidate { region: link.peer, replica: known.replica(), is_usable, may_ship, has }
        };
        links.map(peer).collect()
    }

    pub(super) fn connect(self: &Arc<Self>, donor: RegionId) -> DonorConnection {
        let (requests, to_send) = mpsc::channel(REQUESTS);
        let (to_recipient, events) = mpsc::channel(1);
        let client = Arc::clone(self);
        supervisor::spawn(async move {
            let error = tokio::select! {
                biased;
                error = client.run_connection(donor, to_send, &to_recipient) => error,
                () = to_recipient.closed() => return,
            };
            // The recipient may have just left.
            to_recipient.send(Err(error)).await.ok();
        });
        DonorConnection { requests, events }
    }

    async fn run_connection(
        &self,
        donor: RegionId,
        requests: mpsc::Receiver<Frame>,
        events: &DonorEventSender,
    ) -> ConnectionError {
        let Some(link) = self.links.get(&donor) else {
            return ConnectionError::Unexpected { what: "the snapshot's source is not a peer" };
        };
        let result = async {
            let vector = VersionVector::clone(self.views.load().vector());
            let hello = hello(&self.cluster, self.own, vector, Purpose::CatchUp);
            let (mut reader, mut writer, welcome) =
                dial(&link.endpoint, hello, donor, self.dial_timeout).await?;
            let event = TransferEvent::Welcomed(welcome.vector);
            let sent = events.send(Ok(DonorEvent { event, batch: None })).await;
            sent.map_err(|_| ConnectionError::Stopped)?;
            tokio::select! {
                biased;
                ended = self.receive(&link, &mut reader, events) => ended,
                ended = send(&link, &mut writer, requests) => ended,
            }
        };
        let result: Result<Infallible, ConnectionError> = tokio::select! {
            biased;
            result = result => result,
            closed = link.closed() => Err(closed),
        };
        let Err(error) = result;
        error
    }

    /// Reads a frame whenever the recipient has room for it. Otherwise the socket makes the donor wait.
    async fn receive(
        &self,
        link: &Link,
        reader: &mut FrameReader,
        events: &DonorEventSender,
    ) -> Result<Infallible, ConnectionError> {
        let bytes_read = reader.bytes_read();
        loop {
            let room = events.reserve().await.map_err(|_| ConnectionError::Stopped)?;
            let before = bytes_read.get();
            let frame = reader.read(self.frame_bytes_max, RESPONSE_TIMEOUT).await;
            link.traffic().bytes_received += bytes_read.get() - before;
            let event = match frame? {
                Frame::Pulled(pulled) => TransferEvent::Pulled(pulled),
                Frame::Counted { items } => {
                    items.map_or(TransferEvent::Poll, TransferEvent::Counted)
                }
                Frame::Batch(batch) => {
                    room.send(Ok(DonorEvent { event: self.describe(&batch)?, batch: Some(batch) }));
                    continue;
                }
                Frame::OutOfLog { origin, after } => {
                    tracing::warn!(
                        donor = %link.peer, %origin, after,
                        "the donor's journal lacks changes that the spool needs; another copy may follow"
                    );
                    continue;
                }
                Frame::Refused { code, detail } => {
                    return Err(ConnectionError::Refused { code, detail });
                }
                _ => return Err(ConnectionError::Unexpected { what: "expected a snapshot part" }),
            };
            room.send(Ok(DonorEvent { event, batch: None }));
        }
    }

    /// Returns the event for a batch of the log. The intake checks its changes at the replay.
    fn describe(&self, batch: &BatchFrame) -> Result<TransferEvent, ConnectionError> {
        let changes = batch.unpack(self.frame_bytes_max)?.changes;
        let first =
            changes.first().ok_or(ConnectionError::Unexpected { what: "a batch is empty" })?;
        let after = first.change.dot.seq.saturating_sub(1);
        if after.checked_add(changes.len() as u64).is_none() {
            return Err(ConnectionError::Unexpected { what: "a batch exceeds the last sequence" });
        }
        let start = StreamPosition { seq: after, hash: batch.hash_before };
        let end = changes.iter().fold(start, |at, sealed| at.after(&sealed.bytes));
        Ok(TransferEvent::Logged { origin: batch.origin, after, end })
    }
}

async fn send(
    link: &Link,
    writer: &mut FrameWriter,
    mut requests: mpsc::Receiver<Frame>,
) -> Result<Infallible, ConnectionError> {
    loop {
        let request = requests.recv().await.ok_or(ConnectionError::Stopped)?;
        let bytes = writer.write(&request).await?;
        link.traffic().bytes_sent += bytes;
    }
}

impl DonorConnection {
    /// Sends a request. [`Self::receive`] reports if the connection has ended.
    pub(super) fn request(&self, request: Frame) {
        self.requests.try_send(request).ok();
    }

    /// Returns the next event, or the connection's error. Cancel safe.
    pub(super) async fn receive(&mut self) -> Result<DonorEvent, ConnectionError> {
        self.events.recv().await.unwrap_or(Err(ConnectionError::Closed))
    }
}
