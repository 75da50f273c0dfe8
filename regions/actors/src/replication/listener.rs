//! The replication listener serves the admitted connections of peers, each by its purpose.

use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use core::time::Duration;
use tokio::sync::oneshot;
use tombolo_causality::{RegionId, ReplicaId};
use tombolo_protocol::{Frame, HandshakeRefusal, Hello, Protocols, Purpose, RefusalCode, Welcome};
use tombolo_replication::fork::start_ids;
use tombolo_replication::intake::Input;
use tombolo_replication::{StartRecord, StreamPosition};
use tombolo_storage::View;
use tombolo_storage::journal::JournalReader;

use crate::cluster::admission::{AdmittedPeer, PeerService, STARTING};
use crate::cluster::agreement::AgreementHandle;
use crate::cluster::members::MemberCalls;
use crate::cluster::tables::TableCalls;
use crate::host::Thread;
use crate::host::clock::monotonic_ms;
use crate::host::watch;
use crate::leader::commit_signals::CommitWatch;
use crate::leader::intake::{GetStreamPosition, IntakeActor, deliver_to_intake};
use crate::leader::{AwaitDurable, LeaderActor};
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, ITEM_BYTES_MAX};
use crate::peers::forwarding::{ForwardHandlers, ForwardServer};
use crate::peers::links::{Link, Links};
use crate::recovery::duplicate_process::still_runs;
use crate::recovery::forks::serve_history;
use crate::recovery::state_transfer::{DonorSession, LogSource};
use crate::recovery::verification::{self, LocalData};
use crate::replication::inbound::InboundConnection;
use crate::replication::padding;
use crate::status::membership_view::MembershipView;
use crate::status::transfer_status::TransferStatus;

/// The parts of a region that exist after its identity check.
#[derive(Clone, Debug)]
pub(crate) struct OpenRegion {
    pub(crate) own: ReplicaId,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) intake: Addr<IntakeActor>,
    pub(crate) tables: TableCalls,
    pub(crate) members: MemberCalls,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) commits: CommitWatch,
    pub(crate) local_data: LocalData,
}

/// An admitted member.
#[derive(Debug)]
struct CallingMember {
    link: Arc<Link>,
    hello: Hello,
    /// The negotiated protocol version.
    protocol: u8,
}

/// The reason why a connection ended: `Ok` after it was served, `Err` before.
type ConnectionEnd = Result<ConnectionError, ConnectionError>;

#[derive(Clone, Debug)]
pub(crate) struct ReplicationListener {
    /// The replica of the last run. The region uses this id until it is open.
    pub(crate) previous_replica: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) journal: JournalReader,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) open: watch::Receiver<Option<OpenRegion>>,
    pub(crate) handlers: ForwardHandlers,
    pub(crate) handler_thread: Thread,
    pub(crate) limits: ListenerLimits,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ListenerLimits {
    pub(crate) hello_timeout: Duration,
    /// The time to watch for a duplicate process of a starting peer.
    pub(crate) duplicate_wait: Duration,
    pub(crate) silence_max: Duration,
    pub(crate) frame_bytes_max: usize,
    pub(crate) batch_bytes: usize,
    pub(crate) window_bytes_max: usize,
    pub(crate) compression_level: i32,
    pub(crate) forwards_in_flight_max: usize,
    pub(crate) forward_bytes_max: usize,
    pub(crate) forward_timeout_max: Duration,
}

impl PeerService for ReplicationListener {
    fn agreement(&self) -> Option<Arc<AgreementHandle>> {
        self.open.borrow().as_ref().map(|open| Arc::clone(&open.tables.catalog_order.agreement))
    }

    async fn serve(self, peer: AdmittedPeer) -> ConnectionError {
        let (Ok(reason) | Err(reason)) = self.dispatch(peer).await;
        reason
    }
}

impl ReplicationListener {
    async fn dispatch(self, peer: AdmittedPeer) -> ConnectionEnd {
        let AdmittedPeer { hello, protocol, mut reader, mut writer } = peer;
        if hello.purpose.dialer_sends_items() {
            reader.accept_parts();
        }
        // The link may have ended since the admission.
        let caller = || {
            let link = self.links.get(&hello.region).ok_or(ConnectionError::Closed)?;
            Ok::<_, ConnectionError>(CallingMember { link, hello: hello.clone(), protocol })
        };
        match hello.purpose {
            Purpose::Identify => {
                self.identify(&caller()?, &mut writer).await?;
                Ok(self.serve_hashes(hello.region, reader, writer).await)
            }
            Purpose::History => {
                self.send_welcome(&caller()?, &mut writer).await?;
                Ok(self.serve_hashes(hello.region, reader, writer).await)
            }
            Purpose::Replicate => self.serve_replication(caller()?, reader, writer).await,
            Purpose::Forward => self.serve_forwarding(caller()?, reader, writer).await,
            Purpose::Verify => self.serve_verification(caller()?, reader, writer).await,
            Purpose::CatchUp => self.serve_state_transfer(caller()?, reader, writer).await,
            Purpose::Erase => {
                self.confirm_erasure(protocol, &mut writer).await?;
                if protocol < StartRecord::PROTOCOL_MIN {
                    return Ok(ConnectionError::Closed);
                }
                Ok(self.serve_hashes(hello.region, reader, writer).await)
            }
            Purpose::Agree => {
                let agreement = self.agreement().ok_or(ConnectionError::Stopped)?;
                Ok(agreement.transport.serve(hello.region, protocol, reader, writer).await)
            }
        }
    }

