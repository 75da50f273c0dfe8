//! Before a user loads a million items, they want to know which ones the region would refuse.
//!
//! The command line knows neither a region's limits nor a token's grant, and a copy of the data types' rules would
//! drift. So a dry run lets a throwaway leader decide each write on this region's view, and has no rules of its own. It
//! stores nothing and asks no other region. Each write meets the stored item, and not the writes before it.

use std::sync::Arc;

use tokio::task::coop::consume_budget;
use tombolo_actors::host::permits::run_blocking;
use tombolo_actors::host::reads::read_item;
use tombolo_actors::{RequestError, SubmitError};
use tombolo_datatypes::{ItemState, Operation};
use tombolo_memory::Purpose;
use tombolo_replication::leader::{Applier, Leader, UserTerms, WriteCommand, WriteRefusal};
use tombolo_replication::request::{Guarantees, ItemWrite, WriteOptions};

use super::change_memory::{Building, estimate};
use super::data_types::TypeSteps;
use super::plan::WritePlan;
use super::{Client, check_entry_count};
use crate::region::Region;

/// A value and its item up to this size are decided faster than they are handed to another thread.
const SMALL_WRITE_BYTES: usize = 4 << 10;

/// A write that the region would make.
#[derive(Clone, Copy, Debug)]
pub struct AcceptedWrite {
    /// True if the item exists.
    pub existed: bool,
}

impl Client<'_> {
    /// Returns the result that each of `writes` would have as a call of its own.
    pub async fn dry_run(
        &mut self,
        writes: &[ItemWrite],
        guarantees: Guarantees,
    ) -> Result<Vec<Result<AcceptedWrite, RequestError>>, RequestError> {
        check_entry_count(writes.len())?;
        self.grants()?;
        self.region.health().check_writable()?;
        let mut leader = None;
        let mut results = Vec::with_capacity(writes.len());
        for write in writes {
            results.push(self.try_write(write, guarantees, &mut leader).await);
            consume_budget().await;
        }
        Ok(results)
    }

    /// Decides one write. `spare_leader` keeps the leader for the next, because a new one copies the catalog.
    async fn try_write(
        &mut self,
        write: &ItemWrite,
        guarantees: Guarantees,
        spare_leader: &mut Option<Leader>,
    ) -> Result<AcceptedWrite, RequestError> {
        self.authorize_entry(write)?;
        if write.operation == Operation::Check {
            return Err(RequestError::Unsupported(
                "a dry run takes no `check`; send it in a batch",
            ));
        }
        let region = self.region;
        let mut call = self.call(guarantees, None)?;
        let mut plan = call.plan_write(core::slice::from_ref(write), &WriteOptions::default())?;
        TypeSteps::prepare_dry_run(&mut call, &mut plan).await?;
        let WritePlan { mut command, strategy, .. } = plan;
        call.check_level(strategy)?;
        // Any term makes the write a claim.
        command.claim = u32::from(call.guarantees.is_global && strategy.home().is_none());
        command.clock_ms = region.data().expiry_ms();
        if call.is_user() {
            let terms = call.terms_of_items(&command.items).await?;
            command.user = Some(UserTerms { is_dry_run: true, ..terms }.into());
        }

        let size =
            estimate(region, &region.data().view(), command.items.iter(), Building::InSlices)?;
        let memory = self.account().reserve(Purpose::Work, size.bytes).await?;
        let state = read_item(&region.data().view(), &command.items[0].item).await?;
        let is_small = is_small(&write.operation, state.as_deref());
        let mut leader = spare_leader.take().unwrap_or_else(|| throwaway_leader(region));
        let work = move || (decide(&mut leader, command, state), leader);
        let (decided, leader) = if is_small { work() } else { run_blocking(memory, work).await? };
        *spare_leader = Some(leader);
        Ok(decided.map_err(SubmitError::Refused)?)
    }
}

fn throwaway_leader(region: &Region) -> Leader {
    let view = region.data().view();
    let vector = view.vector().as_ref().clone();
    let applier = Applier::resume(vector, view.stamp_floor(), view.catalog().as_ref().clone());
    Leader::resume(region.replica(), applier).with_limits(region.settings().item_limits())
}

fn is_small(operation: &Operation, state: Option<&ItemState>) -> bool {
    let Operation::Put(value) = operation else { return false };
    value.as_str().len() + state.map_or(0, |state| state.footprint().bytes) <= SMALL_WRITE_BYTES
}

fn decide(
    leader: &mut Leader,
    command: WriteCommand,
    state: Option<Arc<ItemState>>,
) -> Result<AcceptedWrite, WriteRefusal> {
    let now_ms = command.clock_ms;
    let mut states = [state];
    leader.delete_expired(now_ms, &command, &mut states, &mut Vec::new())?;
    let decided = leader.decide(now_ms, command, &[states[0].as_deref()])?;
    Ok(AcceptedWrite { existed: decided.items[0].existed })
}
