//! These functions convert between the `raft` crate's types and ours.
//!
//! A command travels in an entry's context. The entry's data stays empty, because Raft parses it.

use core::num::NonZeroU64;

use raft::eraftpb::{self as pb, ConfState, EntryType, MessageType};

use crate::Fault;
use crate::packet::{Message, MessageKind};
use crate::state::{Command, Entry, Role, Snapshot, VoterId};

pub(super) fn voter(id: u64) -> Option<VoterId> {
    NonZeroU64::new(id).map(VoterId)
}

pub(super) fn raft_entry(index: u64, entry: &Entry) -> Result<pb::Entry, Fault> {
    let entry_type = match entry.command {
        Command::Seat(..) => EntryType::EntryConfChange,
        Command::Nothing | Command::Change(_) => EntryType::EntryNormal,
    };
    let context = postcard::to_stdvec(&entry.command)?.into();
    Ok(pb::Entry { entry_type, term: entry.term, index, context, ..pb::Entry::default() })
}

pub(super) fn raft_entries(after: u64, entries: &[Entry]) -> Result<Vec<pb::Entry>, Fault> {
    (after + 1..).zip(entries).map(|(index, entry)| raft_entry(index, entry)).collect()
}

pub(super) fn entry(entry: &pb::Entry) -> Result<Entry, Fault> {
    let bytes = &entry.context;
    let command = if bytes.is_empty() { Command::Nothing } else { postcard::from_bytes(bytes)? };
    Ok(Entry { term: entry.term, command })
}

pub(super) fn conf_state(snapshot: &Snapshot) -> ConfState {
    let with = |role| {
        let seats = snapshot.seats.iter().filter(move |(_, seat)| seat.role == role);
        seats.map(|(id, _)| id.0.get())
    };
    ConfState::from((with(Role::Voter), with(Role::Learner)))
}

pub(super) fn raft_snapshot(snapshot: &Snapshot) -> postcard::Result<pb::Snapshot> {
    let data = postcard::to_stdvec(snapshot)?.into();
    let mut mapped = pb::Snapshot { data, ..pb::Snapshot::default() };
    let metadata = mapped.mut_metadata();
    (metadata.index, metadata.term) = (snapshot.index, snapshot.term);
    metadata.set_conf_state(conf_state(snapshot));
    Ok(mapped)
}

pub(super) fn raft_message(from: VoterId, message: Message) -> Result<pb::Message, Fault> {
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
    if matches!(message.kind, MessageKind::ReadIndex | MessageKind::ReadIndexed) {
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
        MessageKind::Appended => MessageType::MsgAppendResponse,
        MessageKind::PreVote => MessageType::MsgRequestPreVote,
        MessageKind::PreVoted => MessageType::MsgRequestPreVoteResponse,
        MessageKind::Vote => MessageType::MsgRequestVote,
        MessageKind::Voted => MessageType::MsgRequestVoteResponse,
        MessageKind::Heartbeat => MessageType::MsgHeartbeat,
        MessageKind::Heard => MessageType::MsgHeartbeatResponse,
        MessageKind::TimeoutNow => MessageType::MsgTimeoutNow,
        MessageKind::ReadIndex => MessageType::MsgReadIndex,
        MessageKind::ReadIndexed => MessageType::MsgReadIndexResp,
    };
    Ok(mapped)
}

/// Converts an outgoing message. Returns `None` for kinds that never leave a node.
pub(super) fn message(message: &pb::Message) -> Result<Option<Message>, Fault> {
    let kind = match message.msg_type {
        MessageType::MsgAppend => {
            MessageKind::Append(message.entries.iter().map(entry).collect::<Result<_, _>>()?)
        }
        MessageType::MsgSnapshot => {
            MessageKind::Snapshot(Box::new(postcard::from_bytes(&message.get_snapshot().data)?))
        }
        MessageType::MsgAppendResponse => MessageKind::Appended,
        MessageType::MsgRequestPreVote => MessageKind::PreVote,
        MessageType::MsgRequestPreVoteResponse => MessageKind::PreVoted,
        MessageType::MsgRequestVote => MessageKind::Vote,
        MessageType::MsgRequestVoteResponse => MessageKind::Voted,
        MessageType::MsgHeartbeat => MessageKind::Heartbeat,
        MessageType::MsgHeartbeatResponse => MessageKind::Heard,
        MessageType::MsgTimeoutNow => MessageKind::TimeoutNow,
        MessageType::MsgReadIndex => MessageKind::ReadIndex,
        MessageType::MsgReadIndexResp => MessageKind::ReadIndexed,
        _ => return Ok(None),
    };
    let context = match (&kind, message.entries.first()) {
        (MessageKind::ReadIndex | MessageKind::ReadIndexed, Some(entry)) => &entry.data,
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
