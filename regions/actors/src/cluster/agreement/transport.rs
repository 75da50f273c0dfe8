//! The transport carries the agreement's packets on separate connections, so that no backlog delays a vote.
//!
//! Either end dials if it has no connection, and both directions share one. If both have dialled, they use
//! the connection of the smaller name and leave the other idle. A witness only listens.

use core::pin::pin;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tombolo_agreement::{PACKET_BYTES_MAX, Packet, REGIONS_MAX, Status};
use tombolo_causality::{CollectFew as _, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, HandshakeRefusal, Protocols, Purpose, Welcome};
use tombolo_replication::{Gate, StreamPosition};
use tombolo_settings::{PeerAddress, Settings};

use super::AgreementInput;
use crate::host::supervisor::spawn;
use crate::host::watch;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::endpoint::PeerEndpoint;
use crate::peers::handshake::{dial, hello};
use crate::peers::links::Links;

/// The queue capacity of one connection. Excess packets are dropped, and Raft repeats them.
const OUTBOX_PACKETS_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct Transport {
    cluster: String,
    own: ReplicaId,
    pub(super) links: Arc<Links>,
    is_witness: bool,
    silence_max: Duration,
    dial_timeout: Duration,
    status: watch::Receiver<Arc<Status>>,
    inputs: mpsc::Sender<AgreementInput>,
    connections: Mutex<AgreementConnections>,
}

#[derive(Debug, Default)]
struct AgreementConnections {
    /// Keyed by peer and dialler.
    outboxes: BTreeMap<(RegionId, RegionId), mpsc::Sender<Box<Packet>>>,
    dialled: BTreeSet<RegionId>,
    witnesses: BTreeMap<RegionId, PeerEndpoint>,
    /// The protocol of each witness's last handshake.
    witness_protocols: BTreeMap<RegionId, u8>,
    /// The peers that answered the last dial with a release that is too old.
    too_old: BTreeSet<RegionId>,
    gate: Gate,
}

impl Transport {
    pub(super) fn new(
        settings: &Settings,
        own: ReplicaId,
        links: &Arc<Links>,
        status: watch::Receiver<Arc<Status>>,
        inputs: mpsc::Sender<AgreementInput>,
    ) -> Self {
        let witnesses = settings.cluster.witnesses.iter().map(|witness| {
            let host = witness.replication.host();
            let port = witness.replication.port();
            (witness.name, links.endpoint(host, port))
        });
        Self {
            cluster: settings.cluster.id.as_str().to_owned(),
            own,
            links: Arc::clone(links),
            is_witness: settings.is_witness(),
            silence_max: settings.replication.silence_max,
            dial_timeout: settings.replication.dial_timeout,
            status,
            inputs,
            connections: Mutex::new(AgreementConnections {
                witnesses: witnesses.collect_few(),
                ..AgreementConnections::default()
            }),
        }
    }

    pub(super) fn witnesses(&self) -> Vec<RegionId> {
        self.connections.lock().witnesses.keys().copied().collect()
    }

    /// Replaces the witness of a space. The former one keeps its connection for as long as it has a vote.
    pub(super) fn set_witness(&self, witness: Option<&(RegionId, PeerAddress)>) {
        let other = witness.filter(|(name, _)| *name != self.own.region);
        let endpoint = other
            .map(|(name, address)| (*name, self.links.endpoint(address.host(), address.port())));
        self.connections.lock().witnesses = endpoint.into_iter().collect_few();
    }

    pub(super) fn connected(&self) -> BTreeSet<RegionId> {
        self.connections.lock().outboxes.keys().map(|(peer, _)| *peer).collect_few()
    }

    /// Returns each witness with its protocol, if it has been heard.
    pub(crate) fn witness_protocols(&self) -> Vec<(RegionId, Option<u8>)> {
        let AgreementConnections { witnesses, witness_protocols: heard, .. } =
            &*self.connections.lock();
        witnesses.keys().map(|witness| (*witness, heard.get(witness).copied())).collect()
    }

    /// Keeps no new connection with a region that cannot read what `gate` allows.
    pub(super) fn set_gate(&self, gate: Gate) {
        self.connections.lock().gate = gate;
    }

    /// Records the protocol of a handshake if `peer` is a witness. Warns once of a release that is too old.
    pub(crate) fn record_witness(&self, peer: RegionId, protocol: u8) {
        let mut connections = self.connections.lock();
        if !connections.witnesses.contains_key(&peer) {
            return;
        }
        let is_new = connections.witness_protocols.insert(peer, protocol) != Some(protocol);
        if is_new && let Err(reason) = Protocols::SUPPORTED.check_release(peer, protocol) {
            tracing::warn!(%peer, %reason, "refused a witness");
        }
    }

    /// Returns true if `peer` runs, but with a release that is too old to connect.
    pub(crate) fn is_too_old(&self, peer: RegionId) -> bool {
        self.connections.lock().too_old.contains(&peer)
    }

    /// Returns true if no further region may connect.
    pub(crate) fn is_full(&self) -> bool {
        self.connected().len() >= REGIONS_MAX / 2
    }

    /// Returns true if `peer` may exchange packets without a link. A witness knows no members, and a removed
    /// member must still hand over its vote.
    pub(crate) fn may_vote(&self, peer: RegionId) -> bool {
        self.is_witness
            || self.connections.lock().witnesses.contains_key(&peer)
            || self.status.borrow().voters().contains(&peer)
    }

    pub(super) fn send(&self, peer: RegionId, packet: Packet) {
        let connections = self.connections.lock();
        let outbox = connections.outboxes.iter().find(|((to, _), _)| *to == peer);
        if outbox.is_none_or(|(_, outbox)| outbox.try_send(Box::new(packet)).is_err()) {
            tracing::debug!(%peer, "dropped a Raft message: the peer is disconnected or slow");
        }
    }