    async fn refuse(&self, writer: &mut FrameWriter, refusal: HandshakeRefusal) -> ConnectionError {
        writer.end(refusal.into(), self.limits.hello_timeout).await
    }

    /// Reports to a starting peer how much of its stream is known here. First makes sure that nothing more
    /// can arrive from its previous process.
    async fn identify(
        &self,
        caller: &CallingMember,
        writer: &mut FrameWriter,
    ) -> Result<(), ConnectionError> {
        let link = &caller.link;
        if still_runs(link, self.limits.duplicate_wait).await {
            let detail = format!("another process of {} is still running", caller.hello.region);
            return Err(self.refuse(writer, (RefusalCode::Running, detail)).await);
        }
        // A founder thus serves by the time that the last one is ready.
        link.record_handshake(&caller.hello.vector);
        link.close_inbound();
        if let Some(replication) = link.replication() {
            replication.peer_restarted().await.map_err(|_| ConnectionError::Stopped)?;
        }
        self.links.reset_announcements();
        self.transfer.record_peer_start();
        let open = self.open.borrow().clone();
        let mut received = StreamPosition::default();
        if let Some(open) = &open {
            let barrier =
                deliver_to_intake(&open.intake, Input::Disconnected { peer: link.peer }).await;
            barrier.ok_or(ConnectionError::Stopped)?.ok();
            let (reply, position) = oneshot::channel();
            let sent =
                open.intake.send(GetStreamPosition { replica: caller.hello.replica, reply }).await;
            sent.map_err(|_| ConnectionError::Stopped)?;
            received = position.await.map_err(|_| ConnectionError::Stopped)?;
            let (reply, durable) = oneshot::channel();
            let sent = open.leader.send(AwaitDurable { reply }).await;
            sent.map_err(|_| ConnectionError::Stopped)?;
            durable.await.map_err(|_| ConnectionError::Stopped)?.ok();
        }
        let own = open.map_or(self.previous_replica, |open| open.own);
        link.health().identified_at_ms = Some(monotonic_ms());
        let mut welcome = self.welcome(own, caller);
        // Count held-back changes too: they are applied once their dependencies arrive.
        welcome.dialer_position = welcome.dialer_position.or_further(received);
        writer.write(&Frame::Welcome(welcome)).await?;
        Ok(())
    }

    /// Tells a region that has left the space which changes are durable here.
    async fn confirm_erasure(
        &self,
        protocol: u8,
        writer: &mut FrameWriter,
    ) -> Result<(), ConnectionError> {
        let view = self.views.load_full();
        let own = self.open.borrow().as_ref().map(|open| open.own);
        let Some(replica) = own.filter(|_| !self.transfer.is_running()) else {
            return Err(self.refuse(writer, starting()).await);
        };
        let welcome = Welcome {
            replica,
            protocol,
            vector: (**view.vector()).clone(),
            horizon: view.catalog().horizon().clone(),
            dialer_position: StreamPosition::default(),
            knows_more_members: false,
        };
        writer.write(&Frame::Welcome(welcome)).await?;
        Ok(())
    }

    /// Serves the history requests of `peer` against the current stream positions.
    async fn serve_hashes(
        self,
        peer: RegionId,
        reader: FrameReader,
        writer: FrameWriter,
    ) -> ConnectionError {
        let Self { views, journal, limits, .. } = self;
        let position = Arc::clone(views.load().position());
        let starts = || {
            let mut ids = start_ids(views.load().catalog().starts());
            ids.retain(|dot, _| dot.replica.region == peer);
            ids
        };
        // The requests come a round trip apart, which a queue may stretch.
        let wait = limits.silence_max.max(limits.hello_timeout);
        serve_history(&position.streams, starts, journal, reader, writer, wait).await
    }

