//! The world carries the requests of the strategies' workload, and waits for its verdict.

use std::collections::BTreeMap;
use std::rc::Rc;

use tokio::sync::oneshot::Sender;

use super::World;
use crate::network::RegionIndex;
use crate::request::{Reply, Request};
use crate::strategies::{CLIENT, Workload};

/// The time that the workload gets to define its tables before the first fault.
pub(super) const DEFINED_US: u64 = 5_000_000;

/// The clients that wait for a reply, by the number of their request.
pub(super) type Waiting = BTreeMap<u64, Sender<Reply>>;

impl World {
    pub(super) fn begin_workload(&mut self) {
        let (plan, names) = (self.around.plan.clone(), self.around.names.clone());
        let workload =
            Workload::new(plan, names, Rc::clone(&self.with.wire), self.with.events.clone());
        self.with.tasks.spawn_local(workload.run());
        self.clients.clear();
        self.workload = Some(Waiting::new());
    }

    pub(super) fn workload_asks(
        &mut self,
        region: RegionIndex,
        request: Request,
        client: Sender<Reply>,
    ) {
        let (name, number) = (self.regions[region].name, request.number);
        self.around.tell(|| format!("request {number} asks {name}: {:?}", request.what));
        self.workload.get_or_insert_default().insert(number, client);
        self.ask(region, request);
    }

    pub(super) fn workload_is_told(&mut self, number: u64, reply: Reply) {
        self.around.tell(|| format!("request {number} is told: {reply:?}"));
        self.answered += 1;
        match &reply {
            Reply::Wrote { dot, shown, .. } => {
                let checked = self.around.truth.check_answer(*dot, shown.as_deref());
                self.around.check(checked);
            }
            Reply::Unknown | Reply::Read { .. } => {}
            _ => drop(self.refused.insert((CLIENT, number))),
        }
        if let Some(client) = self.workload.as_mut().and_then(|waiting| waiting.remove(&number)) {
            // The client may have given up.
            client.send(reply).ok();
        }
    }
}
