//! One pipeline can hold more than a whole cache. So it is written in steps, and evictions come between them.

use tombolo_datatypes::redis::KeySize;
use tombolo_keyspace::{KeyAccess, KeyLookups};
use tombolo_region::ClientContext;
use tombolo_replication::TableId;

use crate::attempt::UnitEffects;
use crate::combining::Combiner;
use crate::executor::{Executor, PipelineJob};
use crate::memory::Interruption;
use crate::unit::{Invocation, Unit};

/// The size that an element adds beside its arguments.
const ARGUMENT_BYTES: usize = 16;

/// The commands that can write far more than their arguments. Commands that end in `store` can do that too.
const COPYING: [&str; 4] = ["copy", "setrange", "bitop", "pfmerge"];
/// The size that a command is assumed to add if it can write far more than its arguments.
const COPIED_BYTES: u64 = 1 << 20;

impl Executor {
    pub(crate) fn count_lookups(&self, lookups: KeyLookups) {
        let metrics = self.region.metrics();
        if lookups.hits > 0 {
            metrics.redis_hits.inc_by(lookups.hits);
        }
        if lookups.misses > 0 {
            metrics.redis_misses.inc_by(lookups.misses);
        }
    }
}

impl PipelineJob {
    /// Writes the first units that fit `step_bytes`, at least one, once the cache has room for them.
    pub(crate) async fn write_to_cache(
        &self,
        context: &mut ClientContext,
        combiner: Option<&Combiner>,
        table: TableId,
        step_bytes: u64,
    ) -> Result<UnitEffects, Interruption> {
        let mut bytes = 0;
        let mut count = 0;
        for added in self.pipeline.units().iter().map(added_bytes) {
            if bytes > 0 && bytes + added > step_bytes {
                break;
            }
            bytes += added;
            count += 1;
        }
        let step = Self { pipeline: self.pipeline.first(count), ..self.clone() };
        let reservation = self.executor.region.reserve_cache(table, bytes).await;
        let written = step.write(context, combiner).await;
        reservation.settle().await;
        written
    }
}

/// Estimates from its arguments what a unit adds to its table.
fn added_bytes(unit: &Unit) -> u64 {
    let estimate = |invocation: &Invocation| {
        let name = invocation.command.name;
        let stores_sorted = name == "sort" && invocation.keys().count() > 1;
        if COPYING.contains(&name) || name.ends_with("store") || stores_sorted {
            return COPIED_BYTES;
        }
        // A script's source is not stored.
        let skipped = if name == "eval" { 2 } else { 1 };
        let arguments = invocation.request.iter().skip(skipped);
        KeySize::bytes_with(arguments.map(|argument| ARGUMENT_BYTES + argument.len()).sum())
    };
    let writes = |invocation: &&Invocation| invocation.command.access == KeyAccess::Write;
    unit.invocations().iter().filter(writes).map(estimate).sum()
}
