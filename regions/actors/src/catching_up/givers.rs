//! The donor client connects to peers and pulls parts of their state.

use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Purpose};
use tombolo_replication::catch_up::course::{Event, Peer};
use tombolo_replication::catch_up::{Pull, Pulled};
use tombolo_storage::View;

use crate::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::dialling::{dial, hello};
use crate::links::{Link, Links};

/// The longest silence allowed from a donor.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// The recipient's access to all possible donors.
#[derive(Debug)]
pub(crate) struct Givers {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) dial_timeout: Duration,
    pub(crate) part_bytes_max: usize,
    pub(crate) silence_ms_max: u64,
}

/// A connection to one donor, run by its own task. Dropping it ends the task.
#[derive(Debug)]
pub(super) struct Conversation {
    asks: mpsc::Sender<Pull>,
    told: mpsc::Receiver<Result<Event, ConnectionError>>,
}

impl Givers {
    /// Returns all peers, sorted by name.
    pub(super) fn peers(&self) -> Vec<Peer> {
        let links = self.links.all().into_iter();
        let peer = |link: Arc<Link>| {
            let is_usable = link.is_usable(self.silence_ms_max);
            Peer { region: link.peer, is_usable, has: link.facts().known.direct().clone() }
        };
        links.map(peer).collect()
    }

    /// Opens a connection to a donor.
    pub(super) fn converse(self: &Arc<Self>, with: RegionId) -> Conversation {
        // Only one pull is in flight at a time.
        let ((asks, asked), (to_asker, told)) = (mpsc::channel(1), mpsc::channel(1));
        let givers = Arc::clone(self);
        actix_rt::spawn(async move {
            let error = tokio::select! {
                biased;
                error = givers.talk(with, asked, &to_asker) => error,
                () = to_asker.closed() => return,
            };
            // The recipient may have just left.
            to_asker.send(Err(error)).await.ok();
        });
        Conversation { asks, told }
    }

    async fn talk(
        &self,
        with: RegionId,
        mut asked: mpsc::Receiver<Pull>,
        told: &mpsc::Sender<Result<Event, ConnectionError>>,
    ) -> ConnectionError {
        let Some(link) = self.links.get(&with) else {
            return ConnectionError::Unexpected { what: "another region's name" };
        };
        let talked = async {
            let (host, port) = &link.address;
            let vector = VersionVector::clone(self.views.load().vector());
            let hello = hello(&self.cluster, self.own, vector, Purpose::CatchUp);
            let dialled = timeout(self.dial_timeout, dial((host, *port), hello, with)).await;
            let (mut reader, mut writer, met) = dialled.map_err(|_| ConnectionError::Silent)??;
            let mut event = Event::Welcomed(met.vector);
            loop {
                told.send(Ok(event)).await.map_err(|_| ConnectionError::Stopped)?;
                let pull = asked.recv().await.ok_or(ConnectionError::Stopped)?;
                event = Event::Pulled(self.pull(&link, (&mut reader, &mut writer), pull).await?);
            }
        };
        let talked: Result<core::convert::Infallible, ConnectionError> = tokio::select! {
            biased;
            talked = talked => talked,
            closed = link.closed() => Err(closed),
        };
        match talked {
            Ok(never) => match never {},
            Err(error) => error,
        }
    }

    async fn pull(
        &self,
        link: &Link,
        (reader, writer): (&mut FrameReader, &mut FrameWriter),
        pull: Pull,
    ) -> Result<Pulled, ConnectionError> {
        let bytes = writer.write(&Frame::Pull(pull)).await?;
        link.facts().bytes_sent += bytes;
        let bytes_read = reader.bytes_read();
        let before = bytes_read.get();
        let frame = reader.read(self.part_bytes_max, ANSWER_MAX).await;
        link.facts().bytes_received += bytes_read.get() - before;
        match frame? {
            Frame::Pulled(pulled) => Ok(pulled),
            Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
            _ => Err(ConnectionError::Unexpected { what: "something else than a part" }),
        }
    }
}

impl Conversation {
    /// Requests the next part. [`Self::hear`] reports if the connection has ended.
    pub(super) fn ask(&self, pull: Pull) {
        self.asks.try_send(pull).ok();
    }

    /// Returns the welcome, the next part, or the connection's error. Cancel safe.
    pub(super) async fn hear(&mut self) -> Result<Event, ConnectionError> {
        self.told.recv().await.unwrap_or(Err(ConnectionError::Closed))
    }
}
