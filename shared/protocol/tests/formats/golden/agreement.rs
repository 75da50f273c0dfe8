//! These fixtures cover a voter's state and every kind of Raft message.

use tombolo_agreement::{
    GroupId, Message, MessageKind, NodeReport, Packet, PacketOrigin, Proposal, RaftCommand,
    RaftEntry, RaftLog, RaftSnapshot, Role, Seat, VoterId, VoterState,
};
use tombolo_causality::{Dot, ReplicaId};
use tombolo_protocol::Frame;

fn stream() -> ReplicaId {
    "eu-west:00000000000000a1:65535".parse().unwrap()
}

fn id(number: u64) -> VoterId {
    VoterId(number.try_into().unwrap())
}

fn seat(role: Role) -> Seat {
    Seat { region: stream().region, since: Some(Dot::new(stream(), 1)), role }
}

fn proposal() -> Proposal {
    let dot = Dot::new(stream(), 2);
    let basis = [(stream(), 1)].into_iter().collect();
    Proposal { call: 77, dot, basis, hash_before: [5; 16], change: vec![1, 2, 3] }
}

fn snapshot() -> RaftSnapshot {
    RaftSnapshot {
        group: GroupId { term: 1, founder: id(11) },
        index: 9,
        term: 3,
        seats: [(id(11), seat(Role::Voter))].into(),
        frontier: [(stream(), 2)].into_iter().collect(),
        changes: 2,
        recent: vec![proposal()],
    }
}

fn entries() -> Vec<RaftEntry> {
    let seated = RaftCommand::Seat(id(12), Some(seat(Role::Learner)));
    let commands = [RaftCommand::Noop, RaftCommand::Change(proposal()), seated];
    commands.map(|command| RaftEntry { term: 4, command }).into()
}

pub(crate) fn record() -> VoterState {
    let log = RaftLog { id: id(11), vote: Some(id(12)), snapshot: snapshot(), entries: entries() };
    VoterState { revision: 20, term: 4, log: Some(log) }
}

fn packet(kinds: [MessageKind; 4]) -> Packet {
    let message = |kind| Message {
        to: id(12),
        term: if kind == MessageKind::ReadIndex { 0 } else { 4 },
        index: 9,
        log_term: 3,
        commit: 8,
        commit_term: 2,
        rejected: (kind == MessageKind::AppendResponse).then_some(7),
        context: vec![6],
        kind,
    };
    let region = stream().region;
    Packet {
        from: PacketOrigin {
            region,
            id: id(11),
            process: 30,
            sequence: 31,
            first_revision: 19,
            revision: 20,
        },
        to: "us-east".parse().unwrap(),
        outdated: Some(32),
        group: Some(snapshot().group),
        report: None,
        messages: kinds.map(message).into(),
        proposal: None,
    }
}

pub(crate) fn frames() -> [(&'static str, Frame); 3] {
    use MessageKind as Kind;
    let report = NodeReport {
        term: 4,
        snapshot: Some(RaftSnapshot { recent: Vec::new(), ..snapshot() }),
        stream: Some(stream()),
        catalog: snapshot().frontier,
        digest: 33,
        is_up_to_date: true,
        connected: ["us-east".parse().unwrap()].into(),
        lost: ["ap-south".parse().unwrap()].into(),
    };
    let log = packet([
        Kind::Append(entries()),
        Kind::AppendResponse,
        Kind::Snapshot(snapshot().into()),
        Kind::TimeoutNow,
    ]);
    let votes = packet([Kind::PreVote, Kind::PreVoteResponse, Kind::Vote, Kind::VoteResponse]);
    let reads = packet([
        Kind::Heartbeat,
        Kind::HeartbeatResponse,
        Kind::ReadIndex,
        Kind::ReadIndexResponse,
    ]);
    [
        ("frame-agreement-log", Packet { proposal: Some(proposal()), ..log }),
        ("frame-agreement-votes", Packet { report: Some(report), ..votes }),
        ("frame-agreement-reads", reads),
    ]
    .map(|(name, packet)| (name, Frame::Agreement(Box::new(packet))))
}
