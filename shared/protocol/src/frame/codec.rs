//! The codec converts frames to and from bytes.

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::state_transfer::PartContent;
use tombolo_replication::{RunningHash, StreamPosition};

use super::catch_up::{
    decode_progress, decode_pull, decode_pull_all, decode_pulled, encode_progress, encode_pull,
    encode_pull_all, encode_pulled,
};
use super::forward::{decode_forward, decode_forwarded, encode_forward, encode_forwarded};
use super::part::{decode_part, encode_part};
use super::reconcile::{
    decode_compare, decode_compared, decode_offer, decode_offered, encode_compare, encode_compared,
    encode_offer, encode_offered,
};
use super::{BatchFrame, Frame, Hello, Publication, Welcome};
use crate::agreement::{decode_packet, encode_packet};
use crate::envelope::{append, decode_exact, length, strip_version, take, to_usize};
use crate::exceptions::{decode_dots, encode_dots};
use crate::limits::HOLDERS_MAX;
use crate::rules::{ascending, at_most, require};
use crate::start::{decode_start_ids, encode_start_ids};
use crate::vector::{append_horizon, decode_horizon, decode_vector, encode_vector};
use crate::wire::{HelloV1, HolderV1, WelcomeV1};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;

/// The outcome that marks a table reply or a member reply as a refusal.
const REFUSAL: u8 = 2;

/// The size of the length and checksum before each frame.
pub const FRAME_HEADER_BYTES: usize = 8;

/// A frame's length and checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    /// The payload's length.
    pub payload_bytes: usize,
    checksum: u32,
}

/// An invalid frame.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FrameError {
    /// The header does not match the payload: the data is corrupt or not a frame.
    #[error("frame checksum mismatch")]
    Checksum,
    /// The payload cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

impl FrameHeader {
    /// Decodes a header and checks the length against `payload_bytes_max`.
    pub fn decode(
        bytes: [u8; FRAME_HEADER_BYTES],
        payload_bytes_max: usize,
    ) -> Result<Self, DecodeError> {
        let [l0, l1, l2, l3, c0, c1, c2, c3] = bytes;
        let payload_bytes = to_usize(u32::from_le_bytes([l0, l1, l2, l3]));
        at_most("bytes of a frame", payload_bytes, payload_bytes_max)?;
        Ok(Self { payload_bytes, checksum: u32::from_le_bytes([c0, c1, c2, c3]) })
    }
}

mod kind {
    pub(super) const HELLO: u8 = 1;
    pub(super) const WELCOME: u8 = 2;
    pub(super) const REFUSED: u8 = 3;
    pub(super) const BATCH: u8 = 4;
    pub(super) const REQUEST_CHANGES: u8 = 5;
    pub(super) const HEARTBEAT: u8 = 6;
    pub(super) const ACKNOWLEDGE: u8 = 7;
    pub(super) const TABLE_REQUEST: u8 = 8;
    pub(super) const TABLE_REPLY: u8 = 9;
    pub(super) const FORWARD: u8 = 10;
    pub(super) const FORWARDED: u8 = 11;
    pub(super) const COMPARE: u8 = 12;
    pub(super) const COMPARED: u8 = 13;
    pub(super) const OFFER: u8 = 14;
    pub(super) const OFFERED: u8 = 15;
    pub(super) const PULL: u8 = 16;
    pub(super) const PULLED: u8 = 17;
    pub(super) const OUT_OF_LOG: u8 = 18;
    pub(super) const QUARANTINED: u8 = 19;
    pub(super) const REQUEST_HISTORY: u8 = 20;
    pub(super) const HISTORY: u8 = 21;
    pub(super) const MEMBER_REQUEST: u8 = 28;
    pub(super) const MEMBER_REPLY: u8 = 29;
    pub(super) const SEQUENCER: u8 = 30;
    /// These four kinds append the sender's collection horizon.
    pub(super) const WELCOME_WITH_HORIZON: u8 = 40;
    pub(super) const OFFER_WITH_HORIZON: u8 = 41;
    pub(super) const OFFERED_WITH_HORIZON: u8 = 42;
    pub(super) const PULLED_WITH_HORIZON: u8 = 43;
    /// These two kinds mark a listener that knows a member unknown to the dialer.
    pub(super) const WELCOME_MORE_MEMBERS: u8 = 44;
    pub(super) const WELCOME_MORE_MEMBERS_WITH_HORIZON: u8 = 45;
    pub(super) const AGREEMENT: u8 = 50;
    pub(super) const PART: u8 = 51;
    pub(super) const PUBLICATION: u8 = 52;
    pub(super) const COLLECTION_HOLD: u8 = 53;
    pub(super) const BASE: u8 = 60;
    pub(super) const RELATIVE_BATCH: u8 = 61;
    pub(super) const PULL_ALL: u8 = 70;
    pub(super) const FOLLOW: u8 = 71;
    pub(super) const COUNTED: u8 = 72;
    pub(super) const TRANSFER_PROGRESS: u8 = 73;
    pub(super) const REQUEST_STARTS: u8 = 80;
    pub(super) const STARTS: u8 = 81;
    pub(super) const PADDING: u8 = 90;
}

