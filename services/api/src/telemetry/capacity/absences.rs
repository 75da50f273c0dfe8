//! A member that stays away holds collection, so the other regions fill up.
//!
//! They keep deleted and expired items, the tombstones inside items, and the journal for it. A link may pass
//! from `down` to `needs_snapshot` meanwhile, so the absence has its own start.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::Instant;
use tombolo_bodies::capacity::{CapacityResourceBody, HeldCollectionBody};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_region::{LinkState, Region};

use super::region::{GROW_WHILE_HELD, JOURNAL};

/// A shorter absence is a restart, unless collections are more frequent.
const GRACE: Duration = Duration::from_mins(1);
/// A full journal drops whole segments, so its use rises and falls just below its limit.
const FULL_JOURNAL_RATIO: f64 = 0.95;

/// Each absent member, with the time at which it was noticed and its absence until then.
#[derive(Debug, Default)]
pub(super) struct Absences(BTreeMap<RegionId, (Instant, Duration)>);

impl Absences {
    /// Returns the members that hold collection, each with the length of its absence.
    pub(super) fn update(&mut self, region: &Region, now: Instant) -> BTreeMap<RegionId, Duration> {
        let members = region.cluster().members();
        let mut absent = BTreeMap::new();
        for link in region.cluster().links() {
            let is_member = members.listed().iter().any(|member| member.region == link.peer);
            let before_ms = match link.state {
                _ if !is_member || !region.cluster().is_member() => continue,
                LinkState::Up | LinkState::Lagging => match link.impairment {
                    Some(impairment) if impairment.blocks_commits() => 0,
                    _ => continue,
                },
                _ => region.data().now_ms().saturating_sub(link.since_ms),
            };
            let known = self.0.get(&link.peer).copied();
            absent.insert(link.peer, known.unwrap_or((now, Duration::from_millis(before_ms))));
        }
        self.0 = absent;
        let grace = GRACE.min(region.settings().items.removals_forgotten_every);
        let lengths =
            self.0.iter().map(|(peer, (noticed, before))| (*peer, now - *noticed + *before));
        lengths.filter(|(_, length)| *length >= grace).collect_few()
    }
}

/// Returns `None` if nobody is absent.
pub(super) fn held_collection(
    absences: &BTreeMap<RegionId, Duration>,
    uncollected_items: u64,
    assessments: &[CapacityResourceBody],
) -> Option<HeldCollectionBody> {
    let since_s = absences.values().max()?.as_secs();
    let growing: Vec<_> = assessments
        .iter()
        .filter(|resource| GROW_WHILE_HELD.contains(&resource.name.as_str()))
        .collect();
    // A full journal drops its oldest segments, and must not hide a disk that is still filling.
    let time_left = |resource: &CapacityResourceBody| {
        if resource.name == JOURNAL && resource.used_ratio() >= FULL_JOURNAL_RATIO {
            return None;
        }
        resource.full_in_s.filter(|left_s| *left_s > 0)
    };
    let first = growing.iter().min_by_key(|resource| time_left(resource).unwrap_or(u64::MAX))?;
    Some(HeldCollectionBody {
        members: absences.keys().map(ToString::to_string).collect(),
        since_s,
        uncollected_items,
        resources: growing.iter().map(|resource| resource.name.clone()).collect(),
        resource: first.name.clone(),
        full_in_s: first.full_in_s,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::Resource;
    use super::super::assessment::assess;
    use super::super::history::{History, KEPT};
    use super::*;

    fn held(percent: u64, forecasts: [(&'static str, Option<u64>); 3]) -> Value {
        let assessments = forecasts.map(|(name, full_in_s)| {
            let resource = Resource::bytes(name, "x", "X.").at(percent, 100);
            let mut assessment = assess(resource, &History::default(), Instant::now(), KEPT);
            assessment.full_in_s = full_in_s;
            assessment
        });
        let absences = [("b", 70), ("c", 90)]
            .map(|(name, s)| (RegionId::new(name).unwrap(), Duration::from_secs(s)));
        json!(held_collection(&absences.into(), 7, &assessments))
    }

    #[test]
    fn held_collection_names_the_resource_that_fills_first() {
        assert_eq!(
            held(50, [("disk", Some(900)), ("journal", Some(300)), ("tables", Some(1))]),
            json!({
                "members": ["b", "c"], "since_s": 90, "uncollected_items": 7,
                "resources": ["disk", "journal"], "resource": "journal", "full_in_s": 300,
            })
        );
        for (disk, journal) in [(Some(900), Some(0)), (Some(900), None), (None, None)] {
            let held = held(50, [("disk", disk), ("journal", journal), ("tables", None)]);
            assert_eq!(json!([held["resource"], held["full_in_s"]]), json!(["disk", disk]));
        }
    }

    #[test]
    fn a_journal_within_a_segment_of_its_limit_does_not_hide_the_disk() {
        let held = held(99, [("disk", Some(900)), ("journal", Some(20)), ("tables", None)]);
        assert_eq!(json!([held["resource"], held["full_in_s"]]), json!(["disk", 900]));
    }
}
