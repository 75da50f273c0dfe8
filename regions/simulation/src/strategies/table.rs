//! Each table of the workload tests one promise, under all settings that make that promise.

use tombolo_causality::RegionId;
use tombolo_datatypes::DataType;
use tombolo_replication::{
    Acks, Consistency, LeaderFollower, Preset, Quorum, SemiSync, Strategy, Takeover,
};
use tombolo_resolvers::ResolverKind;

use super::Weakening;
use crate::Random;
use crate::invariant::{Invariant, Violation};
use crate::plan::WorldPlan;
use crate::survey::Incidents;
use crate::timeline::KeyTimeline;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WorkloadTable {
    /// Registers with `sync` or `semi_sync`, through failovers.
    Failover,
    /// Counters with the same settings.
    FailoverCounter,
    /// Registers under `first_write_wins` with the same settings.
    FailoverImmutable,
    /// Registers with any `acks`, through planned switchovers.
    Switchover,
    /// Registers with W + R > N.
    Quorum,
    /// Counters with the same settings.
    QuorumCounter,
    /// Multi-leader registers that only global claims write.
    Claims,
    /// Registers whose strategy changes to any other, with forced failovers. They must converge and serve.
    Changing,
    /// Counters with the same settings.
    ChangingCounter,
}

impl WorkloadTable {
    /// Picks a world's tables. They are few, so that calls contend.
    pub(super) fn choose(plan: &WorldPlan, random: &mut Random) -> Vec<Self> {
        match plan.weakening {
            Some(Weakening::EventualReads | Weakening::AsyncFailover) => vec![Self::Failover],
            Some(Weakening::SmallQuorums | Weakening::UnorderedWrites) => vec![Self::Quorum],
            Some(Weakening::LocalClaims) => vec![Self::Claims],
            None if plan.outage.is_some() => {
                vec![Self::Failover, Self::FailoverCounter, Self::Claims]
            }
            None => {
                // An `async` write does not outlive the disk of its home.
                let is_planned = !plan.may_lose_data() && random.one_in(3);
                let failover =
                    random.pick([Self::Failover, Self::Failover, Self::FailoverImmutable]);
                vec![
                    if is_planned { Self::Switchover } else { failover },
                    random.pick([Self::Quorum, Self::Claims, Self::Changing]),
                    random.pick([
                        Self::FailoverCounter,
                        Self::QuorumCounter,
                        Self::ChangingCounter,
                    ]),
                ]
            }
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Failover => "failover",
            Self::FailoverCounter => "failover_counter",
            Self::FailoverImmutable => "failover_immutable",
            Self::Switchover => "switchover",
            Self::Quorum => "quorum",
            Self::QuorumCounter => "quorum_counter",
            Self::Claims => "claims",
            Self::Changing => "changing",
            Self::ChangingCounter => "changing_counter",
        }
    }

    pub(super) fn is_counter(self) -> bool {
        matches!(self, Self::FailoverCounter | Self::QuorumCounter | Self::ChangingCounter)
    }

    pub(super) fn data_type(self) -> (DataType, ResolverKind) {
        match self {
            _ if self.is_counter() => (DataType::Counter, ResolverKind::Merge),
            Self::FailoverImmutable => (DataType::Register, ResolverKind::FirstWriteWins),
            _ => (DataType::Register, ResolverKind::LastWriteWins),
        }
    }

    /// Returns true if each key is written once, on the condition that it is absent.
    pub(super) fn is_written_once(self) -> bool {
        matches!(self, Self::Claims | Self::FailoverImmutable)
    }

    /// Returns true if it survives failovers by the promise of `sync` and `semi_sync`.
    fn is_durable(self) -> bool {
        matches!(self, Self::Failover | Self::FailoverCounter | Self::FailoverImmutable)
    }

    /// Returns true if one region decides its writes. A repeated write then takes effect at most once.
    pub(super) fn has_one_decider(self) -> bool {
        self.is_durable() || matches!(self, Self::Switchover | Self::Claims)
    }

    pub(super) fn read_level(self, plan: &WorldPlan) -> Consistency {
        match self {
            _ if plan.weakening == Some(Weakening::EventualReads) => Consistency::Eventual,
            _ if self.is_durable() || self == Self::Switchover => Consistency::Strong,
            _ => Consistency::Quorum,
        }
    }

