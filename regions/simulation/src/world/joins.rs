//! Operators add new and removed regions to a running cluster. They start each on an empty directory and
//! watch it until it has joined.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::{MemberCommand, Membership};

use super::{World, address_of};
use crate::clients::SessionClient;
use crate::coverage::PathKind;
use crate::machine::Hardware;
use crate::network::RegionIndex;
use crate::region::SimulatedRegion;
use crate::scheduled_event::ScheduledEvent;
use crate::versions::{BOTH, is_newer};

/// The most new regions that can join one world.
pub(super) const NEW_REGIONS_MAX: usize = 3;

impl World {
    /// Starts adding a new region. Returns false if none is left.
    pub(super) fn add_new_region(&mut self) -> bool {
        let Some(name) = self.spare_regions.pop() else { return false };
        let index = self.regions.len();
        let seed = self.env.random.next_u64();
        let mut region = SimulatedRegion::new(index, name, Hardware::new(&self.env.plan), seed);
        if self.regions.iter().any(|other| is_newer(other.protocols)) {
            region.protocols = BOTH;
        }
        self.env.queue.schedule(self.env.now_us, ScheduledEvent::Restart(region.process()));
        self.handles.wire.with(|state| {
            state.names.push(name);
            state.protocols.push(region.protocols);
        });
        self.regions.push(region);
        self.images.push(None);
        self.env.names.push(name);
        self.env.oracle.add_region(name);
        self.schedule_archiver(index);
        self.set_up(name);
        self.request_addition(name)
    }

    /// Starts adding back a region whose removal is complete. Returns false if there is none.
    pub(super) fn add_removed_region(&mut self) -> bool {
        let removed = self.env.oracle.members().removed().iter().map(|removed| removed.region);
        let removed = removed.filter(|name| !self.has_member_command(*name)).collect::<Vec<_>>();
        let name = removed.get(self.env.random.index(removed.len())).copied();
        let Some(name) = name else { return false };
        let keeps_directory = self.env.random.one_in(4);
        self.add_back(name, keeps_directory)
    }

    /// Starts adding back a removed region.
    pub(super) fn add_back(&mut self, name: RegionId, keeps_directory: bool) -> bool {
        let Some(index) = self.env.index_of(name) else { return false };
        self.set_up(name);
        if keeps_directory {
            // The operator starts it on its old directory by mistake.
            self.restart_gracefully(index);
        } else {
            self.erase_directory(index, true);
        }
        self.request_addition(name)
    }

    /// Returns true if a region was removed and has lost its directory. It stays down until it is added back:
    /// several such regions with the founding settings would form a cluster of their own.
    pub(super) fn is_decommissioned(&self, region: RegionIndex) -> bool {
        let SimulatedRegion { name, disk, .. } = &self.regions[region];
        let is_active = self.env.oracle.members().contains(*name) || self.has_member_command(*name);
        !is_active && disk.used_bytes() == 0
    }

    /// Returns true if the cluster could not recover by itself once `region` loses data.
    pub(super) fn must_keep_disk(&self, region: RegionIndex) -> bool {
        // Such a region votes again once it has heard every member. Beside one that never starts, it never does.
        let has_lost_vote = |other: &SimulatedRegion| {
            let has_lost_data =
                other.disk_is_excused || self.regions_with_lost_data.contains(&other.index);
            other.index != region && has_lost_data
        };
        let is_last_majority =
            self.env.plan.absent_region.is_some() && self.regions.iter().any(has_lost_vote);
        is_last_majority || self.may_lose_membership(region)
    }

    /// Returns true if losing the disk of `region` could lose the membership list. Added regions would then
    /// look like strangers, and operators would have to start over. So after a membership change, all other
    /// members must hold the list safely. Those that are down or whose disk has lied may restart without it.
    fn may_lose_membership(&self, region: RegionIndex) -> bool {
        let is_sure = |other: &SimulatedRegion| {
            let may_lose = other.disk_has_lied || other.disk_may_be_damaged;
            let knows = self.env.oracle.has_latest_membership(other.index) == Some(true);
            knows && !may_lose && other.is_serving()
        };
        let others: Vec<_> = self.members().filter(|other| other.index != region).collect();
        let have_changed = self.env.oracle.has_latest_membership(region).is_some();
        let is_safe = !others.is_empty() && others.into_iter().all(is_sure);
        (have_changed || !self.member_commands.is_empty()) && !is_safe
    }

