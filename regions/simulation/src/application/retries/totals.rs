//! After healing, each region's totals, less the doubles that it reports, must count every key once.
//!
//! A right total could hide two wrong reports that cancel out, so each key is judged by itself. The oracle tells
//! which attempts took effect. A region may miss a double only if a state transfer may have brought it one of the
//! attempts, or a wrong clock has stamped them further apart than a key lives. If the attempts have divided a batch
//! differently, one region's report is enough.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_replication::anomaly::{Anomaly, Double};
use tombolo_replication::idempotency::{BatchPlace, LedgerLimits};
use tombolo_replication::request::Item;
use tombolo_replication::{Consistency, ItemKey};

use super::request::{Entry, KeyedRequest};
use super::{KEYS, Retries, Table};
use crate::application::values;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::oracle::CountedWrite;

/// One entry of a request, with the attempts that have changed its item.
struct Effect<'a> {
    request: &'a KeyedRequest,
    entry: &'a Entry,
    counted: Vec<&'a CountedWrite>,
}

/// The attempts beyond the first that have changed an item, as one region knows them.
struct Excess {
    reported: i128,
    /// The attempts that the region may miss.
    excepted: i128,
}

impl Retries<'_> {
    pub(super) async fn check_totals(&self, requests: &[KeyedRequest]) -> Result<(), Violation> {
        let workload = self.application.0;
        let survey = workload.wait_until_quiet().await?;
        // A region that has lost its disk has lost its keys and its reports too.
        if survey.regions_with_losses > 0 {
            return Ok(());
        }
        for _ in requests.iter().filter(|request| request.regions().len() > 1) {
            workload.record_path(PathKind::RetriedElsewhere);
        }
        let mut anomalies = BTreeMap::new();
        for region in &survey.members {
            anomalies.insert(*region, self.anomalies(*region).await?);
        }
        for (table, key) in Table::all().flat_map(|table| (0..KEYS).map(move |key| (table, key))) {
            let id = self.read(0, table, key).await?.id;
            let effects = effects_on(requests, (table, key), &id, &survey.counted);
            for effect in &effects {
                self.check_count(effect)?;
                effect.check_some_report(anomalies.values().flatten())?;
            }
            for (region, anomalies) in &mut anomalies {
                let item = self.read(*region, table, key).await?;
                self.check_item(*region, table, &item, &effects, anomalies)?;
            }
        }
        for (region, unexplained) in anomalies {
            if let Some(anomaly) = unexplained.first() {
                let name = workload.names[region];
                let detail = format!("{name} reports {anomaly:?}, which no double explains");
                return Err(Invariant::Totals.violated(detail));
            }
        }
        Ok(())
    }

    /// Checks that an entry has counted if it was acknowledged, and more than once only where the rules allow that.
    fn check_count(&self, effect: &Effect<'_>) -> Result<(), Violation> {
        let workload = self.application.0;
        let Effect { request, entry, counted } = effect;
        if entry.is_acknowledged && counted.is_empty() {
            return Err(Invariant::I1.violated(format!("{} is lost", effect.describe())));
        }
        let regions = request.regions();
        let epochs: BTreeSet<_> = counted.iter().map(|write| write.epoch).collect();
        let (count_max, rule) = if !entry.table.has_home() {
            (regions.len(), "once for each region that was asked")
        } else if self.home_policy.may_merge_stranded_writes() {
            (epochs.len(), "once in each epoch")
        } else {
            (1, "once")
        };
        if counted.len() > count_max {
            let detail = format!("{} may count only {rule}", effect.describe());
            return Err(Invariant::I3.violated(detail));
        }

        let is_retried_in_place = regions.len() == 1 && request.attempts.len() > 1;
        let asked = workload.names[request.attempts[0]];
        let is_forwarded = counted.iter().any(|write| write.dot.replica.region != asked);
        if !entry.table.has_home() && is_retried_in_place && is_forwarded {
            workload.record_path(PathKind::ForwardedKeyRetried);
        }
        if entry.table.has_home() && counted.len() > 1 {
            workload.record_path(PathKind::DoubledAcrossFailover);
        }
        Ok(())
    }

    /// Checks the totals of `item` in `region`. It removes the anomalies that the item's doubles explain.
    fn check_item(
        &self,
        region: RegionIndex,
        table: Table,
        item: &Item,
        effects: &[Effect<'_>],
        anomalies: &mut Vec<Anomaly>,
    ) -> Result<(), Violation> {
        let excess = |effect| self.take_report(region, effect, anomalies);
        let excesses = effects.iter().map(excess).collect::<Result<Vec<_>, _>>()?;
        let value = values(item).pop().unwrap_or_default();
        for pointer in table.pointers() {
            let total = value.pointer(pointer).and_then(serde_json::Value::as_i64).unwrap_or(0);
            let mut distinct = i128::from(if table == Table::Stock { self.stock } else { 0 });
            let mut reported = 0;
            let mut excepted = 0;
            for (effect, excess) in effects.iter().zip(&excesses) {
                let amount = i128::from(effect.entry.amounts.get(pointer).copied().unwrap_or(0));
                distinct += if effect.counted.is_empty() { 0 } else { amount };
                reported += excess.reported * amount;
                excepted += excess.excepted * amount;
            }
            if i128::from(total) - reported - excepted != distinct {
                let name = self.application.0.names[region];
                return Err(Invariant::Totals.violated(format!(
                    "{name} shows {total} in {}/{}{pointer} with doubles of {reported}, and {excepted} more \
                     are excepted, but the distinct keys add up to {distinct}",
                    table.name(),
                    item.id.key.as_str(),
                )));
            }
        }
        Ok(())
    }

    /// Removes the anomaly of `effect` from those of `region`, and checks its amounts.
    fn take_report(
        &self,
        region: RegionIndex,
        effect: &Effect<'_>,
        anomalies: &mut Vec<Anomaly>,
    ) -> Result<Excess, Violation> {
        let workload = self.application.0;
        let extra: i128 = effect.counted.iter().skip(1).map(|_| 1).sum();
        if extra == 0 {
            return Ok(Excess { reported: 0, excepted: 0 });
        }
        let place = anomalies.iter().position(|anomaly| effect.is_reported_by(anomaly));
        let anomaly = place.map(|place| anomalies.remove(place));
        let amounts = anomaly.as_ref().and_then(Anomaly::double).map(Double::amounts);
        // After a state transfer, a region may know a double but not its amounts.
        let amounts = amounts.filter(|amounts| !amounts.is_empty());
        let is_excused = effect.counted.iter().any(|it| it.transferred_to.contains(&region))
            || effect.is_misdated();
        let fewest = if is_excused || effect.is_divided() { 0 } else { extra };
        let Some(reported) = (fewest..=extra).find(|times| effect.report(*times) == amounts) else {
            return Err(Invariant::Totals.violated(format!(
                "{} reports {amounts:?} in place of {:?} for {}",
                workload.names[region],
                effect.report(extra),
                effect.describe(),
            )));
        };
        if reported == extra {
            workload.record_path(PathKind::DoubleReported);
        } else if is_excused {
            workload.record_path(PathKind::DoubleExcepted);
        }
        Ok(Excess { reported, excepted: extra - reported })
    }

    async fn read(&self, region: RegionIndex, table: Table, key: u64) -> Result<Item, Violation> {
        loop {
            match self.application.get(region, table.name(), key, Consistency::Eventual).await {
                Some(Ok(item)) => return Ok(item),
                _ => self.application.0.wait_to_retry(table.name(), region).await?,
            }
        }
    }

    async fn anomalies(&self, region: RegionIndex) -> Result<Vec<Anomaly>, Violation> {
        loop {
            match self.application.in_process(region, async |api| api.region.anomalies()).await {
                Some(anomalies) => return Ok(anomalies),
                None => self.application.0.wait_to_retry(Table::Counters.name(), region).await?,
            }
        }
    }
}

