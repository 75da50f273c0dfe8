//! Clients write each form in all regions at once, and then once more, at about the time of its pruning.
//!
//! Every conflict must end. No acknowledged field may go with it, and no deleted form may return.

use core::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;
use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::request::WriteOptions;
use tombolo_replication::{Consistency, Schema, Strategy};
use tombolo_resolvers::ResolverKind;

use super::declarations::POLLS;
use super::{Application, json, values, write};
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

const FORMS: &str = "forms";
const CLIENTS: usize = 6;

/// The state that the answers promise for a form.
enum ExpectedForm {
    Fields(Vec<String>),
    Deleted,
    /// A deletion, or a write before it, got no answer.
    Unknown,
}

impl Application<'_> {
    pub(super) async fn leave_conflicts(self) -> Result<(), Violation> {
        let mut random = Random::new(self.0.plan.seed ^ 0x9a0e_c0f1);
        let schema = Schema { conflict_retention_s: Some(1), ..Schema::default() };
        let documents = (DataType::Document, ResolverKind::Merge);
        self.define(FORMS, documents, (Strategy::MultiLeader, schema), &mut random).await?;
        let forms = join_all((0..CLIENTS).map(|_| self.fill_forms(random.next_u64()))).await;
        let incidents = self.0.wait_until_quiet().await?.incidents;
        for region in self.living_regions() {
            // A clock that was ahead delays the end of a conflict.
            let pruned = self.await_pruning(region).await;
            pruned.or_else(|it| self.0.excuse(it, incidents.has_wrong_clock))?;
        }
        if self.0.wait_until_quiet().await?.regions_with_losses == 0 {
            for (key, expected) in forms.into_iter().flatten() {
                self.check_form(key, &expected, random.index(self.0.plan.regions)).await?;
            }
        }
        Ok(())
    }

    async fn fill_forms(self, seed: u64) -> Vec<(u64, ExpectedForm)> {
        let mut random = Random::new(seed);
        let mut forms = Vec::new();
        while !self.0.is_healed() {
            let key = self.0.next_number();
            let regions = 0..self.0.plan.regions;
            let signed = regions.map(|region| self.sign(region, key, format!("region{region}")));
            let mut fields: Vec<_> = join_all(signed).await.into_iter().flatten().collect();
            sleep(Duration::from_millis(500 + random.below(1_500))).await;
            let region = random.index(self.0.plan.regions);
            let expected = if random.one_in(2) {
                fields.extend(self.sign(region, key, "late".to_owned()).await);
                ExpectedForm::Fields(fields)
            } else if self.edit(region, key, Operation::Delete).await
                && fields.len() == self.0.plan.regions
            {
                ExpectedForm::Deleted
            } else {
                ExpectedForm::Unknown
            };
            forms.push((key, expected));
        }
        forms
    }

    /// Writes `field`, and a field that every region writes. Returns the former if the write is acknowledged.
    async fn sign(self, region: RegionIndex, key: u64, field: String) -> Option<String> {
        let patch = json(&format!(r#"{{"merge":{{"signer":{region},"{field}":true}}}}"#));
        self.edit(region, key, Operation::Patch(patch)).await.then_some(field)
    }

    async fn edit(self, region: RegionIndex, key: u64, operation: Operation) -> bool {
        let written = self.write_one(region, write(FORMS, key, operation), WriteOptions::default());
        matches!(written.await, Some(Ok(_)))
    }

    /// Waits until `region` holds no conflict, apart from those of the polls.
    async fn await_pruning(self, region: RegionIndex) -> Result<(), Violation> {
        loop {
            let counted = self.call_region(region, async |region| {
                let view = region.data().view();
                let mut left = 0;
                let polls = view.catalog().by_name(POLLS).map(|table| table.id);
                for contested in view.contested(None, None)? {
                    let contested = contested?;
                    if Some(contested.item.table) == polls {
                        continue;
                    }
                    let resolver = ResolverKind::Merge.resolver();
                    left += contested.state.map_or(0, |state| resolver.conflict_count(&state));
                }
                Ok((left, region.metrics().conflicts_pruned.get()))
            });
            if let Some(Ok((0, pruned))) = counted.await {
                if pruned > 0 {
                    self.0.record_path(PathKind::ConflictsPruned);
                }
                return Ok(());
            }
            self.0.wait_to_retry("forms without conflicts", region).await?;
        }
    }

    async fn check_form(
        self,
        key: u64,
        expected: &ExpectedForm,
        region: RegionIndex,
    ) -> Result<(), Violation> {
        let form = loop {
            match self.get(region, FORMS, key, Consistency::Eventual).await {
                Some(Ok(item)) => break values(&item).pop(),
                _ => self.0.wait_to_retry(FORMS, region).await?,
            }
        };
        let has = |field: &str| form.as_ref().is_some_and(|form| form.get(field).is_some());
        match expected {
            ExpectedForm::Fields(fields)
                if !fields.iter().all(|field| has(field) && has("signer")) =>
            {
                Err(Invariant::I1.violated(format!("form {key} is {form:?}, without {fields:?}")))
            }
            ExpectedForm::Deleted if form.is_some() => {
                Err(Invariant::I4.violated(format!("the deleted form {key} is {form:?}")))
            }
            ExpectedForm::Fields(_) | ExpectedForm::Deleted | ExpectedForm::Unknown => Ok(()),
        }
    }
}
