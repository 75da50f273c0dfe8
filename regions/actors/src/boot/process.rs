//! A process runs one [`Region`](crate::Region) for each space that it holds. They share only these parts.

use tombolo_memory::MemoryBudget;
use tombolo_settings::Settings;
use tombolo_tls::Tls;

use crate::host::data_directory::memory_budget;
use crate::status::spaces::SpacesStatus;

/// The parts that all spaces of a process share. Cloning shares them.
#[derive(Clone, Debug)]
pub struct Process {
    /// The certificates.
    pub tls: Tls,
    /// The budget of requests.
    pub memory: MemoryBudget,
    /// The list of spaces.
    pub spaces: SpacesStatus,
}

impl Process {
    /// Creates the parts from the settings of `default`.
    pub fn new(settings: &Settings, tls: Tls) -> Self {
        Self { tls, memory: memory_budget(settings), spaces: SpacesStatus::default() }
    }
}
