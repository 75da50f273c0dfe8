//! All regions but one go down, and an operator promotes the survivor as the manual says.
//!
//! ```text
//! mend ─▶ kill the others ─▶ promote ─▶ define a table ─▶ start the others, one after the other
//! ```
//!
//! The promotion must name exactly the absent voters, or change nothing if a majority is left. The survivor
//! must then agree on a table, and the others must follow it when they return. Clients go on throughout.
//!
//! No other fault occurs meanwhile, and the survivor has every agreed change. Otherwise both sides could have
//! decided without knowing of each other, which no promotion prevents.

use tombolo_causality::{RegionId, Session};
use tombolo_datatypes::DataType;
use tombolo_region::{AgreementReport, MemberError};
use tombolo_replication::Consistency;
use tombolo_resolvers::ResolverKind;

use super::World;
use crate::clients::multi_leader_table;
use crate::coverage::PathKind;
use crate::events::ObservedEvent;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::ProcessState;
use crate::request::{ClientOperation, Request};
use crate::scheduled_event::ScheduledEvent;

/// The client id of the operator's definitions. The world looks at the catalog, not at the answers.
pub(super) const PROMOTER: usize = usize::MAX - 2;

/// The interval at which the operator looks, in µs.
const POLL_US: u64 = 250_000;

/// The time for which the cluster is whole before the others go down. Calls in flight end meanwhile.
const WHOLE_US: u64 = 2_000_000;

/// The time that the survivor gets for a promotion or a definition, and another region for its return.
const PHASE_US_MAX: u64 = 30_000_000;

#[derive(Debug)]
pub(super) struct Promotion {
    survivor: RegionIndex,
    /// The sites that go down, or are yet to return. The last returns first.
    others: Vec<RegionIndex>,
    phase: PromotionPhase,
    since_us: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum PromotionPhase {
    Mending,
    /// The promotion must name these regions.
    Promoting(Vec<RegionId>),
    Defining(String),
    Returning,
}

impl World {
    /// Begins a promotion of `survivor`. The other regions go down, and the witness if it `fails_too`.
    pub(super) fn begin_promotion(&mut self, survivor: RegionIndex, fails_too: bool) -> bool {
        let is_troubled = self.has_pending_copy()
            || !self.kept_down.is_empty()
            || !self.forks.is_empty()
            || (0..self.regions.len()).any(|region| self.has_duplicate(region));
        if self.promotion.is_some() || self.workload.is_none() || is_troubled {
            return false;
        }
        self.calm_network();
        self.mend();
        let sites = if fails_too { self.sites() } else { self.regions.len() };
        let others = (0..sites).rev().filter(|site| *site != survivor).collect();
        let phase = PromotionPhase::Mending;
        let since_us = self.env.now_us;
        self.promotion = Some(Promotion { survivor, others, phase, since_us });
        self.env.queue.schedule(since_us, ScheduledEvent::Promotion);
        true
    }

    /// Returns true while the other operator must not begin a call.
    pub(super) fn is_promotion_near(&self) -> bool {
        self.promotion.as_ref().is_some_and(|promotion| promotion.phase == PromotionPhase::Mending)
    }

    pub(super) fn advance_promotion(&mut self) {
        let Some(mut promotion) = self.promotion.take() else { return };
        let before = promotion.phase.clone();
        match &before {
            PromotionPhase::Mending if self.healed => return self.end_promotion(),
            PromotionPhase::Mending => self.take_down(&mut promotion),
            PromotionPhase::Promoting(_) => {}
            PromotionPhase::Defining(table) => self.define_on_survivor(&mut promotion, table),
            PromotionPhase::Returning => {
                let Some(site) = promotion.others.last().copied() else {
                    return self.end_promotion();
                };
                self.let_start(site);
                let leader =
                    |site| self.agreement_of(site).and_then(|it| Some((it.leader?, it.term)));
                if leader(site).is_some() && leader(site) == leader(promotion.survivor) {
                    promotion.others.pop();
                    promotion.since_us = self.env.now_us;
                }
            }
        }
        if promotion.phase != before {
            promotion.since_us = self.env.now_us;
        } else if self.env.now_us > promotion.since_us + PHASE_US_MAX {
            let detail = format!("{promotion:?} did not finish: {}", self.describe_regions());
            self.env.violations.push(Invariant::Majority.violated(detail));
        }
        self.promotion = Some(promotion);
        self.env.queue.schedule(self.env.now_us + POLL_US, ScheduledEvent::Promotion);
    }

