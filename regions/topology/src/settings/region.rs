//! `[region]` sets this region's name and data directory. It is the only section without defaults, since no
//! guess is safe.

use std::path::PathBuf;

use tombolo_causality::RegionId;

use super::SettingsError;
use super::field::Field;
use super::layers::Layers;
use super::reference::{Allowed, Fact, Unit};
use super::section::{Section, SectionEntry, SectionValues};

/// This region's name and data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegionSettings {
    /// The name of this region in the cluster.
    pub name: RegionId,
    /// The directory for all of this region's data. Only one process may use it at a time.
    pub data_dir: PathBuf,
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

impl RegionSettings {
    pub(super) fn load(layers: &Layers) -> Result<Self, SettingsError> {
        Ok(Self { name: layers.required(&NAME)?, data_dir: layers.required(&DATA_DIR)? })
    }

    pub(super) fn without_values() -> SectionValues {
        let entries = Self::FACTS.iter().map(|fact| SectionEntry { fact, value: None });
        SectionValues { name: Self::NAME, about: Self::ABOUT, entries: entries.collect() }
    }
}

impl Section for RegionSettings {
    const NAME: &'static str = "region";
    const ABOUT: &'static str = "The name and the data directory of this region.";
    const FACTS: &'static [Fact] = &[NAME, DATA_DIR];

    fn values(&self) -> SectionValues {
        let values = [self.name.value(Unit::None), self.data_dir.value(Unit::None)];
        let entries = Self::FACTS
            .iter()
            .zip(values)
            .map(|(fact, value)| SectionEntry { fact, value: Some(value) });
        SectionValues { entries: entries.collect(), ..Self::without_values() }
    }
}
