//! This module wraps the `raft` crate and hides it from the rest of the node.
//!
//! Raft advances as if every write were durable at once. The caller withholds all effects until the sync.

mod mapping;
mod store;

use std::sync::Arc;

use raft::eraftpb::{self as pb, ConfChange, ConfChangeType, HardState, MessageType};
use raft::{Config, INVALID_ID, RawNode, SnapshotStatus, StateRole};

use self::store::RaftStore;
use crate::limits::{CHANGE_BYTES_MAX, UNCOMMITTED_MAX};
use crate::packet::{Message, MessageKind};
use crate::state::{RaftCommand, RaftEntry, RaftLog, RaftSnapshot, Role, VoterId};
use crate::{AgreementError, Options};

/// One node's Raft instance in one group.
pub(crate) struct RaftGroup {
    id: VoterId,
    node: RawNode<RaftStore>,
}

/// The effects accumulated since the last poll.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// True if the term, vote, entries or seats have changed.
    pub(crate) must_sync: bool,
    pub(crate) messages: Vec<Message>,
    /// Confirmed reads: context and commit index.
    pub(crate) reads: Vec<(Vec<u8>, u64)>,
}

impl core::fmt::Debug for RaftGroup {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Group").field("snapshot", self.snapshot()).finish_non_exhaustive()
    }
}