    pub(super) fn dial_missing(self: &Arc<Self>) {
        if self.is_witness {
            return;
        }
        let links = self.links.all();
        let connected = self.connected();
        let members = links.iter().filter(|link| !link.is_closed());
        let witnesses = self.connections.lock().witnesses.clone();
        let all = members.map(|link| (&link.peer, &link.endpoint)).chain(&witnesses);
        for (peer, endpoint) in all.filter(|(peer, _)| !connected.contains(peer)) {
            if self.connections.lock().dialled.insert(*peer) {
                spawn(Arc::clone(self).dial(*peer, endpoint.clone()));
            }
        }
    }

    async fn dial(self: Arc<Self>, peer: RegionId, endpoint: PeerEndpoint) {
        let pause = sleep(self.silence_max / 2);
        let (Ok(reason) | Err(reason)) = self.connect(peer, &endpoint).await;
        if let ConnectionError::TooOld(too_old) = &reason {
            self.connections.lock().too_old.insert(peer);
            self.record_witness(peer, too_old.protocol);
            // The peer runs, but sends no packet that would cancel its loss. Only a stopped driver takes no input.
            self.inputs.send(AgreementInput::WithdrawLoss(peer)).await.ok();
        } else {
            self.connections.lock().too_old.remove(&peer);
        }
        tracing::debug!(%peer, %reason, "Raft connection closed");
        pause.await;
        self.connections.lock().dialled.remove(&peer);
    }

    /// Dials `peer` and runs the connection. Returns the reason why it ended: `Err` before it ran.
    async fn connect(
        self: &Arc<Self>,
        peer: RegionId,
        endpoint: &PeerEndpoint,
    ) -> Result<ConnectionError, ConnectionError> {
        let hello = hello(&self.cluster, self.own, VersionVector::new(), Purpose::Agree);
        let wait = self.with_queue_allowance(peer, self.dial_timeout);
        let (reader, mut writer, welcome) = dial(endpoint, hello, peer, wait).await?;
        if let Some(link) = self.links.get(&peer) {
            link.health().protocol = Some(welcome.protocol);
        }
        self.record_witness(peer, welcome.protocol);
        Protocols::require(peer, welcome.protocol, self.connections.lock().gate)?;
        let outdated = writer.outdated();
        let mut running = pin!(self.run_connection(peer, self.own.region, reader, writer));
        tokio::select! {
            biased;
            ended = &mut running => return Ok(ended),
            // The new connection replaces this one at both ends.
            () = outdated => drop(spawn(Arc::clone(self).dial(peer, endpoint.clone()))),
        }
        Ok(running.await)
    }

    /// Welcomes an admitted peer and serves its connection until it ends.
    pub(crate) async fn serve(
        &self,
        peer: RegionId,
        protocol: u8,
        reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionError {
        let welcome = Welcome {
            replica: self.own,
            protocol,
            vector: VersionVector::new(),
            horizon: VersionVector::new(),
            dialer_position: StreamPosition::default(),
            knows_more_members: false,
        };
        match writer.write(&Frame::Welcome(welcome)).await {
            Ok(_) => self.run_connection(peer, peer, reader, writer).await,
            Err(error) => error,
        }
    }

    /// Lengthens `limit` for the queue on the way to `peer`. Nothing measures the way to a witness.
    fn with_queue_allowance(&self, peer: RegionId, limit: Duration) -> Duration {
        self.links.get(&peer).map_or(limit, |link| link.with_queue_allowance(limit))
    }

    /// Checks that `peer` may still exchange packets.
    fn check(&self, peer: RegionId) -> Result<(), HandshakeRefusal> {
        self.links.relation(peer, || self.may_vote(peer)).check(self.own.region, peer)
    }

    async fn run_connection(
        &self,
        peer: RegionId,
        dialler: RegionId,
        reader: FrameReader,
        writer: FrameWriter,
    ) -> ConnectionError {
        let (outbox, packets) = mpsc::channel(OUTBOX_PACKETS_MAX);
        self.connections.lock().outboxes.insert((peer, dialler), outbox);
        let ended = tokio::select! {
            biased;
            ended = self.write(peer, writer, packets) => ended,
            ended = self.read(peer, reader) => ended,
        };
        self.connections.lock().outboxes.retain(|_, outbox| !outbox.is_closed());
        let sent = self.send_to_driver(AgreementInput::Connections).await;
        sent.and(ended).err().unwrap_or(ConnectionError::Replaced)
    }

    async fn write(
        &self,
        peer: RegionId,
        mut writer: FrameWriter,
        mut packets: mpsc::Receiver<Box<Packet>>,
    ) -> Result<(), ConnectionError> {
        while let Some(packet) = packets.recv().await {
            self.check(peer)?;
            writer.write(&Frame::Agreement(packet)).await?;
        }
        Ok(())
    }

    async fn read(&self, peer: RegionId, mut reader: FrameReader) -> Result<(), ConnectionError> {
        self.send_to_driver(AgreementInput::Connections).await?;
        loop {
            let silence_max = self.with_queue_allowance(peer, self.silence_max);
            let Frame::Agreement(packet) = reader.read(PACKET_BYTES_MAX, silence_max).await? else {
                return Err(ConnectionError::Unexpected { what: "expected a Raft message" });
            };
            self.check(peer)?;
            self.send_to_driver(AgreementInput::Packet(peer, packet)).await?;
        }
    }

    async fn send_to_driver(&self, input: AgreementInput) -> Result<(), ConnectionError> {
        self.inputs.send(input).await.map_err(|_| ConnectionError::Stopped)
    }
}
