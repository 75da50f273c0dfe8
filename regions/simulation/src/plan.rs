//! A plan derives a world's size, faults and region settings from a seed.

mod draw;
mod faults;
mod thresholds;
mod workload;

use core::fmt;
use std::collections::BTreeSet;

pub use self::draw::FixedChoices;
pub use self::workload::Workload;
use crate::bug::Bug;
use crate::coverage::FaultKind;
use crate::network::{NetworkConditions, RegionIndex};
use crate::scenario::Scenario;
use crate::strategies::Weakening;

/// The settings of a world's regions.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    pub(crate) heartbeat_ms: u64,
    pub(crate) silence_ms_max: u64,
    pub(crate) dial_timeout_ms: u64,
    pub(crate) backoff_ms_min: u64,
    pub(crate) backoff_ms_max: u64,
    pub(crate) identity_check_ms: u64,
    pub(crate) clock_skew_ms_max: u64,
    pub(crate) batch_bytes: usize,
    pub(crate) window_bytes_max: usize,
    pub(crate) held_back_bytes_max: usize,
    pub(crate) spool_bytes_max: u64,
    pub(crate) segment_bytes: u64,
    pub(crate) journal_bytes_max: u64,
    pub(crate) seal_bytes: usize,
    pub(crate) replay_bytes: usize,
    pub(crate) sealed_layers_max: usize,
    /// The heartbeats between two proposals to collect tombstones.
    pub(crate) collection_heartbeats: u64,
    pub(crate) sync_us: u64,
    pub(crate) materialize_us: u64,
    /// The timeout of table calls, member calls and forwarded requests.
    pub(crate) call_ms_max: u64,
}

/// A fault of the region that is the home of all tables.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) fault: FaultKind,
    pub(crate) region: usize,
}

/// The parameters of one world.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a choice of its own")]
pub struct WorldPlan {
    /// The seed of all randomness.
    pub seed: u64,
    /// The number of regions, 1 to 9.
    pub regions: usize,
    /// The length of the fault phase, in simulated ms. Then everything heals.
    pub run_ms: u64,
    /// The time allowed for convergence after healing, in simulated ms.
    pub settle_ms_max: u64,
    /// The enabled faults. One that is listed twice strikes twice as often.
    pub faults: Vec<FaultKind>,
    /// The mean time between faults, in simulated ms.
    pub fault_every_ms: u64,
    /// The newest protocol of each region's first release, if the world begins with earlier releases. The list
    /// repeats.
    pub first_protocols: &'static [u8],
    /// True if the world keeps an event log. This does not affect the run.
    pub logs_events: bool,
    /// The planted bug, if any. Only [`hunt`](crate::hunt) also turns on the hook of one inside the region.
    pub bug: Option<Bug>,
    /// A guarantee that the strategies workload does not request.
    pub weakening: Option<Weakening>,
    pub(crate) workload: Workload,
    /// The `w` of the writes of stock and devices.
    pub(crate) write_concern: usize,
    /// The one lasting fault of [`Workload::Outage`].
    pub(crate) outage: Option<Outage>,
    /// True if some regions keep their storage in databases.
    pub has_databases: bool,
    /// The mean time between two pieces of an archive, in simulated ms, if the regions have archives.
    pub(crate) archive_every_ms: Option<u64>,
    /// True if ordinary items count as large.
    pub(crate) has_tiny_thresholds: bool,
    /// True if a witness votes beside the regions. Such a world changes no members.
    pub(crate) has_witness: bool,
    /// The scenario whose steps replace the random faults, if any.
    pub(crate) scenario: Option<&'static Scenario>,
    /// The longest time before an ended process starts again, in simulated ms.
    pub(crate) down_ms_max: u64,
    pub(crate) answer_lost_one_in: u64,
    /// The name of a region that the operator of the strategies workload adds, and that never starts.
    pub absent_region: Option<&'static str>,
    pub(crate) network: NetworkConditions,
    /// True if a workload with one fault at a time also has a clock that is wrong meanwhile.
    pub(crate) sets_clocks_beside_faults: bool,
    /// The resolution of the wall clocks, in ms.
    pub(crate) clock_tick_ms: u64,
    pub(crate) clients_per_region: usize,
    pub(crate) think_ms: u64,
    pub(crate) keys: u64,
    pub(crate) moves_one_in: u64,
    pub(crate) tuning: Tuning,
}

