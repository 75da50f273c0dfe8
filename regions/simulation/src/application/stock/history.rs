//! The history lists every call on a bounded counter with its reply. It is checked once the regions agree.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tombolo_causality::CollectFew as _;
use tombolo_datatypes::Operation;
use tombolo_replication::request::{ErrorCode, Failure, RequestOutcome};

use super::SEASONAL;
use crate::application::json;
use crate::clients::short_key;
use crate::invariant::{Invariant, Violation};
use crate::survey::WorldSurvey;

/// What a client asks of one counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StockAction {
    /// Creates it with `stock` units above `floor`.
    Create {
        floor: i64,
        stock: i64,
    },
    Adjust(i64),
    Delete,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StockOutcome {
    /// The write is acknowledged, and has left a counter with this floor.
    Done(Option<i64>),
    /// The write never takes effect.
    Refused(ErrorCode),
    /// The write never takes effect, because another entry of its transaction was refused.
    Aborted,
    Unknown,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct StockCall {
    /// The number of the call. Numbers grow with time.
    pub(super) number: u64,
    /// The next number at the time of the reply.
    pub(super) ended: u64,
    pub(super) key: u64,
    pub(super) action: StockAction,
    pub(super) reply: StockOutcome,
}

#[derive(Debug, Default)]
pub(super) struct StockHistory(Vec<StockCall>);

impl StockAction {
    pub(super) fn operation(self) -> Operation {
        match self {
            Self::Create { floor, stock } => {
                Operation::Put(json(&format!(r#"{{"floor":{floor},"value":{}}}"#, floor + stock)))
            }
            Self::Adjust(by) => Operation::Increment(by),
            Self::Delete => Operation::Delete,
        }
    }
}

impl StockOutcome {
    /// Returns what `failure` means for the entry at place `at` of its call.
    pub(super) fn failed(failure: &Failure, at: usize) -> Self {
        match failure.outcome {
            RequestOutcome::AppliedLocally | RequestOutcome::Unknown => Self::Unknown,
            RequestOutcome::NotApplied if failure.index.is_some_and(|it| it != at) => Self::Aborted,
            RequestOutcome::NotApplied => Self::Refused(failure.code),
        }
    }
}

impl StockCall {
    /// Returns the amount of an adjustment, or 0.
    fn amount(&self) -> i64 {
        if let StockAction::Adjust(by) = self.action { by } else { 0 }
    }

    fn is_refused(&self) -> bool {
        matches!(self.reply, StockOutcome::Refused(_) | StockOutcome::Aborted)
    }

    /// Returns the number of changes that the members hold of it.
    fn changes(&self, survey: &WorldSurvey) -> usize {
        survey.applied.get(&(self.number, short_key(&self.key.to_string()))).copied().unwrap_or(0)
    }
}

impl StockHistory {
    pub(super) fn record(&mut self, entry: StockCall) {
        self.0.push(entry);
    }

    fn of(&self, key: u64) -> impl Iterator<Item = &StockCall> + Clone {
        self.0.iter().filter(move |entry| entry.key == key)
    }

    /// Checks the replies about `key`. Writes were acknowledged with `w` copies.
    pub(super) fn check(&self, key: u64, survey: &WorldSurvey, w: usize) -> Result<(), Violation> {
        if survey.has_partial_streams {
            return Ok(());
        }
        let keeps_writes = survey.regions_with_losses < w;
        for entry in self.of(key).filter(|entry| entry.amount() != 0) {
            let (invariant, changes) = match (entry.reply, entry.changes(survey)) {
                (_, changes @ 2..) => (Invariant::I3, changes),
                (StockOutcome::Done(_), 0) if keeps_writes => (Invariant::I1, 0),
                (StockOutcome::Refused(_) | StockOutcome::Aborted, 1) => (Invariant::I10, 1),
                _ => continue,
            };
            return Err(invariant.violated(format!("{changes} changes are of {entry:?}")));
        }
        let floors = self.floors(key);
        if key != SEASONAL && floors.len() > 1 && survey.regions_with_losses < 2 {
            let detail = format!("stock {key} was used with the floors {floors:?}");
            return Err(Invariant::ClaimedOnce.violated(detail));
        }
        for floor in floors.into_iter().filter(|_| keeps_writes && !survey.may_have_deficits) {
            self.check_sales(key, floor)?;
            if key != SEASONAL {
                self.check_refusals(key, floor, survey)?;
            }
        }
        Ok(())
    }

    /// Returns the floors that the acknowledged writes to `key` have shown.
    fn floors(&self, key: u64) -> BTreeSet<i64> {
        let floor = |entry: &StockCall| {
            if let StockOutcome::Done(floor) = entry.reply { floor } else { None }
        };
        self.of(key).filter_map(floor).collect_few()
    }

    /// Returns the stock that was created above `floor`.
    fn created(&self, key: u64, floor: i64) -> Result<i64, Violation> {
        let stock = |entry: &StockCall| match entry.action {
            StockAction::Create { floor: own, stock } if own == floor && !entry.is_refused() => {
                Some(stock)
            }
            _ => None,
        };
        self.of(key).find_map(stock).ok_or_else(|| {
            Invariant::I10.violated(format!("stock {key} has the refused floor {floor}"))
        })
    }

    /// Checks that at no time more was acknowledged as sold than had been created or sent to be added.
    fn check_sales(&self, key: u64, floor: i64) -> Result<(), Violation> {
        let created = self.created(key, floor)?;
        let is_done = |entry: &StockCall| entry.reply == StockOutcome::Done(Some(floor));
        let added = self.of(key).filter(|it| it.amount() > 0);
        let added = added.filter(|it| is_done(it) || it.reply == StockOutcome::Unknown);
        let mut sold = 0;
        for sale in self.of(key).filter(|it| it.amount() < 0 && is_done(it)) {
            sold -= sale.amount();
            let added = added.clone().filter(|it| it.number < sale.ended).map(StockCall::amount);
            let stock = created + added.sum::<i64>();
            if sold > stock {
                let detail = format!("{sold} of {stock} are sold with {sale:?}");
                return Err(Invariant::Floor.violated(detail));
            }
        }
        Ok(())
    }

    /// Checks that the cluster may have had too little during each call that was refused as `below_floor`.
    fn check_refusals(&self, key: u64, floor: i64, survey: &WorldSurvey) -> Result<(), Violation> {
        let created = self.created(key, floor)?;
        for refused in
            self.of(key).filter(|it| it.reply == StockOutcome::Refused(ErrorCode::BelowFloor))
        {
            let counts = |entry: &&StockCall| match entry.reply {
                StockOutcome::Done(_) if entry.amount() > 0 => entry.ended < refused.number,
                _ if entry.amount() > 0 || entry.is_refused() => false,
                // A sale may have counted before it was lost.
                _ => {
                    entry.number < refused.ended
                        && (entry.changes(survey) > 0 || survey.regions_with_losses > 0)
                }
            };
            let least = created + self.of(key).filter(counts).map(StockCall::amount).sum::<i64>();
            if least + refused.amount() >= 0 {
                let detail = format!("the cluster had {least} or more during {refused:?}");
                return Err(Invariant::Sellable.violated(detail));
            }
        }
        Ok(())
    }

    /// Returns the units that may be left above `floor`: one number, unless an unanswered adjustment may
    /// belong to another creation.
    pub(super) fn left(
        &self,
        key: u64,
        floor: i64,
        survey: &WorldSurvey,
    ) -> Result<RangeInclusive<i64>, Violation> {
        let created = self.created(key, floor)?;
        let is_only_creation = key != SEASONAL && survey.regions_with_losses < 2;
        let mut least = created;
        let mut most = created;
        for entry in self.of(key).filter(|entry| entry.changes(survey) > 0) {
            let by = entry.amount();
            if is_only_creation || entry.reply == StockOutcome::Done(Some(floor)) {
                (least, most) = (least + by, most + by);
            } else if entry.reply == StockOutcome::Unknown {
                (least, most) = (least + by.min(0), most + by.max(0));
            }
        }
        Ok(least..=most)
    }

    /// Returns the floor that `key` must have in the end, if a client was told one and nobody deletes it.
    pub(super) fn lasting_floor(&self, key: u64, survey: &WorldSurvey) -> Option<i64> {
        self.floors(key)
            .first()
            .copied()
            .filter(|_| key != SEASONAL && survey.regions_with_losses < 2)
    }
}
