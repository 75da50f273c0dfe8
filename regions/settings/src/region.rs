//! `[region]` sets this region's name, data directory and memory. The first two have no defaults, since no
//! guess is safe.

use std::path::PathBuf;

use tombolo_causality::RegionId;

use super::SettingsError;
use super::field::Field;
use super::layers::Layers;
use super::reference::{Allowed, Fact, Unit};
use super::section::{Section, SectionEntry, SectionValues, range};

/// This region's name, data directory and memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegionSettings {
    /// The name of this region in the cluster.
    pub name: RegionId,
    /// The directory for all of this region's data. Only one process may use it at a time.
    pub data_dir: PathBuf,
    /// The bound on resident memory. It is 0 until it is given or derived.
    pub memory_bytes_max: usize,
}

const NAME: Fact = Fact {
    key: "region.name",
    unit: Unit::None,
    allowed: Allowed::Form("1 to 24 characters of a-z, 0-9 and -, beginning with a letter"),
    meaning: "This region's name, unique in the cluster.",
};
const DATA_DIR: Fact = Fact {
    key: "region.data_dir",
    unit: Unit::None,
    allowed: Allowed::Form("a path"),
    meaning: "The directory for all of this region's data. Only one process may use it at a time.",
};
pub(super) const MEMORY: Fact = Fact {
    key: "region.memory_bytes_max",
    unit: Unit::Bytes,
    allowed: range(0, 1 << 50),
    meaning: "The bound on this region's resident memory, at least 192 MiB. 0 means three quarters of \
              the cgroup's limit, or of the machine's memory. Below 4 GiB it shrinks the caches and \
              buffers whose settings are left out; see docs/operating/sizing.md.",
};

impl RegionSettings {
    pub(super) fn load(layers: &Layers) -> Result<Self, SettingsError> {
        let (name, data_dir) = (layers.required(&NAME)?, layers.required(&DATA_DIR)?);
        let mut region = Self { name, data_dir, memory_bytes_max: 0 };
        layers.set(&MEMORY, &mut region.memory_bytes_max)?;
        Ok(region)
    }

    pub(super) fn default_values() -> SectionValues {
        let values = [None, None, Some(0.into())];
        let entries =
            Self::FACTS.iter().zip(values).map(|(fact, value)| SectionEntry { fact, value });
        SectionValues { name: Self::NAME, about: Self::ABOUT, entries: entries.collect() }
    }
}

impl Section for RegionSettings {
    const NAME: &'static str = "region";
    const ABOUT: &'static str = "The name, the data directory and the memory of this region.";
    const FACTS: &'static [Fact] = &[NAME, DATA_DIR, MEMORY];

    fn values(&self) -> SectionValues {
        let values = [
            self.name.value(Unit::None),
            self.data_dir.value(Unit::None),
            self.memory_bytes_max.value(Unit::Bytes),
        ];
        let entries = Self::FACTS
            .iter()
            .zip(values)
            .map(|(fact, value)| SectionEntry { fact, value: Some(value) });
        SectionValues { entries: entries.collect(), ..Self::default_values() }
    }
}