    /// Finishes the upgrade, which has waited if the world healed meanwhile.
    fn end_promotion(&mut self) {
        if self.healed {
            (0..self.regions.len()).for_each(|region| self.finish_upgrade(region));
        }
    }

    fn agreement_of(&self, site: RegionIndex) -> Option<AgreementReport> {
        match self.regions.get(site) {
            Some(region) => region.open().map(|region| region.cluster().agreement()),
            None => self.witness.as_ref()?.agreement(),
        }
    }

    /// Kills the others and promotes the survivor, once the cluster has been whole for a while.
    fn take_down(&mut self, promotion: &mut Promotion) {
        // An earlier fault may still be waiting to strike.
        let now = Some(self.handles.wire.at(self.env.now_us));
        let mut regions = self.regions.iter();
        let is_sound =
            regions.all(|it| !it.disk_is_bad && it.hardware.disk_hangs_until.get() < now);
        let whole_us =
            if is_sound && self.is_whole() { self.disturbed_us } else { self.env.now_us };
        promotion.since_us = promotion.since_us.max(whole_us);
        let agreed = |region| {
            let vector = self.env.oracle.promised(region).iter();
            vector.filter(|(replica, _)| replica.is_agreed()).collect::<Vec<_>>()
        };
        let has_all =
            (0..self.regions.len()).all(|other| agreed(other) == agreed(promotion.survivor));
        let ProcessState::Open(machine, opened) = &self.regions[promotion.survivor].state else {
            return;
        };
        if !has_all || self.env.now_us < promotion.since_us + WHOLE_US {
            return;
        }
        let name = |site: &RegionIndex| self.env.names.get(*site).copied().or(self.env.witness);
        let mut absent: Vec<_> = promotion.others.iter().filter_map(name).collect();
        absent.sort_unstable();
        let voters = opened.region.cluster().agreement().voters;
        if 2 * voters.iter().filter(|voter| !absent.contains(voter)).count() > voters.len() {
            absent.clear();
        }
        let survivor = opened.region.clone();
        let events = self.handles.events.clone();
        let pause = core::time::Duration::from_millis(self.env.plan.tuning.silence_ms_max);
        machine.run(async move {
            // The operator first makes sure that the others are down.
            tokio::time::sleep(pause).await;
            events.push(ObservedEvent::Promoted(survivor.cluster().promote().await));
        });
        for site in &promotion.others {
            let is_power_cut = self.env.random.one_in(2);
            self.keep_down(*site, is_power_cut);
        }
        promotion.phase = PromotionPhase::Promoting(absent);
    }

    pub(super) fn on_promoted(&mut self, mut result: Result<Vec<RegionId>, MemberError>) {
        self.env.log(|| format!("the promotion ends with {result:?}"));
        let Some(promotion) = &mut self.promotion else { return };
        let PromotionPhase::Promoting(absent) = &promotion.phase else { return };
        if let Ok(left_out) = &mut result {
            left_out.sort_unstable();
        }
        if result.as_ref().ok() != Some(absent) {
            let detail = format!("a promotion returned {result:?}, expected {absent:?}");
            return self.env.violations.push(Invariant::Majority.violated(detail));
        }
        let path = if absent.is_empty() { PathKind::PromotionNeedless } else { PathKind::Promoted };
        self.env.record_path(path);
        promotion.phase = PromotionPhase::Defining(format!("promoted_{}", self.env.now_ms()));
    }

    fn define_on_survivor(&mut self, promotion: &mut Promotion, table: &str) {
        let view = self.regions[promotion.survivor].view();
        if view.is_some_and(|view| view.catalog().by_name(table).is_some()) {
            promotion.phase = PromotionPhase::Returning;
        } else if let Some(command) =
            multi_leader_table(table, DataType::Counter, ResolverKind::Merge)
        {
            let request = Request {
                client: PROMOTER,
                number: self.env.now_us,
                session: Session::new(),
                consistency: Consistency::Eventual,
                wait_ms: 0,
                kind: ClientOperation::ClusterCommand(command),
            };
            self.dispatch(promotion.survivor, request);
        }
    }
}
