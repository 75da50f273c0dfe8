//! Operators send each membership command to random regions until it is decided.

use tombolo_causality::{RegionId, Session};
use tombolo_replication::{Consistency, MemberCommand};

use super::World;
use crate::network::RegionIndex;
use crate::request::{ClientOperation, ClusterCommand, Request, SimulatedReply};
use crate::scheduled_event::ScheduledEvent;

/// The client id of operators.
pub(super) const OPERATOR: usize = usize::MAX;

fn target_of(command: &MemberCommand) -> RegionId {
    match command {
        MemberCommand::Add { region, .. } | MemberCommand::Remove { region, .. } => *region,
    }
}

impl World {
    /// Requests a region's removal. Returns false unless it is a member that the cluster can spare.
    pub(super) fn request_removal(&mut self, region: RegionIndex) -> bool {
        let name = self.regions[region].name;
        let members = self.env.oracle.members();
        let enough = if self.env.random.one_in(4) { 2 } else { 3 };
        if !members.contains(name) || members.members().len() < enough {
            return false;
        }
        // Never remove the last region with complete data.
        self.has_serving_peer(region)
            && self.queue_member_command(MemberCommand::Remove { region: name, is_lost: false })
    }

    /// Returns true if another member is open and not in a state transfer.
    pub(super) fn has_serving_peer(&self, region: RegionIndex) -> bool {
        self.members().any(|other| other.index != region && other.is_serving())
    }

    pub(super) fn has_member_command(&self, region: RegionId) -> bool {
        self.member_commands.values().any(|command| target_of(command) == region)
    }

    /// Queues a command. Returns false if another is pending for the same region.
    pub(super) fn queue_member_command(&mut self, command: MemberCommand) -> bool {
        if self.has_member_command(target_of(&command)) {
            return false;
        }
        self.member_command_count += 1;
        self.member_commands.insert(self.member_command_count, command);
        self.env.queue.schedule(
            self.env.now_us,
            ScheduledEvent::MemberCommand { number: self.member_command_count },
        );
        true
    }

    /// Sends a pending command and schedules its retry, unless the world has healed.
    pub(super) fn send_member_command(&mut self, number: u64) {
        let Some(command) = self.member_commands.get(&number).filter(|_| !self.healed).cloned()
        else {
            return;
        };
        let region = self.any_region();
        let recipient = self.regions[region].name;
        if !matches!(command, MemberCommand::Remove { region, .. } if region == recipient) {
            let request = Request {
                client: OPERATOR,
                number,
                session: Session::new(),
                consistency: Consistency::Eventual,
                wait_ms: 0,
                kind: ClientOperation::ClusterCommand(ClusterCommand::Member(command)),
            };
            self.dispatch(region, request);
        }
        let again_us = 500_000 + self.env.random.below(5_000_000);
        self.env
            .queue
            .schedule(self.env.now_us + again_us, ScheduledEvent::MemberCommand { number });
    }

    pub(super) fn on_operator_reply(&mut self, number: u64, reply: &SimulatedReply) {
        self.env.log(|| format!("operator request {number} returns {reply:?}"));
        if matches!(reply, SimulatedReply::Ordered | SimulatedReply::Refused(_))
            && let Some(MemberCommand::Add { region, .. }) = self.member_commands.remove(&number)
            && matches!(reply, SimulatedReply::Ordered)
        {
            self.on_region_added(region);
        }
    }
}
