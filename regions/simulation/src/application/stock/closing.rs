//! After healing the transfers stop, each counter is exact, and one region can sell all that is left.

use tombolo_replication::request::{ErrorCode, Guarantees};

use super::history::{StockAction, StockOutcome};
use super::{CallForm, KEYS, STOCK, Shop, value_of};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::survey::WorldSurvey;

/// A counter as a region shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Shown {
    floor: i64,
    /// The units above the floor.
    left: i64,
}

impl Shop<'_> {
    pub(super) async fn close(&self, random: &mut Random) -> Result<(), Violation> {
        let survey = self.application.0.wait_until_quiet().await?;
        let mut counters = Vec::new();
        for key in 0..KEYS {
            self.history.borrow().check(key, &survey, self.w)?;
            for region in &survey.members {
                let shown = self.read(*region, key).await?;
                self.check_value(key, shown, &survey)?;
                self.check_deficit(key, shown, &survey, *region)?;
            }
            let region = random.pick(&survey.members);
            counters.extend(self.read(region, key).await?.map(|shown| (key, region, shown)));
        }
        for (key, region, _) in counters.into_iter().filter(|(.., shown)| shown.left >= 0) {
            self.sell_out(region, key, random).await?;
        }
        Ok(())
    }

    /// Reads a counter, and checks that its shares add up.
    async fn read(&self, region: RegionIndex, key: u64) -> Result<Option<Shown>, Violation> {
        let item = loop {
            let read = self.application.call(region, async move |client| {
                client.get(STOCK, &short_key(&key.to_string()), None, Guarantees::default()).await
            });
            match read.await {
                Some(Ok(found)) => break found.item,
                _ => self.application.0.wait_to_retry(STOCK, region).await?,
            }
        };
        match (value_of(&item), &item.bounds) {
            (None, None) => Ok(None),
            (Some(value), Some(it)) if value == it.floor + it.shares.values().sum::<i64>() => {
                Ok(Some(Shown { floor: it.floor, left: value - it.floor }))
            }
            _ => Err(Invariant::Floor.violated(format!("the shares do not add up in {item:?}"))),
        }
    }

    fn check_value(
        &self,
        key: u64,
        shown: Option<Shown>,
        survey: &WorldSurvey,
    ) -> Result<(), Violation> {
        if survey.has_partial_streams {
            return Ok(());
        }
        let history = self.history.borrow();
        if let Some(floor) = history.lasting_floor(key, survey)
            && shown.is_none_or(|shown| shown.floor != floor)
        {
            let detail = format!("stock {key} had the floor {floor}, and ends as {shown:?}");
            return Err(Invariant::ClaimedOnce.violated(detail));
        }
        let Some(Shown { floor, left }) = shown else { return Ok(()) };
        let expected = history.left(key, floor, survey)?;
        if !expected.contains(&left) {
            let detail = format!("stock {key} has {left} above {floor}, expected {expected:?}");
            return Err(Invariant::I3.violated(detail));
        }
        Ok(())
    }

    /// Checks that `region` reports exactly the units that a counter lacks.
    fn check_deficit(
        &self,
        key: u64,
        shown: Option<Shown>,
        survey: &WorldSurvey,
        region: RegionIndex,
    ) -> Result<(), Violation> {
        let lacking = shown.map_or(0, |shown| shown.left.min(0).unsigned_abs());
        let reported = survey.deficits.get(&(region, short_key(&key.to_string())));
        if reported.copied().unwrap_or(0) != lacking {
            let detail =
                format!("stock {key} lacks {lacking}, region {region} reports {reported:?}");
            return Err(Invariant::Floor.violated(detail));
        }
        if lacking > 0 {
            self.application.0.record_path(PathKind::DeficitReported);
        }
        Ok(())
    }

    /// Sells all units in `region`, and is refused the next one. It then restocks, so that the world's idle
    /// check meets shares that could move.
    async fn sell_out(
        &self,
        region: RegionIndex,
        key: u64,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let guarantees = Guarantees { w: Some(1), ..Guarantees::default() };
        while let Some(Shown { left, .. }) = self.read(region, key).await? {
            let wanted = random.pick([left, left / 2]).max(1);
            let sale = [(key, StockAction::Adjust(-wanted))];
            match (self.send(region, CallForm::Single, &sale, guarantees).await[0], left) {
                (StockOutcome::Done(_), 1..) => {}
                (StockOutcome::Refused(ErrorCode::BelowFloor), 0) => break,
                // A counter with many accounts fills a simulated layer by itself.
                (StockOutcome::Refused(ErrorCode::Overloaded), _) => {
                    self.application.0.wait_to_retry(STOCK, region).await?;
                }
                (reply, _) => {
                    let detail = format!(
                        "region {region} answers {reply:?} for {wanted} of {left} in {key}"
                    );
                    let invariant = if left > 0 { Invariant::Sellable } else { Invariant::Floor };
                    return Err(invariant.violated(detail));
                }
            }
        }
        self.application.0.record_path(PathKind::SoldOut);
        let restock = [(key, StockAction::Adjust(random.pick([1, 2, 50])))];
        self.send(region, CallForm::Single, &restock, guarantees).await;
        Ok(())
    }
}