impl Effect<'_> {
    /// Returns true if its attempts have divided their batch into changes at different entries.
    fn is_divided(&self) -> bool {
        self.counted.windows(2).any(|pair| pair[0].entries != pair[1].entries)
    }

    /// Returns true if its attempts look like two uses of one key. The world checks that no majority knew better.
    fn is_misdated(&self) -> bool {
        let stamps_ms = || self.counted.iter().map(|write| write.stamp_ms);
        let bounds_ms = stamps_ms().min().zip(stamps_ms().max());
        bounds_ms
            .is_some_and(|(first_ms, last_ms)| last_ms - first_ms > LedgerLimits::default().ttl_ms)
    }

    /// Checks that the `anomalies` of all regions have the double of a divided batch, unless a transfer may hide it.
    fn check_some_report<'a>(
        &self,
        mut anomalies: impl Iterator<Item = &'a Anomaly>,
    ) -> Result<(), Violation> {
        // An earlier release does not record where a change lies in its batch.
        let is_traceable = |write: &CountedWrite| {
            write.transferred_to.is_empty() && write.protocol >= BatchPlace::PROTOCOL_MIN
        };
        let is_due = self.is_divided()
            && !self.is_misdated()
            && self.counted.iter().all(|it| is_traceable(it));
        if is_due && !anomalies.any(|anomaly| self.is_reported_by(anomaly)) {
            let detail = format!("no region reports the double of {}", self.describe());
            return Err(Invariant::Totals.violated(detail));
        }
        Ok(())
    }

    fn is_reported_by(&self, anomaly: &Anomaly) -> bool {
        let Some(double) = anomaly.double() else { return false };
        let is_counted =
            |dot| self.counted.iter().any(|it| it.item == anomaly.item && it.dot == dot);
        double.attempts().iter().all(|attempt| is_counted(attempt.dot))
    }

    /// Returns the amounts that report `extra` attempts beyond the first, or `None` if there is nothing to report.
    fn report(&self, extra: i128) -> Option<BTreeMap<String, i128>> {
        let amounts = self.entry.amounts.iter();
        let amounts = amounts.map(|(pointer, by)| ((*pointer).to_owned(), extra * i128::from(*by)));
        (extra > 0).then(|| amounts.collect())
    }

    fn describe(&self) -> String {
        let KeyedRequest { number, attempts, .. } = self.request;
        let Entry { table, key, .. } = self.entry;
        let dots: Vec<_> = self.counted.iter().map(|write| write.dot.to_string()).collect();
        format!(
            "key {number} on {}/{key} (sent to the regions {attempts:?}, counted as {dots:?})",
            table.name()
        )
    }
}

/// Returns the entries that name an item, each with its counted attempts. `id` is the same item as the regions know it.
fn effects_on<'a>(
    requests: &'a [KeyedRequest],
    (table, key): (Table, u64),
    id: &ItemKey,
    counted: &'a [CountedWrite],
) -> Vec<Effect<'a>> {
    let effect = |request: &'a KeyedRequest| {
        let entry = request.entries.iter().find(|it| it.table == table && it.key == key)?;
        let counted = counted.iter().filter(|it| it.request == request.number && it.item == *id);
        Some(Effect { request, entry, counted: counted.collect() })
    };
    requests.iter().filter_map(effect).collect()
}
