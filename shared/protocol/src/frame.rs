//! Regions exchange messages as frames.
//!
//! ```text
//! length u32 le │ crc32c u32 le │ version u8 │ kind u8 │ postcard
//! ```
//!
//! The length counts the bytes after the checksum. A reader checks it against a limit before reading on, and
//! uses a small limit until the peer has identified itself. Serialized enums number their variants by
//! position, so add new variants at the end.

mod batch;
mod catch_up;
mod codec;
mod forward;
mod part;
mod reconcile;

use serde::{Deserialize, Serialize};
use tombolo_agreement::Packet;
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_replication::fork::StartIds;
use tombolo_replication::reconciler::{Compare, Compared, Offer, Offered};
use tombolo_replication::state_transfer::{Pull, PullAll, Pulled, TransferProgress};
use tombolo_replication::{RunningHash, StreamPosition};

pub use self::codec::{FRAME_HEADER_BYTES, FrameError, FrameHeader, decode_frame, encode_frame};
pub use self::forward::{Forward, Forwarded};
pub use self::part::{FrameAssembler, FramePart, split_frame};

/// A message from one region to another.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Frame {
    /// The dialer's first frame.
    Hello(Hello),
    /// The response to a hello.
    Welcome(Welcome),
    /// The sender closes the connection and gives the reason.
    Refused {
        /// The machine-readable reason.
        code: RefusalCode,
        /// The human-readable reason.
        detail: String,
    },
    /// Consecutive changes of one stream, in a state transfer or in a file.
    Batch(BatchFrame),
    /// The base vector of the next relative batches.
    Base {
        /// The changes that the sender has applied.
        vector: VersionVector,
    },
    /// A batch whose changes may be relative to the connection's base vector.
    RelativeBatch {
        /// The [id](crate::BaseVector::id) of that base.
        base: [u8; 8],
        /// The changes.
        batch: BatchFrame,
    },
    /// A request for a missing range of changes.
    RequestChanges {
        /// The stream.
        origin: ReplicaId,
        /// The last sequence that the sender holds.
        after: u64,
        /// The last sequence that the sender needs.
        up_to: u64,
    },
    /// The sender is alive and reports its progress.
    Heartbeat {
        /// The sender's monotonic clock, to be echoed, in µs.
        sent_us: u64,
        /// The changes that the sender has written or applied.
        watermark: VersionVector,
        /// The known durable progress of other replicas, for a receiver cut off from them.
        others: Vec<(ReplicaId, VersionVector)>,
    },
    /// The sequencer according to the sender's settings, which apply until the member list changes. A shipper
    /// sends this first.
    Sequencer {
        /// The first region in the sender's settings.
        region: RegionId,
    },
    /// The sender has durably applied `vector`.
    Acknowledge {
        /// The acknowledged changes. Without an echo, it may omit entries that this connection has acknowledged.
        vector: VersionVector,
        /// The echo of the latest heartbeat, if this frame answers one.
        echo: Option<Echo>,
    },
    /// A table command for the sequencer. An earlier release sends it before the Raft group exists, and this one
    /// refuses it.
    TableRequest {
        /// The request id, unique on this connection.
        request: u64,
        /// The encoded command, which this release does not read.
        command: Vec<u8>,
    },
    /// The refusal of a table request.
    TableRefused {
        /// The request id.
        request: u64,
        /// An error code of the REST contract.
        code: String,
    },
    /// A request that the sequencer add or remove a member. It is refused like a table command.
    MemberRequest {
        /// The request id, unique on this connection.
        request: u64,
        /// The encoded command, which this release does not read.
        command: Vec<u8>,
    },
    /// The refusal of a member request.
    MemberRefused {
        /// The request id.
        request: u64,
        /// An error code of the REST contract.
        code: String,
    },
    /// A client's request that the sender cannot answer.
    Forward(Forward),
    /// The response to a forwarded request.
    Forwarded(Forwarded),
    /// The sender's digest of a span of items.
    Compare(Compare),
    /// The result of a comparison.
    Compared(Compared),
    /// The sender's states of items that differ.
    Offer(Offer),
    /// The response to an offer.
    Offered(Offered),
    /// A request for part of the peer's state.
    Pull(Pull),
    /// The response to a pull.
    Pulled(Pulled),
    /// A request for a stream of parts.
    PullAll(PullAll),
    /// A request that the donor send batches of all streams, until the connection ends.
    Follow {
        /// The changes that are not wanted.
        after: VersionVector,
    },
    /// A streaming donor is alive.
    Counted {
        /// The number of items and idempotency records in its state, once it has counted them.
        items: Option<u64>,
    },
    /// The progress of the sender's own state transfer, or `None` once that has ended.
    TransferProgress(Option<TransferProgress>),
    /// The sender's log no longer holds the changes that the peer lacks, so the peer needs a state transfer.
    OutOfLog {
        /// The stream.
        origin: ReplicaId,
        /// The sequence after which changes are missing.
        after: u64,
    },
    /// The sender's quarantined changes, sent before any acknowledgement or heartbeat that covers one.
    Quarantined {
        /// All quarantined dots, in ascending order.
        dots: Vec<Dot>,
    },
    /// A request for a stream's running hash, used to locate a fork.
    RequestHistory {
        /// The stream.
        origin: ReplicaId,
        /// The last sequence to hash.
        seq: u64,
    },
    /// The response to a history request.
    History {
        /// The last sequence hashed.
        seq: u64,
        /// The running hash, or `None` if the log does not cover that sequence.
        hash: Option<RunningHash>,
    },
    /// A request for the starts of the sender's region, since
    /// [`StartRecord::PROTOCOL_MIN`](tombolo_replication::StartRecord::PROTOCOL_MIN). They locate a fork without a log.
    RequestStarts,
    /// The response to a request for starts.
    Starts(StartIds),
    /// An agreement packet, for the receiver to handle or relay.
    Agreement(Box<Packet>),
    /// A piece of a larger frame.
    Part(FramePart),
    /// A message for subscribers.
    Publication(Publication),
    /// Begins or ends a hold on collection.
    CollectionHold {
        /// True if the next heartbeats of this connection must not count for the collection horizon.
        is_held: bool,
    },
    /// Bytes without meaning, since [`Protocols::WITH_PADDING`](crate::Protocols::WITH_PADDING). They test whether
    /// large packets pass.
    Padding {
        /// Their number.
        bytes: u16,
    },
}

