//! Every connection from another region enters here: at a member or a witness, and for any purpose.
//!
//! [`PeerAdmission::admit`] gathers the facts, and [`AdmissionPolicy`] decides. The number of connections that have
//! not identified themselves is limited.

use core::time::Duration;
use std::net::SocketAddr;
use std::sync::{Arc, Once};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};
use tombolo_causality::RegionId;
use tombolo_protocol::{
    AdmissionPolicy, DialingPeer, Frame, HandshakeRefusal, Hello, Protocols, Purpose, RefusalCode,
};
use tombolo_replication::space::SpaceId;
use tombolo_settings::Settings;
use tombolo_settings::{Listener, TlsMode};
use tombolo_tls::HandshakeError;

use crate::cluster::agreement::AgreementHandle;
use crate::host::port::PendingHandshake;
use crate::host::supervisor::spawn_isolated;
use crate::host::transport::AcceptedConnection;
use crate::host::{Connection, Socket};
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::peers::endpoint::DialError;
use crate::peers::links::Links;
use crate::status::membership_view::MembershipView;
use crate::status::spaces::SpacesStatus;

/// The reason for a refusal before the region is open.
pub(crate) const STARTING: &str = "the region is starting";

/// A member or a witness, which serves the admitted peers.
pub(crate) trait PeerService: Clone + 'static {
    /// Returns the agreement, once it runs.
    fn agreement(&self) -> Option<Arc<AgreementHandle>>;

    /// Serves a connection. Returns the reason why it ended.
    async fn serve(self, peer: AdmittedPeer) -> ConnectionError;
}

/// A connection whose hello has been accepted, but not yet answered.
pub(crate) struct AdmittedPeer {
    pub(crate) hello: Hello,
    /// The negotiated protocol.
    pub(crate) protocol: u8,
    pub(crate) reader: FrameReader,
    pub(crate) writer: FrameWriter,
}

#[derive(Debug)]
pub(crate) struct PeerAdmission {
    cluster: String,
    links: Arc<Links>,
    /// A witness has no list of members.
    membership: Option<Arc<MembershipView>>,
    space: Option<SpaceId>,
    spaces: SpacesStatus,
    permits: Arc<Semaphore>,
    hello_timeout: Duration,
    /// The warning that a peer shares no protocol. Such a peer dials again and again.
    release_warning: Once,
}

impl PeerAdmission {
    pub(crate) fn new(
        settings: &Settings,
        links: Arc<Links>,
        membership: Option<Arc<MembershipView>>,
    ) -> Self {
        Self {
            cluster: settings.cluster.id.as_str().to_owned(),
            links,
            membership,
            space: settings.space.map(|space| space.id),
            spaces: SpacesStatus::default(),
            permits: Arc::new(Semaphore::new(settings.replication.unauthenticated_connections_max)),
            hello_timeout: settings.replication.hello_timeout,
            release_warning: Once::new(),
        }
    }

    /// Makes a space refuse the regions that this list does not name.
    pub(crate) fn with_list(self, spaces: &SpacesStatus) -> Self {
        Self { spaces: spaces.clone(), ..self }
    }

