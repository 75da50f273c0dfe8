//! A space is a small cluster of its own. Its id, directory and members follow from its entry in the list.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use tombolo_causality::RegionId;
use tombolo_replication::space::{CopyState, Space, SpaceId};

use super::SpaceIdentity;
use crate::cluster::REGIONS;
use crate::{Journal, Leader, MemberSettings, Origin, PeerAddress, Settings};

/// The size of a space's journal files. An idle space has two.
const SEGMENT_BYTES: usize = 4 << 20;

impl Settings {
    /// The folder of the data directory that holds the copies of spaces.
    pub const SPACES_FOLDER: &str = "spaces";

    /// Returns the directory of this region's copy of a space.
    pub fn space_directory(&self, id: SpaceId) -> PathBuf {
        self.region.data_dir.join(Self::SPACES_FOLDER).join(id.to_string())
    }

    /// Returns the directory of this region's witness of a space.
    pub fn witness_directory(&self, id: SpaceId) -> PathBuf {
        self.region.data_dir.join("witnesses").join(id.to_string())
    }

    /// Derives the settings that locate this region's copy of a space. They list no other region.
    #[must_use]
    pub fn for_stored_space(&self, space: SpaceIdentity) -> Self {
        let given = self.with_section_of(space.name);
        let mut settings = given.clone();
        settings.space = Some(space);
        settings.region.data_dir = self.space_directory(space.id);
        settings.cluster.id = self.cluster.id.of_space(space.id);
        settings.cluster.regions.retain(|member| member.name == self.region.name);
        settings.cluster.witnesses.clear();
        settings.cluster.joins = false;
        settings.shrink_segments();
        // With the region's port, Sentinel would send the space's clients to `default`.
        if let (Some(region), Some(listener)) = (&self.redis.advertise, settings.listen.redis) {
            settings.redis.advertise.get_or_insert_with(|| region.with_port(listener.port()));
        }
        if self.origins.0.get("changes.bytes_max") == Some(&Origin::Derived) {
            settings.changes.bytes_max = None;
        }
        let changed = settings.differences(&given).into_iter().map(|(key, _)| key);
        for key in changed.chain([REGIONS.key, "cluster.witnesses", "cluster.joins"]) {
            settings.origins.0.insert(key, Origin::Derived);
        }
        settings
    }

    /// Derives the settings on which this region runs its copy of `space`. `addresses` are those of the cluster's
    /// members.
    #[must_use]
    pub fn for_space(&self, space: &Space, addresses: &BTreeMap<RegionId, PeerAddress>) -> Self {
        let own = self.region.name;
        let member = |name| self.member(name, addresses);
        let mut settings = self.for_stored_space(SpaceIdentity { name: space.name, id: space.id });
        // This list counts until a copy has an agreed one. So it keeps the founders that have left, and has no other
        // region that the space has yet to admit.
        let mut regions = space.founders.clone();
        for region in space.serving().chain([own]) {
            if !regions.contains(&region) {
                regions.push(region);
            }
        }
        settings.cluster.regions = regions.into_iter().map(member).collect();
        settings.cluster.witnesses.extend(space.witness.filter(|name| *name != own).map(member));
        let is_founding = space.copy(own).is_some_and(|copy| copy.state == CopyState::Founding);
        settings.cluster.joins = !is_founding;
        let has_donor = space.copies.iter().any(|copy| {
            copy.region != own && copy.state.runs() && copy.state != CopyState::Joining
        });
        settings.is_only_copy = !is_founding && !has_donor;
        settings
    }

    /// Derives the settings on which this region is the witness of `space`. It uses the region's own storage.
    #[must_use]
    pub fn for_witness(&self, space: &Space) -> Self {
        let region = Self { spaces: BTreeMap::new(), ..self.clone() };
        let mut settings =
            region.for_stored_space(SpaceIdentity { name: space.name, id: space.id });
        settings.region.data_dir = self.witness_directory(space.id);
        settings.cluster.regions.clear();
        settings.cluster.witnesses = vec![self.member(self.region.name, &BTreeMap::new())];
        settings
    }

    /// Returns true if the space has been founded, and no other region can supply its data.
    pub fn is_only_copy(&self) -> bool {
        self.is_only_copy
    }

    /// A region that has left the cluster gets port 0, on which nothing answers.
    fn member(
        &self,
        name: RegionId,
        addresses: &BTreeMap<RegionId, PeerAddress>,
    ) -> MemberSettings {
        let mut configured = self.cluster.regions.iter().chain(&self.cluster.witnesses);
        let configured = configured.find(|member| member.name == name);
        let known = addresses.get(&name).or(configured.map(|member| &member.replication));
        let nowhere = || SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into();
        MemberSettings { name, replication: known.cloned().unwrap_or_else(nowhere) }
    }

    /// Lowers the default size of journal files, which are written in full when they are created.
    fn shrink_segments(&mut self) {
        let has_defaults = self.journal.segment_bytes == Journal::default().segment_bytes
            && self.leader.group_bytes_max == Leader::default().group_bytes_max;
        let group_bytes = SEGMENT_BYTES / 2;
        if has_defaults && self.storage.url.is_none() && self.group_bytes_min() <= group_bytes {
            self.leader.group_bytes_max = group_bytes;
            self.journal.segment_bytes = SEGMENT_BYTES as u64;
        }
    }
}