/// Encodes a frame with its header.
pub fn encode_frame(frame: &Frame) -> Result<Vec<u8>, EncodeError> {
    let mut out = match frame {
        Frame::Hello(hello) => append("hello", begin(kind::HELLO), &encode_hello(hello)?),
        Frame::Welcome(welcome) => encode_welcome_frame(welcome),
        Frame::Refused { code, detail } => append("refusal", begin(kind::REFUSED), &(code, detail)),
        Frame::Batch(batch) => append("batch", begin(kind::BATCH), &batch.to_wire()),
        Frame::Base { vector } => append("base vector", begin(kind::BASE), &encode_vector(vector)?),
        Frame::RelativeBatch { base, batch } => {
            append("batch", begin(kind::RELATIVE_BATCH), &(base, batch.to_wire()))
        }
        Frame::RequestChanges { origin, after, up_to } => {
            append("ask", begin(kind::REQUEST_CHANGES), &(origin, after, up_to))
        }
        Frame::Heartbeat { sent_us, watermark, others } => {
            let wire = (sent_us, encode_vector(watermark)?, encode_holders(others)?);
            append("heartbeat", begin(kind::HEARTBEAT), &wire)
        }
        Frame::Sequencer { region } => append("orderer", begin(kind::SEQUENCER), region),
        Frame::Acknowledge { vector, echo } => {
            let wire = (encode_vector(vector)?, echo);
            append("acknowledgement", begin(kind::ACKNOWLEDGE), &wire)
        }
        Frame::TableRequest { request, command } => {
            encode_call(kind::TABLE_REQUEST, *request, command)
        }
        Frame::TableRefused { request, code } => {
            append("table reply", begin(kind::TABLE_REPLY), &(request, REFUSAL, code))
        }
        Frame::Forward(forward) => {
            append("forwarded request", begin(kind::FORWARD), &encode_forward(forward)?)
        }
        Frame::Forwarded(answer) => {
            append("forwarded response", begin(kind::FORWARDED), &encode_forwarded(answer)?)
        }
        Frame::Compare(compare) => encode_compare(begin(kind::COMPARE), compare),
        Frame::Compared(compared) => encode_compared(begin(kind::COMPARED), compared),
        Frame::Offer(offer) => encode_offer(
            begin(kind_for(&offer.horizon, [kind::OFFER, kind::OFFER_WITH_HORIZON])),
            offer,
        ),
        Frame::Offered(offered) => {
            let kind = kind_for(&offered.horizon, [kind::OFFERED, kind::OFFERED_WITH_HORIZON]);
            encode_offered(begin(kind), offered)
        }
        Frame::Agreement(packet) => encode_packet(begin(kind::AGREEMENT), packet),
        Frame::Part(part) => encode_part(begin(kind::PART), part),
        Frame::Publication(message) => {
            at_most("bytes of a publication", message.bytes(), Publication::BYTES_MAX)?;
            append("publication", begin(kind::PUBLICATION), &(&message.channel, &message.payload))
        }
        Frame::CollectionHold { is_held } => append("hold", begin(kind::COLLECTION_HOLD), is_held),
        Frame::Pull(pull) => encode_pull(begin(kind::PULL), pull),
        Frame::Pulled(pulled) => {
            let kind = match &pulled.content {
                PartContent::Items { horizon, .. } => {
                    kind_for(horizon, [kind::PULLED, kind::PULLED_WITH_HORIZON])
                }
                _ => kind::PULLED,
            };
            encode_pulled(begin(kind), pulled)
        }
        Frame::PullAll(pulls) => encode_pull_all(begin(kind::PULL_ALL), pulls),
        Frame::Follow { after } => append("follow", begin(kind::FOLLOW), &encode_vector(after)?),
        Frame::Counted { items } => append("count", begin(kind::COUNTED), items),
        Frame::TransferProgress(at) => encode_progress(begin(kind::TRANSFER_PROGRESS), *at),
        Frame::OutOfLog { origin, after } => {
            append("end-of-log notice", begin(kind::OUT_OF_LOG), &(origin, after))
        }
        Frame::MemberRequest { request, command } => {
            encode_call(kind::MEMBER_REQUEST, *request, command)
        }
        Frame::MemberRefused { request, code } => {
            append("member reply", begin(kind::MEMBER_REPLY), &(request, REFUSAL, code))
        }
        Frame::Quarantined { dots } => {
            append("exceptions", begin(kind::QUARANTINED), &encode_dots(dots)?)
        }
        Frame::RequestHistory { origin, seq } => {
            append("history request", begin(kind::REQUEST_HISTORY), &(origin, seq))
        }
        Frame::History { seq, hash } => {
            append("history", begin(kind::HISTORY), &(seq, hash.map(|hash| hash.0)))
        }
        Frame::RequestStarts => Ok(begin(kind::REQUEST_STARTS)),
        Frame::Starts(ids) => encode_start_ids(begin(kind::STARTS), ids),
        Frame::Padding { bytes } => {
            append("padding", begin(kind::PADDING), &vec![0_u8; usize::from(*bytes)])
        }
    }?;
    let (header, payload) = out.split_at_mut(FRAME_HEADER_BYTES);
    header[..4].copy_from_slice(&length("a frame", payload.len())?.to_le_bytes());
    header[4..].copy_from_slice(&crc32c::crc32c(payload).to_le_bytes());
    Ok(out)
}

