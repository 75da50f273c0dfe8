//! The world carries the requests of the strategies' workload, and waits for its verdict.

use std::collections::BTreeMap;
use std::rc::Rc;

use tokio::sync::oneshot::Sender;
use tombolo_replication::Consistency;

use super::World;
use crate::network::RegionIndex;
use crate::request::{ClientOperation, Request, SimulatedReply};
use crate::strategies::{CLIENT, StrategiesWorkload};

/// The time that the workload gets to define its tables before the first fault.
pub(super) const SETUP_US: u64 = 5_000_000;

/// The clients that wait for a reply, by the number of their request.
pub(super) type WorkloadReplies = BTreeMap<u64, Sender<SimulatedReply>>;

impl World {
    pub(super) fn begin_workload(&mut self) {
        let plan = self.env.plan.clone();
        let names = self.env.names.clone();
        let workload = StrategiesWorkload::new(
            plan,
            names,
            Rc::clone(&self.handles.wire),
            self.handles.events.clone(),
        );
        self.handles.tasks.spawn_local(workload.run());
        self.env.oracle.models_items = !self.env.plan.workload.is_application();
        self.clients.clear();
        self.workload = Some(WorkloadReplies::new());
    }

    pub(super) fn on_workload_request(
        &mut self,
        region: RegionIndex,
        request: Request,
        client: Sender<SimulatedReply>,
    ) {
        let name = self.regions[region].name;
        let number = request.number;
        self.env.log(|| format!("request {number} goes to {name}: {:?}", request.kind));
        self.workload.get_or_insert_default().insert(number, client);
        let is_command = matches!(request.kind, ClientOperation::ClusterCommand(_));
        let is_quorum = request.consistency == Consistency::Quorum;
        if is_command && self.is_promotion_near() || is_quorum && self.has_missed_removal(region) {
            return self.on_workload_reply(number, SimulatedReply::Unreachable);
        }
        self.dispatch(region, request);
    }

    /// Returns true if `region` was removed and does not know that. The manual has its operator stop it, because it
    /// still counts itself in a quorum.
    fn has_missed_removal(&self, region: RegionIndex) -> bool {
        let removed = &self.regions[region];
        !self.env.oracle.members().contains(removed.name)
            && removed.open().is_some_and(|open| open.cluster().is_member())
    }

    pub(super) fn on_workload_reply(&mut self, number: u64, reply: SimulatedReply) {
        self.env.log(|| format!("request {number} returns {reply:?}"));
        self.answered += 1;
        match &reply {
            SimulatedReply::Wrote { dot, shown, .. } => {
                let checked = self.env.oracle.check_answer(*dot, shown);
                self.env.check(checked);
            }
            SimulatedReply::Unknown | SimulatedReply::Read { .. } | SimulatedReply::Ran => {}
            _ => drop(self.refused.insert((CLIENT, number))),
        }
        if let Some(client) = self.workload.as_mut().and_then(|waiting| waiting.remove(&number)) {
            // The client may have given up.
            client.send(reply).ok();
        }
    }
}
