//! A standby is a node that watches the lease from its own machine. It gets the lease only when the world allows it.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tombolo_region::Node;
use tombolo_region::host::enter;
use tombolo_settings::Settings;

use crate::database::SimulatedDatabase;
use crate::disk::SimulatedDisk;
use crate::machine::Machine;

pub(crate) struct Standby {
    node: Node,
    database: Arc<SimulatedDatabase>,
    machine: Rc<Machine>,
}

impl Standby {
    pub(super) fn start(
        database: &SimulatedDatabase,
        settings: &Settings,
        machine: Rc<Machine>,
    ) -> Option<Self> {
        let database = Arc::new(database.for_standby());
        let _entered = enter(machine.clone());
        let node = Node::new(database.clone(), Arc::new(SimulatedDisk::new(0)), settings).ok()?;
        let waiting = node.clone();
        machine.run(async move { drop(waiting.acquire().await) });
        Some(Self { node, database, machine })
    }

    /// Returns the node with all that it has seen, for the region's next process.
    pub(super) fn promote(self) -> Node {
        self.database.refuses_transfers.store(false, Ordering::Relaxed);
        self.node.clone()
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        self.machine.end();
    }
}
