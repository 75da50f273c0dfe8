//! While a member is away, the others keep deleted items and their journals for it, and slowly fill up.
//!
//! Its removal ends that, but cannot be undone. So it is offered only once something that grows is near its limit.

use std::collections::BTreeMap;

use tombolo_bodies::capacity::{CapacityBody, CapacityLevel, HeldCollectionBody};
use tombolo_bodies::members::AgreementBody;

use super::capacity::period;
use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

/// A region that waits for absent members.
struct Holder<'a> {
    name: &'a str,
    capacity: &'a CapacityBody,
    held: &'a HeldCollectionBody,
}

/// All regions wait for an absent member. One alarm describes the region that will be full first.
pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let mut by_members = BTreeMap::<_, Vec<_>>::new();
    for (report, _) in status.current() {
        if let Some(capacity) = &report.capacity
            && let Some(held) = &capacity.held
            && (held.uncollected_items > 0 || held.full_in_s.is_some())
        {
            let holder = Holder { name: &report.name, capacity, held };
            by_members.entry(&held.members).or_default().push(holder);
        }
    }
    let time_left =
        |holder: &Holder<'_>| (!holder.is_near_limit(), holder.held.full_in_s.unwrap_or(u64::MAX));
    let soonest = by_members.into_values().filter_map(|all| all.into_iter().min_by_key(time_left));
    soonest.map(|holder| holder.alarm(status)).collect()
}

impl Holder<'_> {
    fn is_near_limit(&self) -> bool {
        let mut growing =
            self.held.resources.iter().filter_map(|name| self.capacity.resource(name));
        growing.any(|resource| resource.level > CapacityLevel::Ok)
    }

    fn alarm(&self, status: &ClusterStatus) -> Finding {
        let members = &self.held.members;
        let absent = format::list(members);
        // If a majority seems absent, the fault is likely here. A paused or copying member is not lost.
        let is_minority = members.len() * 2 <= status.reports.len();
        // A removal needs a leader. `--lost` would form one, and split a cluster that is only cut.
        let lacks_leader = status.agreement().is_some_and(AgreementBody::lacks_leader);
        let may_remove = self.is_near_limit() && is_minority && !lacks_leader;
        let removable = members.iter().filter(|member| may_remove && status.is_lost(member));
        let remedies: Vec<_> = removable.map(|member| removal(status, member)).collect();
        let advice = if self.is_near_limit() {
            let last_resort = match (remedies.is_empty(), lacks_leader) {
                (false, _) => " Otherwise remove each region that stays away.",
                (true, true) => " A removal needs a majority of regions.",
                (true, false) => "",
            };
            format!("A limit is near. Bring {absent} back, or raise the limit.{last_resort}")
        } else {
            format!("No limit is near yet. The growth ends with the return of {absent}.")
        };
        Finding {
            id: format!("held-{}", members.join("_")),
            fault: AlarmSubject::Absent(members.clone()),
            title: format!("Deleted and expired items pile up for {absent}"),
            effect: "With a full disk, a region refuses writes. With a full journal, the absent \
                     member will need a state transfer."
                .into(),
            remedies,
            ..Finding::warning(Check::Capacity, self.problem(&absent), advice)
        }
    }

    fn problem(&self, absent: &str) -> String {
        let Self { name, capacity, held } = self;
        let resource = &held.resource;
        let growing = capacity.resource(resource).map_or(resource, |known| &known.description);
        let outlook = match held.full_in_s {
            Some(0) => format!("{name} has reached its limit for {growing}"),
            Some(left_s) => {
                format!("{name} will reach its limit for {growing} in about {}", period(left_s))
            }
            None => format!("these fill {growing} of {name}, but not yet at a steady rate"),
        };
        format!(
            "{name} has waited {} for {absent}, and keeps the deleted items, tombstones and journal of \
             {} for it; {outlook}",
            period(held.since_s),
            format::counted(held.uncollected_items, "write"),
        )
    }
}

fn removal(status: &ClusterStatus, member: &str) -> Remedy {
    Remedy::new(
        RemedyAction::Remove { member: member.to_owned() },
        format!("Remove {member}"),
        format!(
            "This cannot be undone: {member} can then return only empty. Writes that only it has \
             stay in its directory, where `tombolo export-unshipped` finds them."
        ),
        status.command(&["members", "remove"]).arg(member),
    )
}