    /// Returns true if the directory of `region` predates all other current members. It cannot verify its
    /// identity with them and would run as its own cluster. Operators restart it on an empty directory with
    /// settings that list them.
    pub(super) fn predates_all_members(&self, region: RegionIndex) -> bool {
        let own = self.regions[region].name;
        let Some(known) = self.regions[region].members() else { return false };
        let mut others = self.members().filter(|other| other.name != own).peekable();
        others.peek().is_some() && !others.any(|other| known.contains(other.name))
    }

    fn request_addition(&mut self, region: RegionId) -> bool {
        address_of(region).is_some_and(|address| {
            self.queue_member_command(MemberCommand::Add { region, address })
        })
    }

    /// Writes the settings of a joining region, which list it and one member.
    fn set_up(&mut self, region: RegionId) {
        let others = || self.members().filter(|known| known.name != region);
        let mut known: Vec<_> =
            others().filter(|other| other.is_serving()).map(|known| known.name).collect();
        if known.is_empty() {
            known.extend(others().map(|known| known.name));
        }
        let known = known.get(self.env.random.index(known.len())).copied();
        let named = known.into_iter().chain([region]);
        self.write_settings(region, named);
        self.env.joined_regions.insert(region);
    }

    fn write_settings(&mut self, region: RegionId, named: impl Iterator<Item = RegionId>) {
        let named = named.filter_map(|name| Some((name, address_of(name)?)));
        self.env.settings.insert(region, Arc::new(Membership::founding(named)));
    }

    /// Updates the settings of a member that restarts empty, if the membership has changed. The founding
    /// settings may list only regions that have lost their data too.
    pub(super) fn refresh_settings(&mut self, region: RegionIndex) {
        let name = self.regions[region].name;
        // Membership changes that only this region knew are lost with it.
        let members = Arc::clone(self.env.oracle.members_without(region));
        if members.epoch() > 0 && members.contains(name) {
            self.write_settings(name, members.listed().iter().map(|member| member.region));
        }
    }

    /// Adds a client for a region whose addition all members have confirmed.
    pub(super) fn on_region_added(&mut self, region: RegionId) {
        let Some(region) = self.env.index_of(region) else { return };
        if self.env.plan.workload.is_task() {
            return;
        }
        let client = self.clients.len();
        self.clients.push(SessionClient::new(client, region));
        self.schedule_client(client);
    }

    /// Repairs joining regions that know no serving member by giving them new settings. Also erases a
    /// directory that belongs to an ended incarnation, or whose membership list would override the settings.
    pub(super) fn repair_joining_regions(&mut self) {
        let members = Arc::clone(self.env.oracle.members());
        let names: Vec<_> = self.env.joined_regions.iter().copied().collect();
        for name in names.into_iter().filter(|name| members.contains(*name)) {
            let Some(index) = self.env.index_of(name) else { continue };
            let Some(open) = self.regions[index].open() else { continue };
            let known = open.cluster().members();
            let is_active = |region: RegionId| {
                let known = self.env.index_of(region);
                region != name
                    && members.contains(region)
                    && known.is_some_and(|at| self.regions[at].is_serving())
            };
            let is_known = known.listed().iter().any(|member| is_active(member.region));
            let is_any = members.listed().iter().any(|member| is_active(member.region));
            // All its known peers were removed too, so none can report that its directory is outdated.
            let since = members.member(name).and_then(|member| member.since);
            let lacks_addition =
                since.is_some_and(|since| !open.data().view().vector().contains(&since));
            let is_lost = !is_known && is_any;
            let reads_settings = open.health().is_copying() && known.epoch() == 0;
            // Its own list says that it was removed, and no peer reports its return.
            let has_left = !open.cluster().is_member() && !open.health().is_copying();
            let is_outdated = (is_lost || has_left) && lacks_addition && !reads_settings;
            if self.regions[index].knows_removal || is_outdated {
                self.env.record_path(PathKind::NewcomerOutdated);
                self.erase_directory(index, true);
            } else if is_lost && reads_settings {
                self.set_up(name);
                self.restart_gracefully(index);
            }
        }
    }
}
