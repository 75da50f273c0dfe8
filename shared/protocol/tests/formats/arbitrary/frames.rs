//! These helpers generate arbitrary frames and read them as a connection does.

use std::sync::Arc;

use proptest::collection::{btree_map, btree_set, vec};
use proptest::option;
use proptest::prelude::*;
use tombolo_protocol::{
    BatchFrame, Echo, FRAME_HEADER_BYTES, Forward, Forwarded, Frame, FrameError, FrameHeader,
    Hello, Purpose, RefusalCode, RegionPosition, Welcome, decode_frame,
};
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::reconciler::{
    Compare, Compared, Comparison, ItemCopy, Offer, Offered, Span,
};
use tombolo_replication::state_transfer::{
    CausalBound, PartContent, PartSelector, Pull, PullAll, Pulled, RecordPosition, StateHead,
    TransferPhase, TransferProgress,
};
use tombolo_replication::{Digest, Key, RunningHash};

use super::values::{
    catalog, exceptions, key, ledger_record, number, position, region_position, replica, stamp,
    state, table, vector,
};

/// Reads one frame from a connection's buffer. Returns `None` if it needs more bytes.
pub(crate) fn read(bytes: &[u8]) -> Option<Result<Frame, FrameError>> {
    let (header, rest) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>()?;
    match FrameHeader::decode(*header, 1 << 20) {
        Ok(header) => Some(decode_frame(header, rest.get(..header.payload_bytes)?)),
        Err(error) => Some(Err(error.into())),
    }
}

/// Prepends a valid header to `payload`.
pub(crate) fn framed(payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_le_bytes();
    let checksum = crc32c::crc32c(payload).to_le_bytes();
    [&length, &checksum, payload].concat()
}

fn hello() -> impl Strategy<Value = Frame> {
    let purpose = prop::sample::select(vec![
        Purpose::Replicate,
        Purpose::Identify,
        Purpose::Forward,
        Purpose::Verify,
        Purpose::CatchUp,
        Purpose::History,
    ]);
    let protocols = (any::<u8>(), any::<u8>());
    (".{0,20}", replica(), protocols, vector(), purpose).prop_map(
        |(cluster, replica, (protocol_min, protocol_max), vector, purpose)| {
            let region = replica.region;
            let hello =
                Hello { cluster, region, replica, protocol_min, protocol_max, vector, purpose };
            Frame::Hello(hello)
        },
    )
}

fn refused() -> impl Strategy<Value = Frame> {
    let code = prop::sample::select(vec![
        RefusalCode::Paused,
        RefusalCode::WrongCluster,
        RefusalCode::UnknownRegion,
        RefusalCode::Protocol,
        RefusalCode::Forked,
        RefusalCode::ClockAhead,
        RefusalCode::Malformed,
        RefusalCode::UnknownKind,
        RefusalCode::Unavailable,
        RefusalCode::TooManyExceptions,
        RefusalCode::Removed,
        RefusalCode::Newcomer,
        RefusalCode::BeforeTheCut,
        RefusalCode::Running,
    ]);
    (code, ".{0,40}").prop_map(|(code, detail)| Frame::Refused { code, detail })
}

fn batch() -> impl Strategy<Value = Frame> {
    let hash = any::<[u8; 16]>().prop_map(RunningHash);
    let base = any::<Option<[u8; 8]>>();
    (replica(), hash, any::<u32>(), vec(any::<u8>(), 0..300), base).prop_map(
        |(origin, hash_before, unpacked_bytes, packed, base)| {
            let batch = BatchFrame { origin, hash_before, unpacked_bytes, packed };
            match base {
                Some(base) => Frame::RelativeBatch { base, batch },
                None => Frame::Batch(batch),
            }
        },
    )
}

fn catalog_call() -> impl Strategy<Value = Frame> {
    let call = || (number(), vec(any::<u8>(), 0..40));
    let refusal = || (number(), ".{0,20}");
    prop_oneof![
        call().prop_map(|(request, command)| Frame::TableRequest { request, command }),
        call().prop_map(|(request, command)| Frame::MemberRequest { request, command }),
        refusal().prop_map(|(request, code)| Frame::TableRefused { request, code }),
        refusal().prop_map(|(request, code)| Frame::MemberRefused { request, code }),
    ]
}

