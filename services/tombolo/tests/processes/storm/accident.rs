//! Injects and heals the faults of the storm test.

use std::fs;
use std::time::Duration;

use rustix::process::Signal;
use tombolo_wan::LinkShape;

use super::Storm;
use super::directory::{copy_into, renew};
use crate::support::{NAMES, Process, Region, SmallDisk, tombolo};

/// The one-way delay of each link.
pub(super) const DELAYS_MS: [(&str, &str, u64); 3] = [("a", "b", 4), ("a", "c", 12), ("b", "c", 9)];

/// A kind of fault in a region or a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Accident {
    /// SIGKILL.
    Killed,
    /// SIGSTOP, and SIGCONT a while later.
    StoodStill,
    /// The relay carries nothing.
    Cut,
    /// The relay carries nothing one way.
    CutOneWay,
    /// A link gets intercontinental latency.
    Slowed,
    /// Connections are reset, and data in flight is lost.
    Severed,
    /// An operator pauses a link.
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
pub(super) enum Trouble {
    Down(&'static str),
    StandsStill(&'static str),
    Link(&'static str, &'static str),
    Paused(&'static str, &'static str),
    DiskFull,
    /// A second process of that region.
    Twin(&'static str, Process),
}

impl Accident {
    pub(super) const ALL: [Self; 11] = [
        Self::Killed,
        Self::StoodStill,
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

/// Ports that no running region uses.
const OTHER_PORTS: [(&str, &str); 3] = [
    ("TOMBOLO__LISTEN__API", "127.0.0.1:0"),
    ("TOMBOLO__LISTEN__ADMIN", "127.0.0.1:0"),
    ("TOMBOLO__LISTEN__REPLICATION", "127.0.0.1:0"),
];

/// The largest clock shift, which stays below the maximum clock skew.
const SHIFT_MS_MAX: i64 = 600_000;

impl Storm {
    /// Injects a fault at a random place. Returns false if it does not apply there.
    pub(super) fn strike(&mut self, accident: Accident) -> bool {
        let region = NAMES[self.below(NAMES.len())];
        let (one, other, _) = DELAYS_MS[self.below(DELAYS_MS.len())];
        let well = self.well();
        let is_well = well.contains(&region);
        let link_is_well = self.link_is_well(one, other);
        match accident {
            // Keep at least one region available.
            Accident::Killed if is_well && well.len() > 1 => {
                self.cluster.at_mut(region).kill();
                self.troubles.push(Trouble::Down(region));
            }
            Accident::StoodStill if is_well && well.len() > 1 => {
                self.cluster.at(region).process().signal(Signal::STOP);
                self.troubles.push(Trouble::StandsStill(region));
            }
            Accident::Cut | Accident::CutOneWay | Accident::Slowed if link_is_well => {
                let wan = self.cluster.wan();
                match accident {
                    Accident::Cut => wan.cut(one, other),
                    Accident::CutOneWay => wan.cut_one_way(one, other),
                    _ => wan.slow(one, other, LinkShape::with_delay(Duration::from_millis(150))),
                }
                .unwrap();
                self.troubles.push(Trouble::Link(one, other));
            }
            Accident::Severed => self.cluster.wan().sever(one, other).unwrap(),
            Accident::Paused if link_is_well && well.contains(&one) => {
                self.cluster.at(one).steer(other, "pause");
                self.troubles.push(Trouble::Paused(one, other));
            }
            Accident::DiskFull if well.contains(&ON_SMALL_DISK) => match &self.small_disk {
                Some(disk) => {
                    disk.fill();
                    self.troubles.push(Trouble::DiskFull);
                }
                None => return false,
            },
            Accident::RolledBack => self.roll_back(),
            Accident::StartedTwice if is_well && !self.has_twin() => self.start_twice(region),
            Accident::ClockShifted if is_well => {
                let offset_ms = i64::try_from(self.below(2 * 600_000)).unwrap() - SHIFT_MS_MAX;
                self.cluster.at_mut(region).stop();
                set_clock(self.cluster.at(region), offset_ms);
                self.start(region);
            }
            _ => return false,
        }
        true
    }

    /// Returns the regions that run, respond and have disk space.
    fn well(&self) -> Vec<&'static str> {
        let is_ill = |name: &&str| {
            self.troubles.iter().any(|trouble| match trouble {
                Trouble::Down(region) | Trouble::StandsStill(region) => region == name,
                Trouble::DiskFull => *name == ON_SMALL_DISK,
                _ => false,
            })
        };
        NAMES.into_iter().filter(|name| !is_ill(name)).collect()
    }

    fn link_is_well(&self, one: &str, other: &str) -> bool {
        !self.troubles.iter().any(|trouble| match trouble {
            Trouble::Link(a, b) | Trouble::Paused(a, b) => [*a, *b] == [one, other],
            _ => false,
        })
    }

    fn has_twin(&self) -> bool {
        self.troubles.iter().any(|trouble| matches!(trouble, Trouble::Twin(..)))
    }

    /// Starts a stopped region. Kills any duplicate process first: it may have connected meanwhile, and the
    /// original would be refused.
    fn start(&mut self, region: &'static str) {
        self.troubles.retain(|trouble| !matches!(trouble, Trouble::Twin(of, _) if *of == region));
        self.cluster.at_mut(region).start();
    }

    /// Heals the `nth` active fault.
    pub(super) fn mend(&mut self, nth: usize) {
        match self.troubles.swap_remove(nth) {
            Trouble::Down(region) => self.start(region),
            Trouble::StandsStill(region) => {
                self.cluster.at(region).process().signal(Signal::CONT);
            }
            Trouble::Link(one, other) => {
                let wan = self.cluster.wan();
                wan.heal(one, other).unwrap();
                wan.slow(one, other, shape(one, other)).unwrap();
            }
            Trouble::Paused(one, other) => {
                // The region must be running to resume its link.
                let ill = |trouble: &Trouble| match trouble {
                    Trouble::Down(region) | Trouble::StandsStill(region) => *region == one,
                    _ => false,
                };
                if let Some(nth) = self.troubles.iter().position(ill) {
                    self.mend(nth);
                }
                self.cluster.at(one).steer(other, "resume");
            }
            Trouble::DiskFull => self.small_disk.iter().for_each(SmallDisk::free),
            Trouble::Twin(_, process) => drop(process),
        }
    }

    /// Heals all stopped or suspended regions and the full disk.
    fn heal_regions(&mut self) {
        let is_ill = |trouble: &Trouble| {
            matches!(trouble, Trouble::Down(_) | Trouble::StandsStill(_) | Trouble::DiskFull)
        };
        while let Some(nth) = self.troubles.iter().position(is_ill) {
            self.mend(nth);
        }
    }

    /// Copies a random region's directory for a later rollback.
    pub(super) fn copy_one(&mut self) {
        let region = NAMES[self.below(NAMES.len())];
        let copy = self.cluster.folder().join(format!("{region}-copy"));
        fs::create_dir(&copy).unwrap();
        self.cluster.at_mut(region).stop();
        copy_into(&self.cluster.at(region).data_dir, &copy);
        self.start(region);
        self.copy = Some((region, copy));
    }

    /// Rolls back to the latest copy, and makes another. The peers must be running to report their vectors:
    /// only the writes that they hold survive.
    fn roll_back(&mut self) {
        self.heal_regions();
        if let Some((region, copy)) = self.copy.take() {
            self.cluster.at_mut(region).kill();
            self.forgets(region);
            renew(&self.cluster.at(region).data_dir, &copy);
            fs::remove_dir_all(&copy).unwrap();
            self.start(region);
        }
        self.copy_one();
    }

    /// Runs a second process on a copy of a region's directory, beside the first.
    fn start_twice(&mut self, region: &'static str) {
        self.twins += 1;
        let copy = self.cluster.folder().join(format!("{region}-twin{}", self.twins));
        fs::create_dir(&copy).unwrap();
        self.cluster.at_mut(region).stop();
        copy_into(&self.cluster.at(region).data_dir, &copy);
        self.start(region);
        let mut command = tombolo();
        command.arg("serve").arg("--end-with-parent").arg("--config");
        command.arg(&self.cluster.at(region).settings_file);
        command.env("TOMBOLO__REGION__DATA_DIR", &copy).envs(OTHER_PORTS);
        let twin = Process::start(&mut command, &copy.with_extension("log"));
        self.troubles.push(Trouble::Twin(region, twin));
    }
}

/// Sets the clock offset of a stopped region.
fn set_clock(region: &Region, offset_ms: i64) {
    let settings = fs::read_to_string(&region.settings_file).unwrap();
    let line = settings.lines().find(|line| line.starts_with("offset_ms = ")).unwrap();
    let settings = settings.replace(line, &format!("offset_ms = {offset_ms}"));
    fs::write(&region.settings_file, settings).unwrap();
}