/// Encodes a welcome in the kind that its content needs.
fn encode_welcome_frame(welcome: &Welcome) -> Result<Vec<u8>, EncodeError> {
    let kinds = if welcome.knows_more_members {
        [kind::WELCOME_MORE_MEMBERS, kind::WELCOME_MORE_MEMBERS_WITH_HORIZON]
    } else {
        [kind::WELCOME, kind::WELCOME_WITH_HORIZON]
    };
    let kind = kind_for(&welcome.horizon, kinds);
    let out = append("welcome", begin(kind), &encode_welcome(welcome)?)?;
    append_horizon("welcome", out, &welcome.horizon)
}

/// Begins a frame of this kind, with room for its header.
fn begin(kind: u8) -> Vec<u8> {
    /// Most acknowledgements, heartbeats and lone changes fit.
    const USUAL_BYTES: usize = 512;
    let mut out = Vec::with_capacity(USUAL_BYTES);
    out.resize(FRAME_HEADER_BYTES, 0);
    out.extend_from_slice(&[VERSION, kind]);
    out
}

/// Picks the frame kind with a horizon, unless `horizon` is empty.
fn kind_for(horizon: &VersionVector, [without, with]: [u8; 2]) -> u8 {
    if horizon.is_empty() { without } else { with }
}

/// Decodes the payload that followed `header`.
pub fn decode_frame(header: FrameHeader, payload: &[u8]) -> Result<Frame, FrameError> {
    if payload.len() != header.payload_bytes || crc32c::crc32c(payload) != header.checksum {
        return Err(FrameError::Checksum);
    }
    let content = strip_version("frame", VERSION, payload)?;
    let (kind, body) = content.split_first().ok_or(DecodeError::EndsEarly)?;
    Ok(decode_content(*kind, body)?)
}

