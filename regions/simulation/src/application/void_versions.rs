//! The version of a void write never matches again, and that of an inherited write still does.
//!
//! Each region has a client that rewrites one item until a write stays unconfirmed. If the region shows that write,
//! the client keeps its version, and leaves the item alone. It uses the version as the condition of a write once the
//! collection horizon has passed it.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::{StartTags, TaggedVector, VersionVector};
use tombolo_datatypes::Operation;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ErrorCode, Guarantees, Item, ItemWrite, WriteOptions};
use tombolo_replication::{Consistency, StartRecord};

use super::{Application, CallResult, json, short_key, tagged, values, write};
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The table of these items. It has registers, and is in the group of the bank.
pub(super) const ETAGS: &str = "etags";

const PAUSE: Duration = Duration::from_millis(500);
/// A client gives a write up before a failover can void it.
const WRITE_TIMEOUT: Duration = Duration::from_millis(800);
/// The pauses within which the horizon passes a version. It never passes a write that was lost with its region.
const HORIZON_PAUSES_MAX: usize = 20;

/// An unconfirmed write, as a region has shown it.
pub(super) struct ShownWrite {
    key: u64,
    item: Item,
    /// The item's version, with the tags that REST gives it.
    version: TaggedVector,
}

impl Application<'_> {
    /// Writes items in `region` until the world heals. Returns the unconfirmed writes that it has seen.
    pub(super) async fn collect_unconfirmed_writes(self, region: RegionIndex) -> Vec<ShownWrite> {
        let mut seen = Vec::new();
        let mut key = self.0.next_number();
        while !self.0.is_healed() {
            sleep(PAUSE).await;
            let value = self.0.next_number();
            let put = write(ETAGS, key, Operation::Put(json(&value.to_string())));
            let guarantees = Guarantees { timeout: WRITE_TIMEOUT, ..Guarantees::default() };
            let options = WriteOptions { guarantees, ..WriteOptions::default() };
            if matches!(self.write_one(region, put, options).await, Some(Ok(_))) {
                continue;
            }
            if let Some(Ok(shown)) = self.show(region, key).await
                && values(&shown.item) == [value]
            {
                seen.push(shown);
            }
            key = self.0.next_number();
        }
        seen
    }

    /// Reads an item as `region` has it.
    async fn show(self, region: RegionIndex, key: u64) -> CallResult<ShownWrite> {
        let name = short_key(&key.to_string());
        let consistency = Some(Consistency::Eventual);
        let guarantees = Guarantees { consistency, ..Guarantees::default() };
        let read = self.call_tagging(region, async move |client| {
            client.get(ETAGS, &name, None, guarantees).await
        });
        Some(read.await?.map(|(read, starts)| {
            let version = tagged(read.item.version.clone(), &StartTags::default(), &starts);
            ShownWrite { key, item: read.item, version }
        }))
    }

    /// Writes on each of the versions, after healing. That must succeed exactly if the item still has the value.
    pub(super) async fn use_versions(self, seen: Vec<ShownWrite>) -> Result<(), Violation> {
        let Some(region) = self.living_regions().next() else { return Ok(()) };
        let versions = seen.iter().flat_map(|write| write.item.version.iter());
        let is_collected = self.await_horizon(region, versions.collect()).await;
        for ShownWrite { key, item, version } in seen {
            let now = loop {
                match self.get(region, ETAGS, key, Consistency::Strong).await {
                    Some(Ok(now)) => break now,
                    _ => self.0.wait_to_retry(ETAGS, region).await?,
                }
            };
            let condition = Some(Condition::Versions(vec![version.clone()]));
            let put = ItemWrite { condition, ..write(ETAGS, key, Operation::Put(json("0"))) };
            let has_matched = match self.write_one(region, put, WriteOptions::default()).await {
                Some(Ok(_)) => true,
                Some(Err(failure)) if failure.code == ErrorCode::VersionMismatch => false,
                _ => continue,
            };
            let is_void = values(&now) != values(&item);
            // A write that was given up may have survived. Its version is refused all the same.
            if has_matched == is_void && (has_matched || !self.is_given_up(region, &version).await)
            {
                let verdict = if has_matched { "accepts" } else { "refuses" };
                let [now, then] = [&now, &item].map(values);
                let detail =
                    format!("item {key} is {now:?}, and {verdict} {version:?} of {then:?}");
                let is_excused = self.0.survey().await.incidents.has_unrecorded_start;
                self.0
                    .excuse(Invariant::Linearizable.violated(detail), has_matched && is_excused)?;
            }
            if is_void && is_collected && now.value.is_some() {
                self.0.record_path(PathKind::VoidVersionRefused);
            }
        }
        Ok(())
    }

    /// Returns true if `version` names a change that `region` knows as given up.
    async fn is_given_up(self, region: RegionIndex, version: &TaggedVector) -> bool {
        let starts = self.call_region(region, async |region| {
            Ok(region.data().view().catalog().starts().clone())
        });
        let Some(Ok(starts)) = starts.await else { return false };
        let mut records = version.vector.dots().filter_map(|dot| starts.record_of(dot));
        records.any(|record| StartRecord::is_given_up(record.dot, record.id))
    }

    /// Returns true once the collection horizon of `region` includes `changes`.
    async fn await_horizon(self, region: RegionIndex, changes: VersionVector) -> bool {
        for _ in 0..HORIZON_PAUSES_MAX {
            let horizon = self.call_region(region, async |region| {
                Ok(region.data().view().catalog().horizon().clone())
            });
            if matches!(horizon.await, Some(Ok(horizon)) if horizon.descends(&changes)) {
                return true;
            }
            sleep(PAUSE).await;
        }
        false
    }
}
