//! An impostor ships changes that no region can apply. It poses as an earlier incarnation of a stopped
//! region, which a peer cannot detect.
//!
//! Its first change treats a register as a counter, or replaces a write that its author had not seen. Every
//! region must quarantine that change, apply nothing of it, and continue with the next.

use core::time::Duration;
use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;
use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{
    CounterDelta, DataType, Delta, DeltaBody, JsonText, RegisterDelta, Tally, Write,
};
use tombolo_protocol::{
    BaseVector, BatchFrame, FRAME_HEADER_BYTES, Frame, FrameHeader, Hello, Protocols, Purpose,
    decode_frame, encode_frame, seal,
};
use tombolo_region::host::Connection;
use tombolo_replication::{Body, Change, ItemDelta, ItemKey, RunningHash};

use super::World;
use crate::invariant::Invariant;
use crate::network::{RegionIndex, secondary_of};
use crate::region::CLUSTER;
use crate::versions::FRAME_BYTES_MAX;
use crate::wire::Wire;

/// The most forged changes in a world.
const FORGED_MAX: usize = 2;

/// The time that an impostor waits for its changes to become durable.
const SHIP_TIMEOUT: Duration = Duration::from_secs(5);

struct Impostor {
    replica: ReplicaId,
    delta: ItemDelta,
    stamp: HybridTimestamp,
}

impl World {
    /// Ships a forged change to `region` in the name of a stopped region. Returns false if that is not
    /// possible.
    pub(super) fn ship_forged_change(&mut self, region: RegionIndex) -> bool {
        let target = &self.regions[region];
        let Some(view) = target.view().filter(|_| target.is_serving()) else { return false };
        let members = Arc::clone(self.env.oracle.members());
        let is_down = |other: &&crate::region::SimulatedRegion| {
            let is_down = matches!(other.state, crate::region::ProcessState::Down);
            is_down && other.index != region && !self.has_duplicate(other.index)
        };
        let Some((down, name)) = self.members().find(is_down).map(|peer| (peer.index, peer.name))
        else {
            return false;
        };
        let is_register = |item: &&ItemKey| {
            let table = view.catalog().by_id(&item.table);
            table.is_some_and(|table| table.shape.data_type == DataType::Register)
        };
        let register = self.env.oracle.items().map(|(item, ..)| item).find(is_register).cloned();
        let is_known = target.members().is_some_and(|known| known.epoch() == members.epoch());
        let Some(item) = register.filter(|_| is_known && self.env.oracle.forged() < FORGED_MAX)
        else {
            return false;
        };
        let replica = ReplicaId::new(name, Incarnation(self.env.random.next_u64()));
        let delta = if self.env.random.one_in(2) {
            let counted = Tally { up: 1, ..Tally::default() };
            Delta::new(Vec::new(), DeltaBody::Counter(CounterDelta::Adjusted(counted)))
        } else {
            let write = Write { value: Some(JsonText::from(-1)), generation: None };
            let unseen = Dot::new(ReplicaId::new(name, Incarnation(!replica.incarnation.0)), 1);
            Delta::new(vec![unseen], DeltaBody::Register(RegisterDelta(Some(write))))
        };
        let delta = ItemDelta { table: item.table, key: item.key, delta };
        let stamp = HybridTimestamp::new(view.stamp_floor().millis() + 1, 0);
        self.env.oracle.record_forged(Dot::new(replica, 1));
        let target = target.name;
        self.env.log(|| format!("an impostor sends {target} a change as {replica}: {delta:?}"));
        let wire = Rc::clone(&self.handles.wire);
        self.handles.tasks.spawn_local(async move {
            let impostor = Impostor { replica, delta, stamp };
            // If the connection fails, nothing is quarantined.
            timeout(SHIP_TIMEOUT, impostor.ship(wire, secondary_of(down), target)).await.ok();
        });
        true
    }

    /// Checks that `region` has quarantined exactly the forged changes that it holds.
    pub(super) fn check_quarantined(&mut self, region: RegionIndex) {
        // The quarantine records of an abandoned stream are lost.
        if self.env.oracle.has_partial_streams {
            return;
        }
        let checked = &self.regions[region];
        let open = checked.handle().filter(|open| !open.health().is_catching_up());
        let Some(view) = open.map(|region| region.data().view()) else { return };
        let quarantined: BTreeSet<_> = view.exceptions().dots().collect();
        let expected = self.env.oracle.quarantined_at(view.vector());
        if quarantined != expected {
            let name = checked.name;
            let detail = format!("{name} has quarantined {quarantined:?}, not {expected:?}");
            self.env.violations.push(Invariant::I12.violated(detail));
        }
    }
}

impl Impostor {
    async fn ship(self, wire: Rc<Wire>, from: RegionIndex, to: RegionId) -> io::Result<()> {
        let mut connection = wire.connect(from, to.as_str()).await?;
        let hello = Hello {
            cluster: CLUSTER.to_owned(),
            region: self.replica.region,
            replica: self.replica,
            protocol_min: Protocols::SUPPORTED.min,
            protocol_max: Protocols::SUPPORTED.max,
            vector: VersionVector::new(),
            purpose: Purpose::Replicate,
        };
        send(&mut connection, &Frame::Hello(hello)).await?;
        let Frame::Welcome(welcome) = receive(&mut connection).await? else { return Ok(()) };
        if welcome.protocol >= Protocols::WITH_PADDING {
            send(&mut connection, &Frame::Padding { bytes: 0 }).await?;
        }
        let replica = self.replica;
        let deps = Arc::new(welcome.vector);
        let change = |seq, body| Change {
            dot: Dot::new(replica, seq),
            stamp: self.stamp,
            deps: Arc::clone(&deps),
            horizon: Arc::default(),
            body,
            idempotency: None,
            span: None,
            tentative: None,
        };
        let changes = [change(1, Body::Items(vec![self.delta])), change(2, Body::Stub(Vec::new()))];
        let sealed = changes.into_iter().map(seal).collect::<Result<Vec<_>, _>>();
        let sealed = sealed.map_err(io::Error::other)?;
        let bytes = sealed.iter().map(|sealed| &*sealed.bytes);
        let batch = BatchFrame::pack(replica, RunningHash::default(), bytes, 1);
        let batch = batch.map_err(io::Error::other)?;
        let base = BaseVector::default().id();
        send(&mut connection, &Frame::RelativeBatch { base, batch }).await?;
        loop {
            if let Frame::Acknowledge { vector, .. } = receive(&mut connection).await?
                && vector.get(&replica) == 2
            {
                return Ok(());
            }
        }
    }
}

async fn send(connection: &mut Connection, frame: &Frame) -> io::Result<()> {
    connection.writer.write_all(&encode_frame(frame).map_err(io::Error::other)?).await
}

async fn receive(connection: &mut Connection) -> io::Result<Frame> {
    let mut header = [0; FRAME_HEADER_BYTES];
    connection.reader.read_exact(&mut header).await?;
    let header = FrameHeader::decode(header, FRAME_BYTES_MAX).map_err(io::Error::other)?;
    let mut payload = vec![0; header.payload_bytes];
    connection.reader.read_exact(&mut payload).await?;
    decode_frame(header, &payload).map_err(io::Error::other)
}
