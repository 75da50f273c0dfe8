//! The outbound connection dials one peer and ships this region's changes to it.
//!
//! One half reads the peer's frames, and the other sends the shipper's batches. They run concurrently and end
//! together. A silence is reported at once, and ends them only if it lasts.

mod batches;
mod dialing;
mod fork_check;
mod gathering;
mod heartbeats;
mod horizon_check;
mod receive_half;
mod send_half;

use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::mpsc;
use tombolo_causality::ReplicaId;
use tombolo_protocol::{Frame, Protocols, RefusalCode, Welcome};
use tombolo_replication::shipper::{Input, Limits, Shipper};
use tombolo_storage::{LogReader, View};

pub(crate) use self::batches::BatchPacker;
use self::dialing::OpenConnection;
use self::gathering::Gathering;
use self::horizon_check::HorizonCheck;
use self::receive_half::ReceiveHalf;
use self::send_half::SendHalf;
use crate::host::watch;
use crate::leader::commit_signals::CommitWatch;
use crate::peers::connection::{ConnectionError, Silence, silence_changed, stall_max};
use crate::peers::links::{Link, Links};
use crate::peers::shared_log::SharedLog;
use crate::status::health::RegionHealth;
use crate::status::membership_view::MembershipView;
use crate::status::observer::ObserverSlot;

/// The queue capacity for the peer's frames, excluding acknowledgements.
const INCOMING_FRAMES_MAX: usize = 128;

/// A change of the link's state while its connection lasts.
#[derive(Debug)]
pub(crate) enum LinkEvent {
    /// A connection has passed its handshake and its checks, or is heard again.
    Up,
    /// The connection is silent, or no successor could be opened.
    Down(ConnectionError),
}

/// The dialling end of a replication connection.
#[derive(Debug, Clone)]
pub(crate) struct OutboundConnection {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) link: Arc<Link>,
    pub(crate) links: Arc<Links>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) health: Arc<RegionHealth>,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) commits: CommitWatch,
    pub(crate) packer: Arc<BatchPacker>,
    pub(crate) observer_slot: ObserverSlot,
    pub(crate) heartbeat: Duration,
    pub(crate) identity_check: Duration,
    pub(crate) silence_max: Duration,
    pub(crate) dial_timeout: Duration,
}

impl OutboundConnection {
    async fn ship(
        &self,
        OpenConnection { reader, mut writer, welcome }: OpenConnection,
        silence: Silence,
        limits: Limits,
        log: LogReader,
        report: impl AsyncFn(LinkEvent),
    ) -> ConnectionError {
        self.link.health().protocol = Some(welcome.protocol);
        let gate = self.membership.gate();
        if let Err(refusal) = Protocols::require(self.link.peer, welcome.protocol, gate) {
            return refusal.into();
        }
        if let Err(error) = self.check_incarnation(&welcome) {
            return error;
        }
        let log = match self.check_history(log, &welcome).await {
            Ok(log) => log,
            Err(error) => return error,
        };
        if let Some(region) = self.membership.founding_sequencer()
            && let Err(error) = writer.write(&Frame::Sequencer { region }).await
        {
            return error;
        }
        self.link.record_welcome(welcome.replica, &welcome.vector);
        let (acknowledged, from_acknowledged) = watch::channel(welcome.vector.clone());
        let log = SharedLog::new(log, &self.views.load());
        let horizon_check = HorizonCheck::new(self, log.clone(), &welcome);
        let acceptance = horizon_check.watch_acceptance(acknowledged.subscribe());
        let mut gathering = Gathering::new(self);
        let tail = gathering.release_all();
        let mut shipper =
            Shipper::new(self.own.region, tail, limits).with_peer_added_by(self.link.since);
        let first = shipper.handle(Input::Acknowledged { vector: welcome.vector });
        let (to_sender, from_reader) = mpsc::channel(INCOMING_FRAMES_MAX);
        let window = &watch::Sender::default();
        let sender = SendHalf {
            outbound: self,
            shipper,
            gathering,
            log,
            stated_base: None,
            writer,
            acknowledged: from_acknowledged,
            incoming: from_reader,
            publications: self.links.pubsub.connect(self.link.peer),
            is_peer_behind: false,
            announced_hold: false,
            window,
        };
        let receiver = ReceiveHalf {
            outbound: self,
            reader,
            peer_replica: welcome.replica,
            acknowledged,
            to_sender,
            window,
        };
        let ended = tokio::select! {
            // Sending is bounded by the peer's acknowledgements, so neither starves the other.
            biased;
            never = report_state(silence, report) => match never {},
            ended = sender.run(first) => ended,
            ended = receiver.run(stall_max(self.silence_max)) => ended,
            Err(error) = acceptance => error,
        };
        horizon_check.record_refusal(&ended).await.err().unwrap_or(ended)
    }

    /// Checks that the peer's directory belongs to the member that was added under its name.
    fn check_incarnation(&self, welcome: &Welcome) -> Result<(), ConnectionError> {
        let members = self.membership.members();
        let checked = members.check_incarnation(self.link.peer, &welcome.vector);
        let refusing = |detail| ConnectionError::Refusing { code: RefusalCode::Removed, detail };
        checked.map_err(|flaw| refusing(flaw.to_string()))
    }
}

/// Reports that the link is up, and then each beginning and end of a silence.
async fn report_state(mut silence: Silence, report: impl AsyncFn(LinkEvent)) -> Infallible {
    let mut event = LinkEvent::Up;
    loop {
        report(event).await;
        let is_silent = silence_changed(&mut silence).await;
        event = if is_silent { LinkEvent::Down(ConnectionError::Silent) } else { LinkEvent::Up };
    }
}
