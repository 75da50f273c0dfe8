//! Injects and heals the faults of the storm test.

use std::fs;
use std::time::Duration;

use rustix::process::Signal;
use tombolo_wan::LinkShape;

use super::Storm;
use crate::identity::OTHER_PORTS;
use crate::support::{NAMES, Process, copy_directory, replace_contents, serve_command, tombolo};

/// The one-way delay of each link.
pub(super) const DELAYS_MS: [(&str, &str, u64); 3] = [("a", "b", 4), ("a", "c", 12), ("b", "c", 9)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StormFault {
    /// SIGKILL.
    Killed,
    /// SIGSTOP, and SIGCONT a while later.
    Suspended,
    /// The relay carries nothing.
    Cut,
    /// The relay carries nothing one way.
    CutOneWay,
    /// A link gets intercontinental latency.
    Slowed,
    /// Connections are reset, and data in flight is lost.
    Severed,
    Paused,
    /// No byte is left on the disk.
    DiskFull,
    /// The directory is replaced by a copy that is older than the peers' knowledge of it.
    RolledBack,
    /// A second process runs on a copy of the directory.
    StartedTwice,
    /// The region restarts with a shifted clock.
    ClockShifted,
}

/// A fault that is not yet healed.
#[derive(Debug)]
pub(super) enum ActiveFault {
    Down(&'static str),
    Suspended(&'static str),
    Link(&'static str, &'static str),
    Paused(&'static str, &'static str),
    DiskFull,
    /// A second process of that region.
    Duplicate(&'static str, Process),
}

impl StormFault {
    pub(super) const ALL: [Self; 11] = [
        Self::Killed,
        Self::Suspended,
        Self::Cut,
        Self::CutOneWay,
        Self::Slowed,
        Self::Severed,
        Self::Paused,
        Self::DiskFull,
        Self::RolledBack,
        Self::StartedTwice,
        Self::ClockShifted,
    ];
}

/// Returns the shape of a healthy link.
pub(super) fn shape(one: &str, other: &str) -> LinkShape {
    let mut delays = DELAYS_MS.iter();
    let delay = delays.find(|(a, b, _)| [*a, *b] == [one, other] || [*b, *a] == [one, other]);
    LinkShape::with_delay(Duration::from_millis(delay.unwrap().2))
}

/// The region whose disk can be filled.
pub(super) const ON_SMALL_DISK: &str = "c";

/// The largest clock shift, which stays below the maximum clock skew.
const SHIFT_MS_MAX: i64 = 600_000;

impl Storm {
    /// Injects a fault at a random place. Returns false if it does not apply there.
    pub(super) fn inject(&mut self, fault: StormFault) -> bool {
        let region = NAMES[self.below(NAMES.len())];
        let (one, other, _) = DELAYS_MS[self.below(DELAYS_MS.len())];
        let healthy = self.healthy();
        let is_healthy = healthy.contains(&region);
        let link_is_healthy = self.link_is_healthy(one, other);
        match fault {
            // Keep at least one region available.
            StormFault::Killed if is_healthy && healthy.len() > 1 => {
                self.cluster.at_mut(region).kill();
                self.active_faults.push(ActiveFault::Down(region));
            }
            StormFault::Suspended if is_healthy && healthy.len() > 1 => {
                self.cluster.at(region).process().freeze();
                self.active_faults.push(ActiveFault::Suspended(region));
            }
            StormFault::Cut | StormFault::CutOneWay | StormFault::Slowed if link_is_healthy => {
                let wan = self.cluster.wan();
                match fault {
                    StormFault::Cut => wan.cut(one, other),
                    StormFault::CutOneWay => wan.cut_one_way(one, other),
                    _ => wan.slow(one, other, LinkShape::with_delay(Duration::from_millis(150))),
                }
                .unwrap();
                self.active_faults.push(ActiveFault::Link(one, other));
            }
            StormFault::Severed => self.cluster.wan().sever(one, other).unwrap(),
            StormFault::Paused if link_is_healthy && healthy.contains(&one) => {
                self.cluster.at(one).control_link(other, "pause");
                self.active_faults.push(ActiveFault::Paused(one, other));
            }
            StormFault::DiskFull if healthy.contains(&ON_SMALL_DISK) => {
                self.small_disk.fill();
                self.active_faults.push(ActiveFault::DiskFull);
            }
            StormFault::RolledBack => self.roll_back(),
            StormFault::StartedTwice if is_healthy && !self.has_duplicate() => {
                self.start_twice(region);
            }
            StormFault::ClockShifted if is_healthy => {
                let offset_ms = i64::try_from(self.below(2 * 600_000)).unwrap() - SHIFT_MS_MAX;
                self.cluster.at_mut(region).stop();
                self.cluster.at(region).set_clock(offset_ms);
                self.start(region);
            }
            _ => return false,
        }
        true
    }

    /// Returns the regions that run, respond and have disk space.
    fn healthy(&self) -> Vec<&'static str> {
        let is_faulty = |name: &&str| {
            self.active_faults.iter().any(|active| match active {
                ActiveFault::Down(region) | ActiveFault::Suspended(region) => region == name,
                ActiveFault::DiskFull => *name == ON_SMALL_DISK,
                _ => false,
            })
        };
        NAMES.into_iter().filter(|name| !is_faulty(name)).collect()
    }

    fn link_is_healthy(&self, one: &str, other: &str) -> bool {
        !self.active_faults.iter().any(|active| match active {
            ActiveFault::Link(a, b) | ActiveFault::Paused(a, b) => [*a, *b] == [one, other],
            _ => false,
        })
    }

    fn has_duplicate(&self) -> bool {
        self.active_faults.iter().any(|active| matches!(active, ActiveFault::Duplicate(..)))
    }

    /// Starts a stopped region. Kills any duplicate process first: it may have connected meanwhile, and the
    /// original would be refused.
    fn start(&mut self, region: &'static str) {
        self.active_faults
            .retain(|active| !matches!(active, ActiveFault::Duplicate(of, _) if *of == region));
        self.cluster.at_mut(region).start();
    }

    pub(super) fn heal(&mut self, nth: usize) {
        match self.active_faults.swap_remove(nth) {
            ActiveFault::Down(region) => self.start(region),
            ActiveFault::Suspended(region) => {
                self.cluster.at(region).process().signal(Signal::CONT);
            }
            ActiveFault::Link(one, other) => {
                let wan = self.cluster.wan();
                wan.heal(one, other).unwrap();
                wan.slow(one, other, shape(one, other)).unwrap();
            }
            ActiveFault::Paused(one, other) => {
                // The region must be running to resume its link.
                let is_down = |active: &ActiveFault| match active {
                    ActiveFault::Down(region) | ActiveFault::Suspended(region) => *region == one,
                    _ => false,
                };
                if let Some(nth) = self.active_faults.iter().position(is_down) {
                    self.heal(nth);
                }
                self.cluster.at(one).control_link(other, "resume");
            }
            ActiveFault::DiskFull => self.small_disk.free(),
            ActiveFault::Duplicate(_, process) => drop(process),
        }
    }

    /// Heals all stopped or suspended regions and the full disk.
    fn heal_regions(&mut self) {
        let is_faulty = |active: &ActiveFault| {
            matches!(
                active,
                ActiveFault::Down(_) | ActiveFault::Suspended(_) | ActiveFault::DiskFull
            )
        };
        while let Some(nth) = self.active_faults.iter().position(is_faulty) {
            self.heal(nth);
        }
    }

    /// Copies a random region's directory for a later rollback.
    pub(super) fn copy_one(&mut self) {
        let region = NAMES[self.below(NAMES.len())];
        let copy = self.cluster.folder().join(format!("{region}-copy"));
        self.cluster.at_mut(region).stop();
        copy_directory(&self.cluster.at(region).data_dir, &copy);
        self.start(region);
        self.copy = Some((region, copy));
    }

    /// Rolls back to the latest copy, and makes another. The peers must be running to report their vectors:
    /// only the writes that they hold survive.
    fn roll_back(&mut self) {
        self.heal_regions();
        if let Some((region, copy)) = self.copy.take() {
            self.cluster.at_mut(region).kill();
            self.record_loss(region);
            replace_contents(&self.cluster.at(region).data_dir, &copy);
            fs::remove_dir_all(&copy).unwrap();
            self.start(region);
        }
        self.copy_one();
    }

    /// Runs a second process on a copy of a region's directory, beside the first.
    fn start_twice(&mut self, region: &'static str) {
        self.duplicates += 1;
        let copy = self.cluster.folder().join(format!("{region}-twin{}", self.duplicates));
        self.cluster.at_mut(region).stop();
        copy_directory(&self.cluster.at(region).data_dir, &copy);
        self.start(region);
        let mut command = serve_command(tombolo(), &self.cluster.at(region).settings_file);
        command.env("TOMBOLO__REGION__DATA_DIR", &copy).envs(OTHER_PORTS);
        let duplicate = Process::start(&mut command, &copy.with_extension("log"));
        self.active_faults.push(ActiveFault::Duplicate(region, duplicate));
    }
}