fn headers() -> impl Strategy<Value = Vec<(String, String)>> {
    vec((".{0,9}", ".{0,20}"), 0..4)
}

fn forward() -> impl Strategy<Value = Frame> {
    let numbers = (number(), number());
    (numbers, ".{0,9}", ".{0,40}", headers(), vec(any::<u8>(), 0..100)).prop_map(
        |((request, timeout_ms), method, target, headers, body)| {
            Frame::Forward(Forward { request, timeout_ms, method, target, headers, body })
        },
    )
}

fn forwarded() -> impl Strategy<Value = Frame> {
    (number(), any::<u16>(), headers(), vec(any::<u8>(), 0..100)).prop_map(
        |(request, status, headers, body)| {
            Frame::Forwarded(Forwarded { request, status, headers, body })
        },
    )
}

fn keys() -> impl Strategy<Value = Vec<Key>> {
    btree_set(key(), 0..4).prop_map(|keys| keys.into_iter().collect())
}

fn span() -> impl Strategy<Value = Span> {
    (table(), keys(), any::<bool>()).prop_map(|(table, keys, is_swapped)| {
        let mut keys = keys.into_iter();
        let after = keys.next();
        let to = keys.next();
        let (after, to) = if to.is_none() && is_swapped { (to, after) } else { (after, to) };
        Span { table, after, to }
    })
}

fn item_copy() -> impl Strategy<Value = ItemCopy> {
    prop_oneof![
        Just(ItemCopy::Absent),
        state().prop_map(|state| ItemCopy::State(Arc::new(state))),
        Just(ItemCopy::TooLarge),
    ]
}

fn comparison() -> impl Strategy<Value = Comparison> {
    let digest = any::<[u8; 16]>().prop_map(Digest);
    let items = (keys(), digest, option::of(key())).prop_map(|(keys, digest, up_to)| {
        let items = keys.into_iter().map(|key| (key, digest)).collect();
        Comparison::Differs { items, up_to }
    });
    prop_oneof![Just(Comparison::Same), items, Just(Comparison::NoSuchTable)]
}

fn reconcile_frame() -> impl Strategy<Value = Frame> {
    let digest = any::<[u8; 16]>().prop_map(Digest);
    let compare =
        (number(), vector(), span(), digest).prop_map(|(request, vector, span, digest)| {
            Frame::Compare(Compare { request, vector, span, digest })
        });
    let compared = (number(), vector(), comparison()).prop_map(|(request, vector, answer)| {
        Frame::Compared(Compared { request, vector, answer })
    });
    let authorities = vec(replica().prop_map(|replica| replica.region), 0..3);
    let vectors = || (vector(), vector());
    let offer = (number(), vectors(), table(), authorities, btree_map(key(), item_copy(), 0..3))
        .prop_map(|(request, (vector, horizon), table, authority, items)| {
            let items = items.into_iter().collect();
            Frame::Offer(Offer { request, vector, horizon, table, authority, items })
        });
    let offered = (number(), vectors(), vec(item_copy(), 0..3)).prop_map(
        |(request, (vector, horizon), items)| {
            Frame::Offered(Offered { request, vector, horizon, items })
        },
    );
    prop_oneof![compare, compared, offer, offered]
}

fn part_selector() -> impl Strategy<Value = PartSelector> {
    let position = (stamp(), any::<[u8; 16]>())
        .prop_map(|(stamp, name)| RecordPosition { stamp, key: IdempotencyKeyHash(name) });
    prop_oneof![
        Just(PartSelector::StateHead),
        span().prop_map(PartSelector::Items),
        option::of(position).prop_map(|after| PartSelector::Requests { after }),
    ]
}