    /// Accepts connections for ever, and passes the admitted ones to `service`.
    pub(crate) async fn listen(self, mut socket: Socket, service: impl PeerService) {
        let admission = Arc::new(self);
        loop {
            let (incoming, from, pending) = match socket.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    continue;
                }
            };
            let Ok(permit) = Arc::clone(&admission.permits).try_acquire_owned() else {
                tracing::warn!(%from, "too many pending handshakes; closed a new connection");
                continue;
            };
            let admission = Arc::clone(&admission);
            let service = service.clone();
            spawn_isolated(async move {
                let reason = admission.handle((incoming, from), pending, permit, service).await;
                tracing::debug!(%from, %reason, "peer connection closed");
            });
        }
    }

    async fn handle(
        &self,
        (incoming, from): (AcceptedConnection, SocketAddr),
        pending: Option<PendingHandshake>,
        permit: OwnedSemaphorePermit,
        service: impl PeerService,
    ) -> ConnectionError {
        let peer = match self.admit(incoming, from, pending, || service.agreement()).await {
            Ok(peer) => peer,
            Err(error) => return error,
        };
        // Other purposes need no permit, because a new connection replaces the previous one.
        let needs_permit = matches!(peer.hello.purpose, Purpose::Identify | Purpose::History);
        let _permit = needs_permit.then_some(permit);
        service.serve(peer).await
    }

    /// Reads the hello and admits its sender, or tells it why not.
    async fn admit(
        &self,
        incoming: AcceptedConnection,
        from: SocketAddr,
        pending: Option<PendingHandshake>,
        agreement: impl FnOnce() -> Option<Arc<AgreementHandle>>,
    ) -> Result<AdmittedPeer, ConnectionError> {
        let tls = &self.links.tls;
        let deadline = pending
            .as_ref()
            .map_or(Instant::now() + self.hello_timeout, |pending| pending.deadline);
        let opened = incoming.open(tls, deadline).await;
        let Connection { reader, writer, peer } = opened.map_err(DialError::Tls)?;
        let record = |error| tls.record(Listener::Replication, Some(from), &error);
        if peer.is_none() && self.needs_certificate() {
            record(HandshakeError::PlainText);
        }
        let mut reader = FrameReader::new(reader);
        let mut writer = FrameWriter::new(writer);
        writer.lease.clone_from(&self.links.lease);
        let first = timeout_at(deadline, reader.read(HELLO_BYTES_MAX, self.hello_timeout));
        let Frame::Hello(hello) = first.await.map_err(|_| ConnectionError::Silent)?? else {
            return Err(ConnectionError::Unexpected { what: "expected a handshake" });
        };
        if let Some(peer) = peer.filter(|peer| *peer != hello.region) {
            let expected = hello.region.to_string();
            let found = peer.to_string();
            record(HandshakeError::WrongName { expected, found });
        }
        match self.decide(&hello, peer, agreement().as_deref()) {
            Ok(protocol) => Ok(AdmittedPeer { hello, protocol, reader, writer }),
            Err(refusal) => Err(writer.end(refusal.into(), self.hello_timeout).await),
        }
    }

    fn needs_certificate(&self) -> bool {
        self.links.tls.mode(Listener::Replication) == TlsMode::Required
    }

    /// Returns the negotiated protocol. Records it even if the gate refuses it, so that operators see whom to upgrade.
    fn decide(
        &self,
        hello: &Hello,
        peer: Option<RegionId>,
        agreement: Option<&AgreementHandle>,
    ) -> Result<u8, HandshakeRefusal> {
        let region = hello.region;
        let transport = agreement.map(|it| &*it.transport);
        let members = self.membership.as_ref().map(|membership| membership.members());
        let known = self.spaces.get();
        let policy = AdmissionPolicy {
            cluster: &self.cluster,
            region: self.links.own(),
            protocols: Protocols::SUPPORTED,
            needs_certificate: self.needs_certificate(),
            members: members.as_deref(),
            space: self.space.and_then(|id| known.list.as_ref()?.get(id)),
            agreement_unavailable: match transport {
                Some(transport) => transport.is_full().then_some("too many regions are connected"),
                None => Some(STARTING),
            },
        };
        let may_vote = || transport.is_some_and(|transport| transport.may_vote(region));
        let relation = self.links.relation(region, may_vote);
        let admitted = policy.admit(hello, DialingPeer { peer, relation });
        if let Err((RefusalCode::Protocol, reason)) = &admitted {
            self.release_warning
                .call_once(|| tracing::warn!(peer = %region, %reason, "refused a peer"));
        }
        let protocol = admitted?;
        if let Some(link) = self.links.get(&region) {
            link.health().protocol = Some(protocol);
        }
        if let Some(transport) = transport {
            transport.record_witness(region, protocol);
        }
        let gate = self.membership.as_deref().map(MembershipView::gate).unwrap_or_default();
        Protocols::require_dialer(hello, protocol, gate).map(|()| protocol)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId, VersionVector};

    use super::*;
    use crate::peers::handshake::hello;

    /// Returns the refusal for a hello of `b` on a connection of `peer`, at a witness that is starting.
    async fn refusal(peer: Option<&str>) -> RefusalCode {
        let region = |name| RegionId::new(name).unwrap();
        let settings = Settings::for_region(region("a"), "/unused");
        let admission = PeerAdmission::new(&settings, Arc::new(Links::plain(region("a"))), None);
        let (near, far) = tokio::io::duplex(1 << 10);
        let ((reader, writer), (answers, requests)) =
            (tokio::io::split(near), tokio::io::split(far));
        let own = ReplicaId::new(region("b"), Incarnation(1));
        let hello = hello(settings.cluster.id.as_str(), own, VersionVector::new(), Purpose::Agree);
        FrameWriter::new(Box::new(requests)).write(&Frame::Hello(hello)).await.unwrap();
        let connection = Connection {
            reader: Box::new(reader),
            writer: Box::new(writer),
            peer: peer.map(region),
        };
        let incoming = AcceptedConnection::Simulated(connection);
        let from = ([127, 0, 0, 1], 1).into();
        assert!(admission.admit(incoming, from, None, || None).await.is_err());
        match FrameReader::new(Box::new(answers)).read(HELLO_BYTES_MAX, Duration::MAX).await {
            Ok(Frame::Refused { code, .. }) => code,
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test]
    async fn a_hello_is_compared_with_the_peer_of_its_connection() {
        assert_eq!(refusal(None).await, RefusalCode::Unavailable);
        assert_eq!(refusal(Some("b")).await, RefusalCode::Unavailable);
        assert_eq!(refusal(Some("c")).await, RefusalCode::Malformed);
    }
}
