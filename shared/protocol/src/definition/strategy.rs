//! Version 2 of a definition appends the settings of its strategy and its reign.

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_replication::{
    Acks, Holder, LeaderFollower, Membership, Quorum, Redundancy, Reign, ReignEnd, SemiSync,
    Strategy, TableDefinition, Takeover,
};

use crate::rules::{FormatViolation, ascending, require};

const WHAT: &str = "definition";

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum StrategyV2 {
    MultiLeader,
    LeaderFollower(RegionId, AcksV2, Option<u64>),
    Quorum(usize, usize, usize, bool),
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum AcksV2 {
    Async,
    SemiSync(usize),
    Sync,
}

#[derive(Serialize, Deserialize)]
enum PhaseV2 {
    Serving,
    First,
    Planned,
    Unplanned,
    Forced,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ReignV2 {
    epoch: u32,
    phase: PhaseV2,
    holder: Option<(ReplicaId, u32, usize, usize, bool)>,
    deposed: Vec<RegionId>,
    ends: Vec<(u32, ReplicaId, u64, Option<Dot>)>,
}

pub(super) fn encode(table: &TableDefinition) -> Result<(StrategyV2, ReignV2), FormatViolation> {
    let strategy = table.shape.strategy;
    let reign = &table.reign;
    check(strategy, reign)?;
    Ok((strategy.into(), reign.into()))
}

pub(super) fn decode(
    (strategy, reign): (StrategyV2, ReignV2),
) -> Result<(Strategy, Reign), FormatViolation> {
    ascending("deposed regions", &reign.deposed)?;
    let (strategy, reign) = (strategy.into(), reign.into());
    check(strategy, &reign)?;
    Ok((strategy, reign))
}

fn counts(some: usize, all: usize) -> Result<(), FormatViolation> {
    require(WHAT, (1..=all).contains(&some) && all <= Membership::MEMBERS_MAX)
}

fn check(strategy: Strategy, reign: &Reign) -> Result<(), FormatViolation> {
    if let Some(Holder { redundancy, .. }) = reign.holder {
        counts(redundancy.copies, redundancy.members)?;
    }
    check_strategy(strategy)
}

pub(super) fn check_strategy(strategy: Strategy) -> Result<(), FormatViolation> {
    match strategy {
        Strategy::Quorum(Quorum { n, w, r, .. }) => counts(w, n).and(counts(r, n)),
        Strategy::LeaderFollower(LeaderFollower { acks: Acks::SemiSync(acks), .. }) => {
            counts(acks.followers, Membership::MEMBERS_MAX)
        }
        Strategy::LeaderFollower(_) | Strategy::MultiLeader => Ok(()),
    }
}

impl From<Strategy> for StrategyV2 {
    fn from(strategy: Strategy) -> Self {
        match strategy {
            Strategy::MultiLeader => Self::MultiLeader,
            Strategy::Quorum(Quorum { n, w, r, is_ordered, .. }) => {
                Self::Quorum(n, w, r, is_ordered)
            }
            Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms, .. }) => {
                let acks = match acks {
                    Acks::Async => AcksV2::Async,
                    Acks::SemiSync(SemiSync { followers }) => AcksV2::SemiSync(followers),
                    Acks::Sync => AcksV2::Sync,
                };
                Self::LeaderFollower(home, acks, failover_after_ms)
            }
        }
    }
}

impl From<StrategyV2> for Strategy {
    fn from(wire: StrategyV2) -> Self {
        match wire {
            StrategyV2::MultiLeader => Self::MultiLeader,
            StrategyV2::Quorum(n, w, r, is_ordered) => {
                Self::Quorum(Quorum { n, w, r, is_ordered, preset: None, is_changing: false })
            }
            StrategyV2::LeaderFollower(home, acks, failover_after_ms) => {
                let acks = match acks {
                    AcksV2::Async => Acks::Async,
                    AcksV2::SemiSync(followers) => Acks::SemiSync(SemiSync { followers }),
                    AcksV2::Sync => Acks::Sync,
                };
                Self::LeaderFollower(LeaderFollower { home, acks, failover_after_ms, group: None })
            }
        }
    }
}

impl From<&Reign> for ReignV2 {
    fn from(reign: &Reign) -> Self {
        let phase = match reign.takeover {
            None => PhaseV2::Serving,
            Some(Takeover::First) => PhaseV2::First,
            Some(Takeover::Planned) => PhaseV2::Planned,
            Some(Takeover::Unplanned) => PhaseV2::Unplanned,
            Some(Takeover::Forced) => PhaseV2::Forced,
        };
        let holder =
            reign.holder.map(|Holder { replica, epoch, redundancy, survives_failover }| {
                (replica, epoch, redundancy.copies, redundancy.members, survives_failover)
            });
        let ends =
            reign.ends.iter().map(|end| (end.epoch, end.replica, end.accepted, end.fenced_by));
        let deposed = reign.deposed.iter().copied().collect();
        Self { epoch: reign.epoch, phase, holder, deposed, ends: ends.collect() }
    }
}

impl From<ReignV2> for Reign {
    fn from(wire: ReignV2) -> Self {
        let takeover = match wire.phase {
            PhaseV2::Serving => None,
            PhaseV2::First => Some(Takeover::First),
            PhaseV2::Planned => Some(Takeover::Planned),
            PhaseV2::Unplanned => Some(Takeover::Unplanned),
            PhaseV2::Forced => Some(Takeover::Forced),
        };
        let holder = wire.holder.map(|(replica, epoch, copies, members, survives_failover)| {
            Holder { replica, epoch, redundancy: Redundancy { copies, members }, survives_failover }
        });
        let end = |(epoch, replica, accepted, fenced_by)| ReignEnd {
            epoch,
            replica,
            accepted,
            fenced_by,
            cut: None,
        };
        let ends = wire.ends.into_iter().map(end).collect();
        Self {
            epoch: wire.epoch,
            takeover,
            holder,
            deposed: wire.deposed.into_iter().collect(),
            ends,
            forgotten: 0,
        }
    }
}
