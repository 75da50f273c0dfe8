//! This supervisor starts and erases one region's copy, as that of a server does.

use core::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_region::{Process, Region, StartError};
use tombolo_replication::space::{CopyState, Space, SpaceCopy, Spaces};
use tombolo_settings::Settings;
use tombolo_tls::Tls;

use crate::WorldPlan;
use crate::engine::SimulatedEngine;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, settings};

pub(super) struct Supervisor {
    at: RegionIndex,
    /// The settings of `default`.
    settings: Settings,
    process: Option<Process>,
    started: Rc<RefCell<Option<Result<Region, StartError>>>>,
}

impl Supervisor {
    pub(super) fn new(at: RegionIndex, names: &[RegionId]) -> Self {
        let mut settings = settings(names[at], names);
        settings.journal.segment_bytes = 1 << 16;
        Self { at, settings, process: None, started: Rc::default() }
    }

    pub(super) fn region(&self) -> Option<Region> {
        self.started.borrow().as_ref()?.as_ref().ok().cloned()
    }

    /// Ends the process. The next list starts another.
    pub(super) fn crash(&mut self, cluster: &mut Cluster, plan: &WorldPlan) {
        cluster.crash(self.at, plan);
        self.process = None;
        self.started.take();
    }

    /// Acts on the listed `space`. Returns the copies whose states this region has seen end.
    pub(super) fn follow(
        &mut self,
        space: &Space,
        cluster: &mut Cluster,
        plan: &WorldPlan,
    ) -> Vec<SpaceCopy> {
        let copy = space.copies[self.at];
        if copy.state == CopyState::Erasing {
            self.crash(cluster, plan);
            cluster.disks[self.at].erase();
            return vec![copy];
        }
        if !copy.state.runs() {
            return Vec::new();
        }
        let failed = self.started.borrow_mut().take_if(|started| started.is_err());
        if let Some(Err(error)) = failed {
            // A peer may still hear the last process.
            assert!(matches!(error, StartError::Running { .. }), "{error:?}");
            self.crash(cluster, plan);
        }
        let process = self.process.take().unwrap_or_else(|| self.start(space, cluster));
        let spaces = &self.process.insert(process).spaces;
        let members = self.settings.cluster.regions.iter();
        spaces.update(|known| {
            known.list = Some(Arc::new(Spaces { version: 1, all: vec![space.clone()] }));
            known.addresses =
                members.map(|member| (member.name, member.replication.clone())).collect();
        });
        let known = spaces.get();
        if copy.state == CopyState::Founding && self.region().is_some() {
            return vec![copy];
        }
        known.own.get(&space.id).map(|report| report.finished.clone()).unwrap_or_default()
    }

    fn start(&self, space: &Space, cluster: &Cluster) -> Process {
        let process = Process::new(&self.settings, Tls::load(&self.settings).unwrap());
        let settings = self.settings.for_space(space, &BTreeMap::new());
        let disk = Arc::new(cluster.disks[self.at].for_this_process());
        let start = Region::start_in(process.clone(), disk, settings, Arc::new(SimulatedEngine));
        let started = Rc::clone(&self.started);
        cluster.spawn(self.at, async move {
            let region = start.await;
            started.replace(Some(region));
        });
        process
    }

    pub(super) fn describe(&self) -> String {
        let Some(region) = self.region() else { return "no region".to_owned() };
        let view = region.data().view();
        let reigns: Vec<_> = view
            .catalog()
            .iter()
            .map(|table| (table.shape.strategy.home(), &table.reign))
            .collect();
        format!(
            "{} (member: {}, catching up: {}): {:?}; {:?}; {:?}; {reigns:?}",
            region.replica(),
            region.cluster().is_member(),
            region.health().is_catching_up(),
            view.vector(),
            region.cluster().members(),
            region.cluster().agreement()
        )
    }
}