fn decode_content(kind: u8, body: &[u8]) -> Result<Frame, DecodeError> {
    Ok(match kind {
        kind::HELLO => Frame::Hello(decode_hello(decode_exact("hello", body)?)?),
        kind::WELCOME
        | kind::WELCOME_WITH_HORIZON
        | kind::WELCOME_MORE_MEMBERS
        | kind::WELCOME_MORE_MEMBERS_WITH_HORIZON => Frame::Welcome(decode_welcome(kind, body)?),
        kind::REFUSED => {
            let (code, detail) = decode_exact("refusal", body)?;
            Frame::Refused { code, detail }
        }
        kind::BATCH => Frame::Batch(BatchFrame::from_wire(&decode_exact("batch", body)?)),
        kind::BASE => Frame::Base { vector: decode_vector(decode_exact("base vector", body)?)? },
        kind::RELATIVE_BATCH => {
            let (base, wire) = decode_exact("batch", body)?;
            Frame::RelativeBatch { base, batch: BatchFrame::from_wire(&wire) }
        }
        kind::REQUEST_CHANGES => {
            let (origin, after, up_to) = decode_exact("ask", body)?;
            Frame::RequestChanges { origin, after, up_to }
        }
        kind::HEARTBEAT => {
            let (sent_us, watermark, others) = decode_exact("heartbeat", body)?;
            let watermark = decode_vector(watermark)?;
            let others = decode_holders(others)?;
            Frame::Heartbeat { sent_us, watermark, others }
        }
        kind::SEQUENCER => Frame::Sequencer { region: decode_exact("orderer", body)? },
        kind::ACKNOWLEDGE => {
            let (vector, echo) = decode_exact("acknowledgement", body)?;
            Frame::Acknowledge { vector: decode_vector(vector)?, echo }
        }
        kind::TABLE_REQUEST => {
            let (request, command) = take("table request", body)?;
            Frame::TableRequest { request, command: command.to_vec() }
        }
        kind::TABLE_REPLY => {
            let (request, code) = decode_refusal("table reply", body)?;
            Frame::TableRefused { request, code }
        }
        kind::FORWARD => Frame::Forward(decode_forward(&decode_exact("forwarded request", body)?)?),
        kind::FORWARDED => {
            Frame::Forwarded(decode_forwarded(&decode_exact("forwarded response", body)?)?)
        }
        kind::COMPARE => Frame::Compare(decode_compare(body)?),
        kind::COMPARED => Frame::Compared(decode_compared(body)?),
        kind::OFFER | kind::OFFER_WITH_HORIZON => {
            Frame::Offer(decode_offer(body, kind == kind::OFFER_WITH_HORIZON)?)
        }
        kind::OFFERED | kind::OFFERED_WITH_HORIZON => {
            Frame::Offered(decode_offered(body, kind == kind::OFFERED_WITH_HORIZON)?)
        }
        kind::AGREEMENT => Frame::Agreement(decode_packet(body)?),
        kind::PART => Frame::Part(decode_part(body)?),
        kind::PUBLICATION => {
            let (channel, payload): (&[u8], &[u8]) = decode_exact("publication", body)?;
            at_most(
                "bytes of a publication",
                channel.len() + payload.len(),
                Publication::BYTES_MAX,
            )?;
            Frame::Publication(Publication { channel: channel.to_vec(), payload: payload.to_vec() })
        }
        kind::COLLECTION_HOLD => Frame::CollectionHold { is_held: decode_exact("hold", body)? },
        kind::PULL => Frame::Pull(decode_pull(body)?),
        kind::PULLED | kind::PULLED_WITH_HORIZON => {
            Frame::Pulled(decode_pulled(body, kind == kind::PULLED_WITH_HORIZON)?)
        }
        kind::PULL_ALL => Frame::PullAll(decode_pull_all(body)?),
        kind::FOLLOW => Frame::Follow { after: decode_vector(decode_exact("follow", body)?)? },
        kind::COUNTED => Frame::Counted { items: decode_exact("count", body)? },
        kind::TRANSFER_PROGRESS => Frame::TransferProgress(decode_progress(body)?),
        kind::OUT_OF_LOG => {
            let (origin, after) = decode_exact("end-of-log notice", body)?;
            Frame::OutOfLog { origin, after }
        }
        kind::QUARANTINED => {
            Frame::Quarantined { dots: decode_dots(&decode_exact("exceptions", body)?)? }
        }
        kind::REQUEST_HISTORY => {
            let (origin, seq) = decode_exact("history request", body)?;
            Frame::RequestHistory { origin, seq }
        }
        kind::HISTORY => {
            let (seq, hash): (_, Option<[u8; 16]>) = decode_exact("history", body)?;
            Frame::History { seq, hash: hash.map(RunningHash) }
        }
        kind::PADDING => decode_padding(decode_exact("padding", body)?)?,
        kind::REQUEST_STARTS => decode_exact("request", body).map(|()| Frame::RequestStarts)?,
        kind::STARTS => Frame::Starts(decode_start_ids(body)?),
        kind::MEMBER_REQUEST => {
            let (request, command) = take("member request", body)?;
            Frame::MemberRequest { request, command: command.to_vec() }
        }
        kind::MEMBER_REPLY => {
            let (request, code) = decode_refusal("member reply", body)?;
            Frame::MemberRefused { request, code }
        }
        kind => return Err(DecodeError::UnknownKind { what: "frames", kind }),
    })
}

