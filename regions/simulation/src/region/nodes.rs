//! A region in a database has one node that serves or asks for the lease. A standby and a frozen one may run beside it.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tombolo_region::host::enter;
use tombolo_region::{Node, Process, Region, StartError};
use tombolo_settings::Settings;
use tombolo_storage::Follower;
use tombolo_storage::database::MemoryDatabase;
use tombolo_tls::Tls;

use super::OpenedRegion;
use crate::bug::Bug;
use crate::database::SimulatedDatabase;
use crate::disk::SimulatedDisk;
use crate::engine::SimulatedEngine;
use crate::machine::Machine;

pub(crate) struct SimulatedNodes {
    pub(crate) database: Arc<SimulatedDatabase>,
    /// The node of the current process. The next one keeps it if only the lease has ended.
    pub(crate) current: Rc<RefCell<Option<Node>>>,
    /// The node of the next process, if that is not a new one.
    pub(crate) standby: Option<Standby>,
    /// A holder that another node has replaced.
    pub(crate) frozen: Option<(Rc<Machine>, OpenedRegion)>,
    /// The store of a node without the lease, which the world polls.
    pub(crate) follower: Option<Follower>,
    /// The state to which the database will be restored.
    pub(crate) copy: Option<MemoryDatabase>,
}

impl SimulatedNodes {
    pub(super) fn new(seed: u64, bug: Option<Bug>) -> Self {
        let database = Arc::new(SimulatedDatabase::new(seed, bug == Some(Bug::HolderUnchecked)));
        Self {
            database,
            current: Rc::default(),
            standby: None,
            frozen: None,
            follower: None,
            copy: None,
        }
    }

    /// Waits for the lease, and starts the region. A new node has an empty directory. The next standby runs on `spare`.
    pub(super) fn start(
        &mut self,
        settings: Settings,
        spare: Option<Rc<Machine>>,
    ) -> impl Future<Output = Result<Region, StartError>> + use<> {
        let database = Arc::clone(&self.database);
        let current = Rc::clone(&self.current);
        current.replace(current.take().or(self.standby.take().map(Standby::promote)));
        self.standby = spare.and_then(|machine| Standby::start(&database, &settings, machine));
        async move {
            let new = || Node::new(database, Arc::new(SimulatedDisk::new(0)), &settings);
            let node = current.take().map_or_else(new, Ok)?;
            current.replace(Some(node.clone()));
            let lease = node.acquire().await?;
            let tls = Tls::load(&settings)?;
            Region::start_leased(
                lease,
                Process::new(&settings, tls),
                settings,
                Arc::new(SimulatedEngine),
            )
            .await
        }
    }

    pub(crate) fn end_frozen(&mut self) {
        if let Some((machine, opened)) = self.frozen.take() {
            machine.end();
            let _entered = enter(machine);
            drop(opened);
        }
    }
}

/// A standby is a node that watches the lease from its own machine. It gets the lease only when the world allows it.
pub(crate) struct Standby {
    node: Node,
    database: Arc<SimulatedDatabase>,
    machine: Rc<Machine>,
}

impl Standby {
    fn start(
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
    fn promote(self) -> Node {
        self.database.refuses_transfers.store(false, Ordering::Relaxed);
        self.node.clone()
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        self.machine.end();
    }
}