impl RaftGroup {
    pub(crate) fn open(log: RaftLog, term: u64, options: &Options) -> Result<Self, AgreementError> {
        let RaftLog { id, vote, snapshot, entries } = log;
        let config = Config {
            id: id.0.get(),
            election_tick: options.election_ticks,
            max_election_tick: usize::MAX,
            heartbeat_tick: options.heartbeat_ticks(),
            applied: snapshot.index,
            pre_vote: true,
            check_quorum: true,
            max_size_per_msg: CHANGE_BYTES_MAX as u64,
            ..Config::default()
        };
        let vote = vote.map_or(INVALID_ID, |vote| vote.0.get());
        let store = RaftStore {
            initial: HardState { term, vote, commit: snapshot.index, ..HardState::default() },
            entries: mapping::raft_entries(snapshot.index, &entries)?,
            snapshot: Arc::new(snapshot),
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        Ok(Self { id, node: RawNode::new(&config, store, &logger)? })
    }

    /// Leads the first term without an election, because no other node knows the group yet.
    pub(crate) fn lead_as_founder(&mut self) {
        self.node.raft.become_candidate();
        self.node.raft.become_leader();
        self.node.raft.bcast_append();
    }

    pub(crate) fn log(&self) -> Result<RaftLog, AgreementError> {
        let entries = self.node.store().entries.iter().map(mapping::entry);
        Ok(RaftLog {
            id: self.id,
            vote: mapping::voter(self.node.raft.vote),
            snapshot: RaftSnapshot::clone(self.snapshot()),
            entries: entries.collect::<Result<_, _>>()?,
        })
    }

    pub(crate) fn snapshot(&self) -> &Arc<RaftSnapshot> {
        &self.node.store().snapshot
    }

    pub(crate) fn term(&self) -> u64 {
        self.node.raft.term
    }

    pub(crate) fn leader(&self) -> Option<VoterId> {
        mapping::voter(self.node.raft.leader_id)
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// True if this node leads, has applied its whole log, and is not transferring leadership.
    pub(crate) fn is_idle_leader(&self) -> bool {
        self.is_leader()
            && self.last_index() == self.snapshot().index
            && self.node.raft.lead_transferee.is_none()
    }

    /// True if the leader knows that `id` holds every applied entry.
    pub(crate) fn is_caught_up(&self, id: VoterId) -> bool {
        let progress = self.node.raft.prs().get(id.0.get());
        progress.is_some_and(|progress| progress.matched >= self.snapshot().index)
    }

    fn last_index(&self) -> u64 {
        self.node.raft.raft_log.last_index()
    }

    /// Advances one tick. The timeout replaces the library's random one, which keeps runs deterministic.
    pub(crate) fn tick(&mut self, timeout_ticks: usize) {
        self.node.raft.set_randomized_election_timeout(timeout_ticks);
        self.node.tick();
    }

    /// Requests pre-votes now if this voter knows no leader.
    pub(crate) fn campaign(&mut self) -> Result<(), AgreementError> {
        let is_free = matches!(self.node.raft.state, StateRole::Follower | StateRole::PreCandidate);
        if is_free && self.leader().is_none() && self.snapshot().is_voter(self.id) {
            self.node.campaign()?;
        }
        Ok(())
    }

    /// Handles the end of `id`'s process. If it was the leader, votes need not wait for its lease.
    pub(crate) fn forget_leader(&mut self, id: VoterId) {
        if self.leader() == Some(id) {
            let term = self.term();
            self.node.raft.become_follower(term, INVALID_ID);
        }
    }

    pub(crate) fn send_heartbeats(&mut self) {
        self.node.ping();
    }

    pub(crate) fn transfer_leadership(&mut self, to: VoterId) {
        self.node.transfer_leader(to.0.get());
    }

    /// Campaigns as if the leader had handed over, so that the voters need not wait for its lease.
    pub(crate) fn take_lead(&mut self) -> Result<(), AgreementError> {
        let Some(leader) = self.leader().filter(|it| *it != self.id) else { return Ok(()) };
        let msg_type = MessageType::MsgTimeoutNow;
        let from = leader.0.get();
        let term = self.term();
        self.step_raft(pb::Message { msg_type, from, term, ..pb::Message::default() })
    }

    pub(crate) fn read(&mut self, context: Vec<u8>) {
        self.node.read_index(context);
    }

    /// Appends a command if this node leads and has capacity. Proposers retry dropped commands.
    pub(crate) fn append(&mut self, command: RaftCommand) -> Result<(), AgreementError> {
        if !self.is_leader() || self.last_index() - self.snapshot().index >= UNCOMMITTED_MAX {
            return Ok(());
        }
        let entries = vec![mapping::raft_entry(0, &RaftEntry { term: 0, command })?].into();
        let msg_type = MessageType::MsgPropose;
        let from = self.id.0.get();
        self.step_raft(pb::Message { msg_type, from, entries, ..pb::Message::default() })
    }

    /// True if the message proves that this log has lost acknowledged entries.
    pub(crate) fn is_disproved_by(&self, message: &Message) -> bool {
        let applied = self.snapshot();
        message.term >= self.term()
            && match message.kind {
                MessageKind::Heartbeat => message.commit > self.last_index(),
                MessageKind::Append(_) => {
                    message.index == applied.index && message.log_term != applied.term
                }
                MessageKind::AppendResponse => {
                    self.is_leader()
                        && message.term == self.term()
                        && message.index > self.last_index()
                }
                _ => false,
            }
    }

    /// True if this log must give way to the applied state of a peer in `term`.
    pub(crate) fn contradicts(&self, theirs: &RaftSnapshot, term: u64) -> bool {
        let ours = self.snapshot();
        if ours.diverges_from(theirs) {
            return ours.yields_to(theirs);
        }
        let is_behind = self.is_leader() && term <= self.term() && theirs.index > self.last_index();
        theirs.group == ours.group && is_behind
    }

    pub(crate) fn step(&mut self, from: VoterId, message: Message) -> Result<(), AgreementError> {
        // A forwarded read would lose its origin.
        if message.kind == MessageKind::ReadIndex && !self.is_leader() {
            return Ok(());
        }
        // A voter that was put back has elected a second leader. Raft would ignore it, and both would lead on.
        if self.is_leader() && message.term == self.term() && message.kind == MessageKind::Heartbeat
        {
            self.node.raft.become_follower(message.term + 1, INVALID_ID);
        }
        self.step_raft(mapping::raft_message(from, message)?)
    }

    fn step_raft(&mut self, message: pb::Message) -> Result<(), AgreementError> {
        match self.node.step(message) {
            // Both count as lost messages, which their senders retry.
            Err(raft::Error::ProposalDropped | raft::Error::StepPeerNotFound) => Ok(()),
            result => Ok(result?),
        }
    }

    /// Stores and applies everything that Raft has ready.
    pub(crate) fn advance(&mut self, effects: &mut Effects) -> Result<(), AgreementError> {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            effects.must_sync |= ready.must_sync();
            let confirmed = ready.take_read_states().into_iter();
            effects.reads.extend(confirmed.map(|read| (read.request_ctx, read.index)));
            let store = self.node.mut_store();
            if !ready.snapshot().is_empty() {
                store.snapshot = Arc::new(postcard::from_bytes(&ready.snapshot().data)?);
                store.entries.clear();
            }
            store.append(ready.take_entries());
            let mut messages = ready.take_messages();
            messages.extend(ready.take_persisted_messages());
            let mut committed = ready.take_committed_entries();
            let mut rest = self.node.advance_append(ready);
            messages.extend(rest.take_messages());
            committed.extend(rest.take_committed_entries());
            for entry in &committed {
                self.apply(entry, effects)?;
            }
            self.node.advance_apply();
            for message in &messages {
                if message.msg_type == MessageType::MsgSnapshot {
                    // The next heartbeat reveals whether the snapshot arrived.
                    self.node.report_snapshot(message.to, SnapshotStatus::Finish);
                }
                effects.messages.extend(mapping::message(message)?);
            }
        }
        Ok(())
    }

    fn apply(&mut self, entry: &pb::Entry, effects: &mut Effects) -> Result<(), AgreementError> {
        let store = self.node.mut_store();
        store.entries.retain(|kept| kept.index > entry.index);
        let snapshot = Arc::make_mut(&mut store.snapshot);
        assert_eq!(entry.index, snapshot.index + 1, "each entry is applied once, in order");
        (snapshot.index, snapshot.term) = (entry.index, entry.term);
        match mapping::entry(entry)?.command {
            RaftCommand::Noop => {}
            RaftCommand::Change(proposal) => snapshot.apply_proposal(proposal),
            RaftCommand::Seat(id, seat) => {
                if snapshot.apply_seat(id, seat) {
                    effects.must_sync = true;
                    self.reconfigure(id, seat.map(|seat| seat.role))?;
                }
            }
        }
        Ok(())
    }

    fn reconfigure(&mut self, id: VoterId, role: Option<Role>) -> Result<(), AgreementError> {
        let change_type = match role {
            Some(Role::Voter) => ConfChangeType::AddNode,
            Some(Role::Learner) => ConfChangeType::AddLearnerNode,
            None => ConfChangeType::RemoveNode,
        };
        let change = ConfChange { change_type, node_id: id.0.get(), ..ConfChange::default() };
        self.node.apply_conf_change(&change)?;
        // A new node gets its snapshot when it answers a heartbeat.
        self.send_heartbeats();
        // The library would keep a leader that has lost its vote, and panic later.
        if self.is_leader() && !self.snapshot().is_voter(self.id) {
            let term = self.term();
            self.node.raft.become_follower(term, INVALID_ID);
        }
        Ok(())
    }
}