fn content() -> impl Strategy<Value = PartContent> {
    let head = (region_position(), catalog(), exceptions());
    let head = head.prop_map(|(RegionPosition { streams, stamp_floor }, catalog, exceptions)| {
        let catalog = Arc::new(catalog);
        let exceptions = Arc::new(exceptions);
        PartContent::StateHead(StateHead { streams, stamp_floor, catalog, exceptions })
    });
    let items = (table(), vector(), btree_map(key(), state(), 0..3));
    let items = items.prop_map(|(table, horizon, items)| {
        let items = items.into_iter().map(|(key, state)| (key, Arc::new(state))).collect();
        PartContent::Items { table, horizon, items }
    });
    let requests = vec(ledger_record(), 0..3).prop_map(PartContent::Requests);
    prop_oneof![head, items, Just(PartContent::NoSuchTable), requests]
}

fn state_transfer() -> impl Strategy<Value = Frame> {
    let pull =
        (number(), part_selector()).prop_map(|(request, part)| Frame::Pull(Pull { request, part }));
    let pulled = (number(), region_position(), content(), any::<bool>()).prop_map(
        |(request, RegionPosition { streams, stamp_floor }, content, is_last)| {
            let until = CausalBound { streams, stamp_floor };
            Frame::Pulled(Pulled { request, until, content, is_last })
        },
    );
    let out_of_log =
        (replica(), number()).prop_map(|(origin, after)| Frame::OutOfLog { origin, after });
    let request_history =
        (replica(), number()).prop_map(|(origin, seq)| Frame::RequestHistory { origin, seq });
    let history = (number(), option::of(any::<[u8; 16]>()))
        .prop_map(|(seq, hash)| Frame::History { seq, hash: hash.map(RunningHash) });
    prop_oneof![pull, pulled, out_of_log, request_history, history, streamed_transfer()]
}

fn streamed_transfer() -> impl Strategy<Value = Frame> {
    let phase = prop_oneof![Just(TransferPhase::Copying), Just(TransferPhase::Replaying)];
    let progress = (replica(), phase, number(), option::of(number()), option::of(number()));
    let progress = progress.prop_map(|(donor, phase, done, total, left_ms)| TransferProgress {
        donor: donor.region,
        phase,
        done,
        total,
        left_ms,
    });
    prop_oneof![
        (number(), vec(part_selector(), 0..3))
            .prop_map(|(request, parts)| Frame::PullAll(PullAll { request, parts })),
        vector().prop_map(|after| Frame::Follow { after }),
        option::of(number()).prop_map(|items| Frame::Counted { items }),
        option::of(progress).prop_map(Frame::TransferProgress),
    ]
}

pub(crate) fn frame() -> impl Strategy<Value = Frame> {
    let welcome = (replica(), any::<u8>(), vector(), vector(), position(), any::<bool>()).prop_map(
        |(replica, protocol, vector, horizon, dialer_position, knows_more_members)| {
            Frame::Welcome(Welcome {
                replica,
                protocol,
                vector,
                horizon,
                dialer_position,
                knows_more_members,
            })
        },
    );
    let request_changes = (replica(), number(), number())
        .prop_map(|(origin, after, up_to)| Frame::RequestChanges { origin, after, up_to });
    let others = btree_map(replica(), vector(), 0..4);
    let heartbeat = (number(), vector(), others).prop_map(|(sent_us, watermark, others)| {
        Frame::Heartbeat { sent_us, watermark, others: others.into_iter().collect() }
    });
    let echo = (number(), number()).prop_map(|(sent_us, wall_us)| Echo { sent_us, wall_us });
    let acknowledge =
        (vector(), option::of(echo)).prop_map(|(vector, echo)| Frame::Acknowledge { vector, echo });
    prop_oneof![
        hello(),
        welcome,
        refused(),
        batch(),
        vector().prop_map(|vector| Frame::Base { vector }),
        request_changes,
        heartbeat,
        replica().prop_map(|replica| Frame::Sequencer { region: replica.region }),
        any::<bool>().prop_map(|is_held| Frame::CollectionHold { is_held }),
        (0..300_u16).prop_map(|bytes| Frame::Padding { bytes }),
        acknowledge,
        catalog_call(),
        forward(),
        forwarded(),
        exceptions().prop_map(|exceptions| {
            Frame::Quarantined { dots: exceptions.iter().map(|(dot, _)| dot).collect() }
        }),
        reconcile_frame(),
        state_transfer()
    ]
}
