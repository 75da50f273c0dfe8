//! The donor client connects to peers and pulls parts of their state.

use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::mpsc;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{DecodeError, Frame, FrameError, Protocols, Purpose};
use tombolo_replication::state_transfer::coordinator::{DonorCandidate, TransferEvent};
use tombolo_replication::state_transfer::{Pull, Pulled};
use tombolo_storage::View;

use crate::host::supervisor;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::handshake::{dial, hello};
use crate::peers::links::{Link, Links};

/// The longest silence allowed from a donor.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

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
    pulls: mpsc::Sender<Pull>,
    events: mpsc::Receiver<Result<TransferEvent, ConnectionError>>,
}

impl DonorClient {
    /// Returns all peers, sorted by name.
    pub(super) fn peers(&self) -> Vec<DonorCandidate> {
        let links = self.links.all().into_iter();
        let peer = |link: Arc<Link>| {
            let is_usable = link.is_usable(self.silence_ms_max);
            DonorCandidate {
                region: link.peer,
                is_usable,
                has: link.progress().known.direct().clone(),
            }
        };
        links.map(peer).collect()
    }

    pub(super) fn connect(self: &Arc<Self>, donor: RegionId) -> DonorConnection {
        // Only one pull is in flight at a time.
        let ((pulls, requests), (to_recipient, events)) = (mpsc::channel(1), mpsc::channel(1));
        let client = Arc::clone(self);
        supervisor::spawn(async move {
            let error = tokio::select! {
                biased;
                error = client.run_connection(donor, requests, &to_recipient) => error,
                () = to_recipient.closed() => return,
            };
            // The recipient may have just left.
            to_recipient.send(Err(error)).await.ok();
        });
        DonorConnection { pulls, events }
    }

    async fn run_connection(
        &self,
        donor: RegionId,
        mut requests: mpsc::Receiver<Pull>,
        events: &mpsc::Sender<Result<TransferEvent, ConnectionError>>,
    ) -> ConnectionError {
        let Some(link) = self.links.get(&donor) else {
            return ConnectionError::Unexpected { what: "the snapshot's source is not a peer" };
        };
        let result = async {
            let vector = VersionVector::clone(self.views.load().vector());
            let hello = hello(&self.cluster, self.own, vector, Purpose::CatchUp);
            let (mut reader, mut writer, welcome) =
                dial(&link.endpoint, hello, donor, self.dial_timeout).await?;
            let mut event = TransferEvent::Welcomed(welcome.vector);
            loop {
                events.send(Ok(event)).await.map_err(|_| ConnectionError::Stopped)?;
                let pull = requests.recv().await.ok_or(ConnectionError::Stopped)?;
                let pulled = self.pull(&link, &mut reader, &mut writer, pull).await;
                let pulled = pulled.inspect_err(|error| advise(error, donor, welcome.protocol));
                event = TransferEvent::Pulled(pulled?);
            }
        };
        let result: Result<core::convert::Infallible, ConnectionError> = tokio::select! {
            biased;
            result = result => result,
            closed = link.closed() => Err(closed),
        };
        let Err(error) = result;
        error
    }

    async fn pull(
        &self,
        link: &Link,
        reader: &mut FrameReader,
        writer: &mut FrameWriter,
        pull: Pull,
    ) -> Result<Pulled, ConnectionError> {
        let bytes = writer.write(&Frame::Pull(pull)).await?;
        link.traffic().bytes_sent += bytes;
        let bytes_read = reader.bytes_read();
        let before = bytes_read.get();
        let frame = reader.read(self.frame_bytes_max, RESPONSE_TIMEOUT).await;
        link.traffic().bytes_received += bytes_read.get() - before;
        match frame? {
            Frame::Pulled(pulled) => Ok(pulled),
            Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
            _ => Err(ConnectionError::Unexpected { what: "expected a snapshot part" }),
        }
    }
}

/// Names the remedy if a donor without parts has sent an item that no frame holds.
fn advise(error: &ConnectionError, donor: RegionId, protocol: u8) {
    if let ConnectionError::Frame(FrameError::Decode(DecodeError::TooLarge { .. })) = error
        && protocol < Protocols::WITH_PARTS
    {
        let reason =
            format!("{donor} runs a release that cannot send so large an item; upgrade {donor}");
        tracing::error!(%error, reason, "an item is too large for the state transfer");
    }
}

impl DonorConnection {
    /// Requests the next part. [`Self::receive`] reports if the connection has ended.
    pub(super) fn request(&self, pull: Pull) {
        self.pulls.try_send(pull).ok();
    }

    /// Returns the welcome, the next part, or the connection's error. Cancel safe.
    pub(super) async fn receive(&mut self) -> Result<TransferEvent, ConnectionError> {
        self.events.recv().await.unwrap_or(Err(ConnectionError::Closed))
    }
}