/// A message that is never stored and may be lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// The name that subscribers select by.
    pub channel: Vec<u8>,
    /// The content.
    pub payload: Vec<u8>,
}

impl Publication {
    /// The largest channel and payload together.
    pub const BYTES_MAX: usize = 64 << 10;

    /// Returns the size of the channel and the payload.
    pub fn bytes(&self) -> usize {
        self.channel.len() + self.payload.len()
    }
}

/// The response to a heartbeat. It reveals the round-trip time and the responder's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Echo {
    /// The heartbeat's `sent_us`.
    pub sent_us: u64,
    /// The responder's wall clock at that moment, in µs since 1970.
    pub wall_us: u64,
}

/// The dialer's identity and purpose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The cluster id, which must match the listener's.
    pub cluster: String,
    /// The dialer's region.
    pub region: RegionId,
    /// The dialer's replica.
    pub replica: ReplicaId,
    /// The oldest [offered](crate::Protocols::OFFERED) protocol.
    pub protocol_min: u8,
    /// The newest supported protocol.
    pub protocol_max: u8,
    /// The changes that the dialer holds durably.
    pub vector: VersionVector,
    /// The connection's purpose.
    pub purpose: Purpose,
}

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Ship the dialer's changes.
    Replicate,
    /// Learn at startup how much of the dialer's stream the peer holds.
    Identify,
    /// Forward client requests.
    Forward,
    /// Compare and repair both regions' data.
    Verify,
    /// Receive a state transfer.
    CatchUp,
    /// Check that the peer has the same history of the streams of the dialer's region.
    History,
    /// Exchange agreement packets in both directions.
    Agree,
    /// Learn that the dialer has left a space, and which changes the peer holds. The welcome ends the connection.
    Erase,
}

impl Purpose {
    /// Returns true if the dialer sends whole items, which may need [parts](FramePart).
    pub fn dialer_sends_items(self) -> bool {
        self == Self::Verify
    }

    /// Returns true if the listener sends whole items, which may need [parts](FramePart).
    pub fn listener_sends_items(self) -> bool {
        matches!(self, Self::Forward | Self::Verify | Self::CatchUp)
    }
}

/// The listener's identity and progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Welcome {
    /// The listener's replica.
    pub replica: ReplicaId,
    /// The negotiated protocol.
    pub protocol: u8,
    /// The changes that the listener holds durably.
    pub vector: VersionVector,
    /// The listener's collection horizon.
    pub horizon: VersionVector,
    /// The listener's position in the dialer's stream, with its running hash.
    pub dialer_position: StreamPosition,
    /// True if the listener knows a member that the dialer does not. That member may hold more changes.
    pub knows_more_members: bool,
}

/// The reason for closing a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusalCode {
    /// An operator has paused the link.
    Paused,
    /// The peer belongs to another cluster.
    WrongCluster,
    /// The peer is not a member, or not the expected region.
    UnknownRegion,
    /// The regions share no protocol.
    Protocol,
    /// A stream's history differs between the regions.
    Forked,
    /// A stream's stamps are too far in the future.
    ClockAhead,
    /// A frame was malformed.
    Malformed,
    /// The peer sent something that this release does not know.
    UnknownKind,
    /// The region is starting or stopping.
    Unavailable,
    /// A change cannot be applied, and the quarantine is full.
    TooManyExceptions,
    /// The caller was removed, or its directory belongs to a removed incarnation.
    Removed,
    /// The caller is a joining region and needs a state transfer first.
    Newcomer,
    /// A change's author had not applied removals whose tombstones the others have collected.
    BeforeTheCut,
    /// The caller is starting while another process of its region is connected.
    Running,
}

/// Consecutive changes of one stream, compressed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchFrame {
    /// The stream.
    pub origin: ReplicaId,
    /// The running hash before the first change.
    pub hash_before: RunningHash,
    /// The decompressed size of `packed`.
    pub unpacked_bytes: u32,
    /// (length u32 le, change)*, compressed with zstd.
    pub packed: Vec<u8>,
}