impl WorldPlan {
    /// Plans three regions with default tuning and all faults, for `minutes` of simulated time.
    pub fn single(seed: u64, minutes: u64) -> Self {
        let mut plan = Self {
            seed,
            regions: 3,
            run_ms: minutes * 60_000,
            settle_ms_max: 300_000,
            faults: Vec::new(),
            fault_every_ms: 20_000,
            first_protocols: &[],
            logs_events: false,
            bug: None,
            weakening: None,
            workload: Workload::Sessions,
            write_concern: 1,
            outage: None,
            has_databases: false,
            archive_every_ms: None,
            has_tiny_thresholds: false,
            has_witness: false,
            scenario: None,
            down_ms_max: 10_000,
            answer_lost_one_in: 40,
            absent_region: None,
            sets_clocks_beside_faults: false,
            clock_tick_ms: 1,
            network: NetworkConditions {
                duplicate_one_in: 2_000,
                reorder_one_in: 2_000,
                truncate_one_in: 4_000,
                flip_one_in: 4_000,
                unknown_one_in: 8_000,
                replay_one_in: 2_000,
                jitter_us_max: 2_000,
            },
            clients_per_region: 2,
            think_ms: 2_000,
            keys: 6,
            moves_one_in: 20,
            tuning: Tuning {
                heartbeat_ms: 1_000,
                silence_ms_max: 5_000,
                dial_timeout_ms: 2_000,
                backoff_ms_min: 50,
                backoff_ms_max: 5_000,
                identity_check_ms: 2_000,
                clock_skew_ms_max: 1_000,
                batch_bytes: 4_096,
                window_bytes_max: 32_768,
                held_back_bytes_max: 524_288,
                spool_bytes_max: 64 << 20,
                segment_bytes: 16_384,
                journal_bytes_max: 64 << 20,
                seal_bytes: 16_384,
                replay_bytes: 65_536,
                sealed_layers_max: 2,
                collection_heartbeats: 5,
                sync_us: 200,
                materialize_us: 20_000,
                call_ms_max: 3_000,
            },
        };
        plan.enable_all_faults();
        plan
    }

    /// Disables one fault.
    #[must_use]
    pub fn without(mut self, fault: FaultKind) -> Self {
        self.faults.retain(|other| *other != fault);
        if let Some(one_in) = self.network.one_in(fault) {
            *one_in = 0;
        }
        self
    }

    /// Returns true if `fault` can occur in this world.
    pub fn has(&self, fault: FaultKind) -> bool {
        let mut network = self.network;
        let is_frame_fault = network.one_in(fault).is_some_and(|one_in| *one_in > 0);
        is_frame_fault || self.allows(fault)
    }

    pub(crate) fn begins_with_earlier_releases(&self) -> bool {
        !self.first_protocols.is_empty()
    }

    /// Returns true if `region` keeps its storage in a database. Every third one stays on files.
    pub(crate) fn has_database(&self, region: RegionIndex) -> bool {
        self.has_databases && region % 3 != 1
    }

    pub(crate) fn allows(&self, fault: FaultKind) -> bool {
        self.faults.contains(&fault)
    }
}

/// Names the choices of the plan.
impl fmt::Display for WorldPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} in {} regions", self.workload, self.regions)?;
        for (is_chosen, choice) in [
            (self.has_witness, "a witness"),
            (self.has_databases, "databases"),
            (self.begins_with_earlier_releases(), "earlier releases"),
            (self.archive_every_ms.is_some(), "archives"),
        ] {
            if is_chosen {
                write!(f, ", with {choice}")?;
            }
        }
        let faults: BTreeSet<_> = self.faults.iter().map(|fault| fault.name()).collect();
        write!(f, "; faults: {}", Vec::from_iter(faults).join(", "))
    }
}