    /// Picks a takeover that keeps the guarantee, or `None` if operators leave the table alone.
    pub(super) fn any_takeover(self, random: &mut Random) -> Option<Takeover> {
        match self {
            Self::Switchover => Some(Takeover::Planned),
            Self::Failover | Self::FailoverCounter | Self::FailoverImmutable => {
                Some(random.pick([Takeover::Planned, Takeover::Unplanned]))
            }
            Self::Changing | Self::ChangingCounter => {
                Some(random.pick([Takeover::Planned, Takeover::Unplanned, Takeover::Forced]))
            }
            Self::Quorum | Self::QuorumCounter | Self::Claims => None,
        }
    }

    /// Picks a strategy that keeps the guarantee.
    pub(super) fn any_strategy(
        self,
        plan: &WorldPlan,
        home: RegionId,
        random: &mut Random,
    ) -> Strategy {
        let semi_sync = |followers| Acks::SemiSync(SemiSync { followers });
        let durable = random.pick([
            semi_sync(1),
            semi_sync(plan.regions / 2),
            semi_sync(2.min(plan.regions - 1)),
            Acks::Sync,
        ]);
        let any = random.pick([durable, Acks::Async]);
        let after_ms = random.pick([None, Some(500), Some(1_500), Some(1_500)]);
        let after_ms = after_ms.or(plan.outage.map(|_| 1_500));
        let led = |acks, failover_after_ms| {
            Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms, group: None })
        };
        let quorum = Strategy::Quorum(any_quorum(plan, random));
        match self {
            _ if plan.weakening == Some(Weakening::AsyncFailover) => led(Acks::Async, after_ms),
            Self::Failover | Self::FailoverCounter | Self::FailoverImmutable => {
                led(durable, after_ms)
            }
            Self::Switchover => led(any, None),
            Self::Quorum | Self::QuorumCounter => quorum,
            Self::Claims => Strategy::MultiLeader,
            Self::Changing | Self::ChangingCounter => random.pick([
                Strategy::MultiLeader,
                quorum,
                led(durable, after_ms),
                led(Acks::Async, after_ms),
            ]),
        }
    }

    /// Returns true if the fault model withdraws the table's promise after these incidents.
    pub(super) fn is_excused(self, incidents: Incidents) -> bool {
        match self {
            // A region that has forgotten a write no longer overlaps with those that have it.
            Self::Quorum | Self::QuorumCounter | Self::Claims => incidents.has_lost_copies,
            _ => incidents.has_undone_confirmed_write,
        }
    }

    /// Checks the calls on one key against the promise.
    pub(super) fn check(self, key: u64, timeline: &KeyTimeline) -> Result<(), Violation> {
        let (invariant, checked) = match self {
            Self::Failover | Self::FailoverCounter | Self::FailoverImmutable | Self::Switchover => {
                (Invariant::Linearizable, timeline.check_linearizable())
            }
            Self::QuorumCounter => (Invariant::Overlap, timeline.check_counted()),
            Self::Quorum => (Invariant::Overlap, timeline.check_regular()),
            Self::Claims => (Invariant::ClaimedOnce, timeline.check_claimed_once()),
            // The world itself checks their values against all changes.
            Self::Changing | Self::ChangingCounter => return Ok(()),
        };
        checked.map_err(|anomaly| invariant.violated(format!("{}/{key}: {anomaly}", self.name())))
    }
}

fn any_quorum(plan: &WorldPlan, random: &mut Random) -> Quorum {
    let n = plan.regions;
    // A write with one copy does not outlive a disk.
    let fewest = if plan.may_lose_data() { 2 } else { 1 };
    let w = random.pick([fewest, 2, n / 2 + 1, n]);
    let (w, r) =
        if plan.weakening == Some(Weakening::SmallQuorums) { (n - 1, 1) } else { (w, n - w + 1) };
    let has_numbers =
        |preset: &Preset| matches!(Quorum::preset(*preset, n), it if (it.w, it.r) == (w, r));
    let preset = Preset::ALL.into_iter().find(has_numbers);
    let is_ordered = plan.weakening != Some(Weakening::UnorderedWrites);
    Quorum { n, w, r, preset, is_ordered, is_changing: false }
}
