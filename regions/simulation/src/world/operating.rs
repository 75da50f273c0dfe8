//! Operators send each membership command to random regions until it is decided.

use tombolo_causality::{RegionId, Session};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{Consistency, MemberCommand};

use super::{Event, World};
use crate::network::RegionIndex;
use crate::request::{Order, Reply, Request, What};

/// The client id of operators.
pub(super) const OPERATOR: usize = usize::MAX;

fn about(command: &MemberCommand) -> RegionId {
    match command {
        MemberCommand::Add { region, .. } | MemberCommand::Remove { region, .. } => *region,
    }
}

impl World {
    /// Requests a region's removal. Returns false unless it is a member that the cluster can spare.
    pub(super) fn is_to_leave(&mut self, region: RegionIndex) -> bool {
        let name = self.regions[region].name;
        let members = self.around.truth.members();
        let enough = if self.around.random.one_in(4) { 2 } else { 3 };
        if !members.contains(name) || members.members().len() < enough {
            return false;
        }
        // Never remove the last region with complete data.
        self.others_have_it_all(region)
            && self.wish(MemberCommand::Remove { region: name, is_lost: false })
    }

    /// Returns true if another member is open and not in a state transfer.
    pub(super) fn others_have_it_all(&self, region: RegionIndex) -> bool {
        self.members().any(|other| other.index != region && other.answers())
    }

    /// Returns true if a membership command for `region` is pending.
    pub(super) fn is_wished(&self, region: RegionId) -> bool {
        self.wishes.values().any(|command| about(command) == region)
    }

    /// Queues a command. Returns false if another is pending for the same region.
    pub(super) fn wish(&mut self, command: MemberCommand) -> bool {
        if self.is_wished(about(&command)) {
            return false;
        }
        self.wishes_made += 1;
        self.wishes.insert(self.wishes_made, command);
        self.around.queue.plan(self.around.now_us, Event::Wish { number: self.wishes_made });
        true
    }

    /// Sends a pending command and schedules its retry, unless the world has healed.
    pub(super) fn ask_for(&mut self, number: u64) {
        let Some(command) = self.wishes.get(&number).filter(|_| !self.healed).cloned() else {
            return;
        };
        let region = self.any_region();
        let asked = self.regions[region].name;
        if !matches!(command, MemberCommand::Remove { region, .. } if region == asked) {
            let request = Request {
                client: OPERATOR,
                number,
                session: Session::new(),
                consistency: Consistency::Eventual,
                wait_ms: 0,
                hop: Hop::First,
                what: What::Order(Order::Member(command)),
            };
            self.ask(region, request);
        }
        let again_us = 500_000 + self.around.random.below(5_000_000);
        self.around.queue.plan(self.around.now_us + again_us, Event::Wish { number });
    }

    pub(super) fn operator_is_told(&mut self, number: u64, reply: &Reply) {
        self.around.tell(|| format!("an operator is told of wish {number}: {reply:?}"));
        if matches!(reply, Reply::Ordered | Reply::Refused(_))
            && let Some(MemberCommand::Add { region, .. }) = self.wishes.remove(&number)
            && matches!(reply, Reply::Ordered)
        {
            self.has_come(region);
        }
    }
}
