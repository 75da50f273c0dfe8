//! These functions convert between the `raft` crate's types and ours.
//!
//! A command travels in an entry's context. The entry's data stays empty, because Raft parses it.

use core::num::NonZeroU64;

use raft::eraftpb::{self as pb, ConfState, EntryType, MessageType};

use crate::AgreementError;
use crate::packet::{Message, MessageKind};
use crate::state::{RaftCommand, RaftEntry, RaftSnapshot, Role, VoterId};

pub(super) fn voter(id: u64) -> Option<VoterId> {
    NonZeroU64::new(id).map(VoterId)
}

pub(super) fn raft_entry(index: u64, entry: &RaftEntry) -> Result<pb::Entry, AgreementError> {
    let entry_type = match entry.command {
        RaftCommand::Seat(..) => EntryType::EntryConfChange,
        RaftCommand::Noop | RaftCommand::Change(_) => EntryType::EntryNormal,
    };
    let context = postcard::to_stdvec(&entry.command)?.into();
    Ok(pb::Entry { entry_type, term: entry.term, index, context, ..pb::Entry::default() })
}

pub(super) fn raft_entries(
    after: u64,
    entries: &[RaftEntry],
) -> Result<Vec<pb::Entry>, AgreementError> {
    (after + 1..).zip(entries).map(|(index, entry)| raft_entry(index, entry)).collect()
}

pub(super) fn entry(entry: &pb::Entry) -> Result<RaftEntry, AgreementError> {
    let bytes = &entry.context;
    let command = if bytes.is_empty() { RaftCommand::Noop } else { postcard::from_bytes(bytes)? };
    Ok(RaftEntry { term: entry.term, command })
}

pub(super) fn conf_state(snapshot: &RaftSnapshot) -> ConfState {
    let with = |role| {
        let seats = snapshot.seats.iter().filter(move |(_, seat)| seat.role == role);
        seats.map(|(id, _)| id.0.get())
    };
    ConfState::from((with(Role::Voter), with(Role::Learner)))
}

pub(super) fn raft_snapshot(snapshot: &RaftSnapshot) -> postcard::Result<pb::Snapshot> {
    let data = postcard::to_stdvec(snapshot)?.into();
    let mut mapped = pb::Snapshot { data, ..pb::Snapshot::default() };
    let metadata = mapped.mut_metadata();
    (metadata.index, metadata.term) = (snapshot.index, snapshot.term);
    metadata.set_conf_state(conf_state(snapshot));
    Ok(mapped)
}

pub(super) fn raft_message(from: VoterId, message: Message) -> Result<pb::Message, AgreementError> {
    let mut mapped = pb::Message {
        from: from.0.get(),
        to: message.to.0.get(),
        term: message.term,
        index: message.index,
        log_term: message.log_term,
        commit: message.commit,
        commit_term: message.commit_term,
        reject: message.rejected.is_some(),
        reject_hint: message.rejected.unwrap_or_default(),
        context: message.context.into(),
        ..pb::Message::default()
    };
    if matches!(message.kind, MessageKind::ReadIndex | MessageKind::ReadIndexResponse) {
        let data = mapped.take_context();
        mapped.entries.push(pb::Entry { data, ..pb::Entry::default() });
    }
    mapped.msg_type = match message.kind {
        MessageKind::Append(entries) => {
            mapped.entries = raft_entries(message.index, &entries)?.into();
            MessageType::MsgAppend
        }
        MessageKind::Snapshot(snapshot) => {
            mapped.set_snapshot(raft_snapshot(&snapshot)?);
            MessageType::MsgSnapshot
        }
        MessageKind::AppendResponse => MessageType::MsgAppendResponse,
        MessageKind::PreVote => MessageType::MsgRequestPreVote,
        MessageKind::PreVoteResponse => MessageType::MsgRequestPreVoteResponse,
        MessageKind::Vote => MessageType::MsgRequestVote,
        MessageKind::VoteResponse => MessageType::MsgRequestVoteResponse,
        MessageKind::Heartbeat => MessageType::MsgHeartbeat,
        MessageKind::HeartbeatResponse => MessageType::MsgHeartbeatResponse,
        MessageKind::TimeoutNow => MessageType::MsgTimeoutNow,
        MessageKind::ReadIndex => MessageType::MsgReadIndex,
        MessageKind::ReadIndexResponse => MessageType::MsgReadIndexResp,
    };
    Ok(mapped)
}

/// Converts an outgoing message. Returns `None` for kinds that never leave a node.
pub(super) fn message(message: &pb::Message) -> Result<Option<Message>, AgreementError> {
    let kind = match message.msg_type {
        MessageType::MsgAppend => {
            MessageKind::Append(message.entries.iter().map(entry).collect::<Result<_, _>>()?)
        }
        MessageType::MsgSnapshot => {
            MessageKind::Snapshot(Box::new(postcard::from_bytes(&message.get_snapshot().data)?))
        }
        MessageType::MsgAppendResponse => MessageKind::AppendResponse,
        MessageType::MsgRequestPreVote => MessageKind::PreVote,
        MessageType::MsgRequestPreVoteResponse => MessageKind::PreVoteResponse,
        MessageType::MsgRequestVote => MessageKind::Vote,
        MessageType::MsgRequestVoteResponse => MessageKind::VoteResponse,
        MessageType::MsgHeartbeat => MessageKind::Heartbeat,
        MessageType::MsgHeartbeatResponse => MessageKind::HeartbeatResponse,
        MessageType::MsgTimeoutNow => MessageKind::TimeoutNow,
        MessageType::MsgReadIndex => MessageKind::ReadIndex,
        MessageType::MsgReadIndexResp => MessageKind::ReadIndexResponse,
        _ => return Ok(None),
    };
    let context = match (&kind, message.entries.first()) {
        (MessageKind::ReadIndex | MessageKind::ReadIndexResponse, Some(entry)) => &entry.data,
        _ => &message.context,
    };
    Ok(voter(message.to).map(|to| Message {
        kind,
        to,
        term: message.term,
        index: message.index,
        log_term: message.log_term,
        commit: message.commit,
        commit_term: message.commit_term,
        rejected: message.reject.then_some(message.reject_hint),
        context: context.to_vec(),
    }))
}
