//! A basket expires, and then all regions add to it at once. Some may have collected it by then.
//!
//! It must hold every acknowledged addition once, and nothing of the old basket.

use core::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::sleep;
use tombolo_datatypes::{DataType, Fields, Operation};
use tombolo_replication::request::{Guarantees, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Consistency, Schema, Strategy};
use tombolo_resolvers::ResolverKind;

use super::{Application, json, values, write};
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

const BASKETS: &str = "baskets";
const FIELDS: &str = r#"{"/count":{"type":"counter"},"/by/regions":{"type":"set"}}"#;

impl Application<'_> {
    pub(super) async fn refill_baskets(self) -> Result<(), Violation> {
        let plan = &self.0.plan;
        let mut random = Random::new(plan.seed ^ 0xba5c_e750);
        let Ok(fields) = Fields::parse(FIELDS) else { unreachable!("a constant") };
        let schema = Schema { fields, conflict_retention_s: Some(1), ..Schema::default() };
        let documents = (DataType::Document, ResolverKind::Merge);
        self.define(BASKETS, documents, (Strategy::MultiLeader, schema), &mut random).await?;
        let mut baskets = Vec::new();
        while !self.0.is_healed() {
            let key = self.0.next_number();
            let is_everywhere = self.put_old_basket(random.index(plan.regions), key).await;
            sleep(Duration::from_millis(1_000 + random.below(2_000))).await;
            if is_everywhere {
                let added = (0..plan.regions).map(|region| self.add_to_basket(region, key));
                let acknowledged: Vec<_> = join_all(added).await.into_iter().flatten().collect();
                baskets.push((key, acknowledged));
            }
        }
        let survey = self.0.wait_until_quiet().await?;
        if survey.regions_with_losses == 0 {
            for (key, acknowledged) in baskets {
                let checked = self.check_basket(random.index(plan.regions), key, &acknowledged);
                // By a wrong clock the old basket is still alive, and an addition expires with it.
                checked.await.or_else(|it| self.0.excuse(it, survey.incidents.has_wrong_clock))?;
            }
        }
        Ok(())
    }

    /// Returns true if all regions have it. One that lacks it would create another basket, which keeps it alive.
    async fn put_old_basket(self, region: RegionIndex, key: u64) -> bool {
        let old = write(BASKETS, key, Operation::Put(json(r#"{"count":100}"#)));
        let guarantees = Guarantees { w: Some(self.0.plan.regions), ..Guarantees::default() };
        let options = WriteOptions { guarantees, ..WriteOptions::default() };
        let written = self.write_one(region, ItemWrite { ttl: Ttl::After(1), ..old }, options);
        matches!(written.await, Some(Ok(_)))
    }

    /// Returns the region if it acknowledges the write.
    async fn add_to_basket(self, region: RegionIndex, key: u64) -> Option<RegionIndex> {
        let patch = format!(r#"{{"increment":{{"/count":1}},"add":{{"/by/regions":[{region}]}}}}"#);
        let addition = write(BASKETS, key, Operation::Patch(json(&patch)));
        let written = self.write_one(region, addition, WriteOptions::default()).await;
        matches!(written, Some(Ok(_))).then_some(region)
    }

    async fn check_basket(
        self,
        region: RegionIndex,
        key: u64,
        acknowledged: &[RegionIndex],
    ) -> Result<(), Violation> {
        let basket = loop {
            match self.get(region, BASKETS, key, Consistency::Eventual).await {
                Some(Ok(item)) => break values(&item).pop().unwrap_or_default(),
                _ => self.0.wait_to_retry(BASKETS, region).await?,
            }
        };
        let authors = basket["by"]["regions"].as_array().cloned().unwrap_or_default();
        let detail = format!("basket {key} is {basket} after additions by {acknowledged:?}");
        if !acknowledged.iter().all(|author| authors.contains(&Value::from(*author))) {
            return Err(Invariant::I1.violated(detail));
        }
        if basket["count"].as_u64().unwrap_or(0) != authors.len() as u64 {
            return Err(Invariant::I3.violated(detail));
        }
        if authors.len() > 1 {
            self.0.record_path(PathKind::ExpiredMerged);
        }
        Ok(())
    }
}
