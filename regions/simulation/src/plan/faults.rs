//! A world draws each of its faults by itself, from all that it can have.
//!
//! [`WorldPlan::is_closed_to`] names the exceptions, and `FINDINGS.md` lists them.

use super::{Outage, Workload, WorldPlan};
use crate::Random;
use crate::coverage::{FaultKind, FaultKind as F};

/// The faults that lose no data.
const COMMON: &[FaultKind] = &[
    F::ProcessKilled,
    F::PowerCut,
    F::CrashAtCall,
    F::CrashInRecovery,
    F::ProcessPaused,
    F::GracefulRestart,
    F::ProcessUpgraded,
    F::StartedTwice,
    F::SyncFailed,
    F::DiskFull,
    F::DiskSlow,
    F::DiskHung,
    F::RowSetBack,
    F::LinkCut,
    F::LinkCutOneWay,
    F::LinkFlapped,
    F::RegionCutOff,
    F::LinkSlow,
    F::LinkThin,
    F::LargePacketsLost,
    F::LinkPaused,
    F::ConnectionReset,
    F::DialsOutBarred,
    F::DialsInBarred,
    F::ClockSkewed,
    F::ClockJumpedAhead,
    F::ClockJumpedBack,
    F::ClockFarAhead,
    F::ClockDrifted,
    F::AnswerLost,
    F::ChangeForged,
    F::RegionAdded,
    F::OthersDown,
];

/// The faults that can lose a region's data. Half of the worlds have none, so that no check is excused there.
const LOSSES: &[FaultKind] = &[
    F::DirectoryLost,
    F::ImageRestored,
    F::DirectoryCloned,
    F::BackupRestored,
    F::DiskLied,
    F::DatabaseRolledBack,
    F::PutBackDuringOutage,
    F::HistoryForked,
    F::RegionRemoved,
    F::OrdererRemoved,
    F::RegionReturned,
];

const OF_DATABASES: &[FaultKind] = &[F::DatabaseAnswersLost, F::DatabaseRestarted, F::HolderFrozen];

const OF_WITNESS: &[FaultKind] =
    &[F::WitnessKilled, F::WitnessCutOff, F::WitnessLost, F::PeersDown];

/// The faults that the clients of healthy regions must not notice, except as a pause.
const OF_FAILOVERS: &[FaultKind] = &[
    F::ProcessKilled,
    F::PowerCut,
    F::ProcessPaused,
    F::RegionCutOff,
    F::DirectoryLost,
    F::LinkCut,
    F::LinkCutOneWay,
];

const OF_SNAPSHOTS: &[FaultKind] = &[
    F::ImageRestored,
    F::DirectoryCloned,
    F::ProcessKilled,
    F::PowerCut,
    F::GracefulRestart,
    F::LinkCut,
    F::RegionCutOff,
    F::DirectoryLost,
];

impl WorldPlan {
    /// The faults under which a home is heard, but cannot get writes confirmed.
    pub const OUTAGES: [FaultKind; 4] =
        [F::DiskHung, F::DiskFull, F::DialsOutBarred, F::DialsInBarred];

    /// Enables all faults that the world can have.
    pub(super) fn enable_all_faults(&mut self) {
        self.faults.clear();
        for fault in [COMMON, LOSSES].concat() {
            self.enable(fault);
        }
    }

    pub(super) fn draw_faults(&mut self, random: &mut Random) {
        self.faults.clear();
        self.sets_clocks_beside_faults =
            matches!(self.workload, Workload::Failovers | Workload::Snapshots) && random.one_in(2);
        match self.workload {
            Workload::Outage => {
                // The first region leads the agreement. Only the second is always on files.
                let region = usize::from(self.has_databases || random.one_in(2));
                self.set_outage(random.pick(Self::OUTAGES), region);
            }
            Workload::LostHome => {}
            Workload::Failovers => OF_FAILOVERS.iter().for_each(|fault| self.enable(*fault)),
            Workload::Snapshots => OF_SNAPSHOTS.iter().for_each(|fault| self.enable(*fault)),
            _ => self.draw_overlapping_faults(random),
        }
    }

    /// Lets one of [`Self::OUTAGES`] strike `region` while it is the home of all tables, and last.
    pub fn set_outage(&mut self, fault: FaultKind, region: usize) {
        self.outage = Some(Outage { fault, region });
        self.faults = vec![fault];
    }

    fn draw_overlapping_faults(&mut self, random: &mut Random) {
        let may_add_absent = self.workload == Workload::Strategies && self.regions > 2;
        if random.one_in(5) && may_add_absent && !self.has_witness {
            self.absent_region = Some("absent");
        }
        for fault in COMMON.iter().filter(|_| random.one_in(3)) {
            self.enable(*fault);
        }
        // Each further family gets about half as many turns as the common faults.
        let turns = self.faults.len() / 2 + 1;
        let families = [
            (LOSSES, random.one_in(2)),
            (OF_DATABASES, self.has_databases),
            (OF_WITNESS, self.has_witness),
        ];
        for (family, _) in families.into_iter().filter(|(_, is_drawn)| *is_drawn) {
            let open = family.iter().copied().filter(|it| !self.is_closed_to(*it));
            let drawn: Vec<_> = open.filter(|_| random.one_in(2)).collect();
            for _ in (0..turns).filter(|_| !drawn.is_empty()) {
                self.enable(random.pick(&drawn));
            }
        }
        if self.archive_every_ms.is_some() {
            self.enable(F::ArchiverCrashed);
        }
    }

    /// Gives `fault` one more turn, if the world can have it.
    fn enable(&mut self, fault: FaultKind) {
        if !self.is_closed_to(fault) {
            self.faults.push(fault);
        }
    }

    /// Returns true if the simulation cannot combine `fault` with the choices so far.
    fn is_closed_to(&self, fault: FaultKind) -> bool {
        let follows_members = matches!(
            self.workload,
            Workload::Sessions | Workload::Strategies | Workload::Stock | Workload::Devices
        );
        match fault {
            F::DatabaseRolledBack => !self.has_databases,
            // A lone region would lose its tables too.
            F::DirectoryLost => self.regions == 1,
            // Both can cost a region its vote, and a lost majority returns only once every member is heard.
            F::StartedTwice | F::ChangeForged => self.absent_region.is_some(),
            // The site of a witness follows those of the regions.
            F::RegionAdded => self.has_witness || self.absent_region.is_some(),
            F::RegionRemoved | F::OrdererRemoved | F::RegionReturned => {
                !follows_members
                    || self.absent_region.is_some()
                    || self.has_witness
                    || self.has_databases
                    || self.begins_with_earlier_releases()
                    || self.allows(F::OthersDown)
            }
            // A promotion must name exactly the absent voters.
            F::OthersDown | F::PeersDown => {
                self.workload == Workload::Sessions
                    || self.absent_region.is_some()
                    || self.changes_members()
            }
            _ => false,
        }
    }

    /// Returns true if a fault may add or remove a running member.
    pub(crate) fn changes_members(&self) -> bool {
        [F::RegionAdded, F::RegionRemoved, F::OrdererRemoved].into_iter().any(|it| self.allows(it))
    }

    /// Returns true if a fault may lose a region's unreplicated writes.
    pub(crate) fn may_lose_data(&self) -> bool {
        self.faults.iter().any(|fault| LOSSES.contains(fault))
    }
}