    async fn serve_replication(
        &self,
        caller: CallingMember,
        mut reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionEnd {
        let open = self.welcome_if_ready(&caller, &mut writer).await?;
        let CallingMember { link, hello, protocol } = caller;
        let replaced = link.replace_padded_connection();
        link.record_hello(hello.replica, &hello.vector);
        let has_restarted = link.record_dialer(hello.replica);
        if let Some(replication) = link.replication() {
            if has_restarted {
                replication.peer_restarted().await.map_err(|_| ConnectionError::Stopped)?;
            }
            replication.peer_connected().await.map_err(|_| ConnectionError::Stopped)?;
        }
        if protocol >= Protocols::WITH_PADDING {
            let silence_max = self.limits.silence_max;
            padding::answer(&mut reader, &mut writer, &link, replaced, silence_max).await?;
        }
        let inbound = InboundConnection {
            link,
            peer_replica: hello.replica,
            links: Arc::clone(&self.links),
            views: Arc::clone(&self.views),
            commits: open.commits.clone(),
            intake: open.intake.clone(),
            catalog_order: open.tables.catalog_order.clone(),
            transfer: open.local_data.transfer.clone(),
            silence_max: self.limits.silence_max,
            frame_bytes_max: self.limits.frame_bytes_max,
        };
        Ok(inbound.run(reader, writer).await)
    }

    /// Welcomes a peer for an exchange of changes or states. Refuses it during startup, or if the histories
    /// have forked.
    async fn welcome_if_ready(
        &self,
        caller: &CallingMember,
        writer: &mut FrameWriter,
    ) -> Result<OpenRegion, ConnectionError> {
        let open = self.open.borrow().clone();
        let checked = open.ok_or_else(starting).and_then(|open| {
            let fork_reason = self.fork_reason(caller, open.own);
            fork_reason.map_or(Ok(open), |detail| Err((RefusalCode::Forked, detail)))
        });
        match checked {
            Ok(open) => {
                self.send_welcome(caller, writer).await?;
                Ok(open)
            }
            Err(reason) => Err(self.refuse(writer, reason).await),
        }
    }

    /// Returns a reason to refuse a peer that knows a different history of this replica. Its data depends on
    /// dots that name other changes here.
    fn fork_reason(&self, caller: &CallingMember, own: ReplicaId) -> Option<String> {
        let CallingMember { link, hello, .. } = caller;
        let ours = self.views.load().vector().get(&own);
        let theirs = hello.vector.get(&own);
        let is_forked = theirs > ours || link.fork().is_forked;
        is_forked.then(|| format!("{} has a different history of {own}", hello.region))
    }

    async fn serve_forwarding(
        &self,
        caller: CallingMember,
        reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionEnd {
        self.send_welcome(&caller, &mut writer).await?;
        let server = ForwardServer {
            link: caller.link,
            handlers: self.handlers.clone(),
            thread: self.handler_thread.clone(),
            in_flight_max: self.limits.forwards_in_flight_max,
            request_bytes_max: self.limits.forward_bytes_max,
            answer_bytes_max: ITEM_BYTES_MAX,
            timeout_max: self.limits.forward_timeout_max,
            silence_max: self.limits.silence_max,
        };
        Ok(server.run(reader, writer).await)
    }

    async fn serve_verification(
        &self,
        caller: CallingMember,
        reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionEnd {
        let open = self.welcome_if_ready(&caller, &mut writer).await?;
        let server = verification::VerifyResponder {
            link: caller.link,
            local_data: open.local_data,
            silence_max: self.limits.silence_max,
        };
        Ok(server.run(reader, writer).await)
    }

    async fn serve_state_transfer(
        &self,
        caller: CallingMember,
        reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionEnd {
        // The recipient would take this region's partial data for the cluster's. A region in a transfer still
        // donates, because two such regions may need each other.
        if self.transfer.is_empty() && !self.transfer.is_running() {
            let detail = "the region began empty, and waits for its peers".to_owned();
            return Err(self.refuse(&mut writer, (RefusalCode::Unavailable, detail)).await);
        }
        let open = self.welcome_if_ready(&caller, &mut writer).await?;
        let ListenerLimits {
            batch_bytes, window_bytes_max, compression_level, silence_max, ..
        } = self.limits;
        let log = LogSource {
            journal: self.journal.clone(),
            views: Arc::clone(&self.views),
            batch_bytes,
            window_bytes_max,
            compression_level,
        };
        let session =
            DonorSession { link: caller.link, local_data: open.local_data, log, silence_max };
        Ok(session.run(reader, writer).await)
    }

    /// Welcomes a caller whether the region is open or not.
    async fn send_welcome(
        &self,
        caller: &CallingMember,
        writer: &mut FrameWriter,
    ) -> Result<(), ConnectionError> {
        let own = self.open.borrow().as_ref().map_or(self.previous_replica, |open| open.own);
        writer.write(&Frame::Welcome(self.welcome(own, caller))).await?;
        if caller.hello.purpose.listener_sends_items() {
            writer.send_parts();
        }
        Ok(())
    }

    fn welcome(&self, own: ReplicaId, caller: &CallingMember) -> Welcome {
        let view = self.views.load();
        Welcome {
            replica: own,
            protocol: caller.protocol,
            vector: (**view.vector()).clone(),
            horizon: view.catalog().horizon().clone(),
            dialer_position: self
                .transfer
                .knowledge()
                .known(&caller.hello.replica, view.position().streams.get(&caller.hello.replica)),
            knows_more_members: self
                .membership
                .members()
                .has_additions_beyond(&caller.hello.vector),
        }
    }
}

fn starting() -> HandshakeRefusal {
    (RefusalCode::Unavailable, STARTING.to_owned())
}
