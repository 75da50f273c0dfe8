//! `[spaces.NAME]` gives a space its own database, backups and Redis listener in this region.
//!
//! The section creates no space. It applies to whichever space has that name.

use std::net::SocketAddr;

use tombolo_replication::space::SpaceName;

use crate::database::URL_KEY;
use crate::effective::Origins;
use crate::layers::Layers;
use crate::listeners::collide;
use crate::reference::Fact;
use crate::{
    Backup, DatabaseUrl, Listen, Origin, PeerAddress, RedisSettings, Settings, SettingsError,
    Storage, facts,
};

/// The name of the section.
pub(crate) const SPACES: &str = "spaces";

/// The settings in which a space may differ from its region, with the inherited values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceSettings {
    /// The database, if one holds the space.
    pub storage: Storage,
    /// The location and the schedule of its backups.
    pub backup: Backup,
    /// The address of its Redis listener.
    pub redis: Option<SocketAddr>,
    /// The address of its Sentinel listener.
    pub sentinel: Option<SocketAddr>,
    /// The address that Sentinel names for its Redis listener.
    pub advertise: Option<PeerAddress>,
    origins: Origins,
}

/// Returns the settings that a space can have. A node has one name and one host for all spaces.
pub(crate) fn space_facts() -> impl Iterator<Item = &'static Fact> + Clone {
    facts().filter(|fact| match fact.key.split_once('.') {
        Some(("storage", name)) => !matches!(name, "node" | "node_host"),
        Some(("backup", _) | ("listen", "redis" | "sentinel") | ("redis", "advertise")) => true,
        _ => false,
    })
}

impl Settings {
    /// Returns the section of a space. A new one has the inherited values.
    pub fn space_mut(&mut self, name: SpaceName) -> &mut SpaceSettings {
        let inherited = self.inherited(name, self.storage.url.as_ref());
        self.spaces.entry(name).or_insert(inherited)
    }

    /// Returns the defaults of a space in the database `url`. The region's bucket may be abroad, and its password
    /// must not go to another database.
    fn inherited(&self, name: SpaceName, url: Option<&DatabaseUrl>) -> SpaceSettings {
        let mut storage = self.storage.clone();
        if url != storage.url.as_ref() {
            storage = Storage { password_file: None, ca_file: None, single_copy: false, ..storage };
        }
        let directory = self.backup.directory.of_space(name);
        let backup = Backup { directory, s3_url: None, ..self.backup.clone() };
        SpaceSettings {
            storage,
            backup,
            redis: None,
            sentinel: None,
            advertise: None,
            origins: Origins::default(),
        }
    }

    /// Returns these settings with the section of the space `name` applied.
    pub(crate) fn with_section_of(&self, name: SpaceName) -> Self {
        let section = self.spaces.get(&name).cloned();
        self.with_section(
            section.unwrap_or_else(|| self.inherited(name, self.storage.url.as_ref())),
        )
    }

    fn with_section(&self, section: SpaceSettings) -> Self {
        let SpaceSettings { storage, backup, redis, sentinel, advertise, origins } = section;
        let mut settings = Self { storage, backup, ..self.clone() };
        settings.listen.redis = redis;
        settings.listen.sentinel = sentinel;
        settings.redis.advertise = advertise;
        settings.spaces.clear();
        for (key, _) in settings.differences(self) {
            settings.origins.0.remove(key);
        }
        settings.origins.0.extend(origins.0);
        settings
    }

    /// Returns the settings of the space `name` that it does not inherit.
    pub(crate) fn overrides(&self, name: SpaceName) -> Vec<(&'static str, toml::Value)> {
        let own = self.with_section_of(name);
        own.differences(&self.with_section(self.inherited(name, own.storage.url.as_ref())))
    }

    /// Returns the values that differ from those of `other`.
    pub(super) fn differences(&self, other: &Self) -> Vec<(&'static str, toml::Value)> {
        let entries = |all: &Self| all.sections().into_iter().flat_map(|section| section.entries);
        let pairs = entries(self).zip(entries(other));
        let different = pairs.filter(|(own, other)| own.value != other.value);
        different.filter_map(|(own, _)| Some((own.fact.key, own.value?))).collect()
    }

    pub(crate) fn overlay_spaces(&mut self, layers: &Layers) -> Result<(), SettingsError> {
        for (name, layers) in layers.spaces() {
            let section = self.load_section(name, &layers).map_err(|cause| cause.in_space(name))?;
            self.spaces.insert(name, section);
        }
        Ok(())
    }

    fn load_section(
        &self,
        name: SpaceName,
        layers: &Layers,
    ) -> Result<SpaceSettings, SettingsError> {
        let mut given = self.storage.clone();
        given.overlay(layers)?;
        let mut section = self.inherited(name, given.url.as_ref());
        section.storage.overlay(layers)?;
        section.backup.overlay(layers)?;
        let mut listen = Listen::default();
        listen.overlay(layers)?;
        let mut redis = RedisSettings::default();
        redis.overlay(layers)?;
        Ok(SpaceSettings {
            redis: listen.redis,
            sentinel: listen.sentinel,
            advertise: redis.advertise,
            origins: Origins::from_layers(layers),
            ..section
        })
    }

    pub(crate) fn check_spaces(&self) -> Result<(), SettingsError> {
        for name in self.spaces.keys() {
            self.check_space(*name).map_err(|cause| cause.in_space(*name))?;
        }
        Ok(())
    }

    fn check_space(&self, name: SpaceName) -> Result<(), SettingsError> {
        let own = self.with_section_of(name);
        if self.storage.url.is_some() && own.storage.url.is_none() {
            return Err(SettingsError::NotAllowed {
                key: URL_KEY.to_owned(),
                given: "\"\"".to_owned(),
                origin: own.origins.0.get(URL_KEY).cloned().unwrap_or(Origin::Program),
                allowed: "a database, because the nodes of a region share no files".to_owned(),
            });
        }
        own.check()?;
        let earlier = self.spaces.range(..name);
        let earlier = earlier.map(|(name, section)| (*name, [section.redis, section.sentinel]));
        let default = (SpaceName::default(), [self.listen.redis, self.listen.sentinel]);
        for (space, taken) in earlier.chain([default]) {
            for (key, address) in own.listen.for_redis_clients() {
                if taken.iter().flatten().any(|other| collide(*other, address)) {
                    return Err(SettingsError::RedisPortTaken { key, space, port: address.port() });
                }
            }
        }
        Ok(())
    }
}