fn encode_call(kind: u8, request: u64, command: &[u8]) -> Result<Vec<u8>, EncodeError> {
    let mut out = append("request", begin(kind), &request)?;
    out.extend_from_slice(command);
    Ok(out)
}

fn decode_refusal(what: &'static str, body: &[u8]) -> Result<(u64, String), DecodeError> {
    let (request, outcome, code): (_, u8, _) = decode_exact(what, body)?;
    require(what, outcome == REFUSAL)?;
    Ok((request, code))
}

fn decode_padding(zeros: &[u8]) -> Result<Frame, DecodeError> {
    match u16::try_from(zeros.len()) {
        Ok(bytes) if zeros.iter().all(|byte| *byte == 0) => Ok(Frame::Padding { bytes }),
        _ => Err(DecodeError::Malformed { what: "padding" }),
    }
}

fn encode_hello(hello: &Hello) -> Result<HelloV1<'_>, EncodeError> {
    Ok(HelloV1 {
        cluster: &hello.cluster,
        region: hello.region,
        replica: hello.replica,
        protocol_min: hello.protocol_min,
        protocol_max: hello.protocol_max,
        vector: encode_vector(&hello.vector)?,
        purpose: hello.purpose,
    })
}

fn decode_hello(wire: HelloV1<'_>) -> Result<Hello, DecodeError> {
    Ok(Hello {
        cluster: wire.cluster.to_owned(),
        region: wire.region,
        replica: wire.replica,
        protocol_min: wire.protocol_min,
        protocol_max: wire.protocol_max,
        vector: decode_vector(wire.vector)?,
        purpose: wire.purpose,
    })
}

fn encode_welcome(welcome: &Welcome) -> Result<WelcomeV1, EncodeError> {
    Ok(WelcomeV1 {
        replica: welcome.replica,
        protocol: welcome.protocol,
        vector: encode_vector(&welcome.vector)?,
        seq: welcome.dialer_position.seq,
        hash: welcome.dialer_position.hash.0,
    })
}

fn decode_welcome(kind: u8, body: &[u8]) -> Result<Welcome, DecodeError> {
    let has_horizon =
        matches!(kind, kind::WELCOME_WITH_HORIZON | kind::WELCOME_MORE_MEMBERS_WITH_HORIZON);
    let knows_more_members =
        matches!(kind, kind::WELCOME_MORE_MEMBERS | kind::WELCOME_MORE_MEMBERS_WITH_HORIZON);
    let (wire, rest) = take::<WelcomeV1>("welcome", body)?;
    Ok(Welcome {
        replica: wire.replica,
        protocol: wire.protocol,
        vector: decode_vector(wire.vector)?,
        horizon: decode_horizon("welcome", rest, has_horizon)?,
        dialer_position: StreamPosition { seq: wire.seq, hash: RunningHash(wire.hash) },
        knows_more_members,
    })
}

fn encode_holders(others: &[(ReplicaId, VersionVector)]) -> Result<Vec<HolderV1>, EncodeError> {
    at_most("peers in a heartbeat", others.len(), HOLDERS_MAX)?;
    ascending("heartbeat", others.iter().map(|(holder, _)| holder))?;
    others.iter().map(|(holder, vector)| Ok((*holder, encode_vector(vector)?))).collect()
}

fn decode_holders(others: Vec<HolderV1>) -> Result<Vec<(ReplicaId, VersionVector)>, DecodeError> {
    at_most("peers in a heartbeat", others.len(), HOLDERS_MAX)?;
    ascending("heartbeat", others.iter().map(|(holder, _)| holder))?;
    others.into_iter().map(|(holder, vector)| Ok((holder, decode_vector(vector)?))).collect()
}
