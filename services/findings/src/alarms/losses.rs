//! An event that may have lost acknowledged writes is an alarm for seven days. Nothing can mend it, so it ends by itself.

use std::collections::BTreeMap;
use std::time::Duration;

use tombolo_bodies::members::LossBody;

use super::voided;
use crate::check::Check;
use crate::finding::Finding;
use crate::status::ClusterStatus;

const SHOWN_FOR: Duration = Duration::from_hours(7 * 24);

/// Returns one alarm for each region and cause, with the latest time. A region alone knows a loss that it has yet to record.
pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let mut latest = BTreeMap::<_, &LossBody>::new();
    for (report, region) in status.current() {
        let losses = report.members.iter().flat_map(|members| &members.losses);
        for loss in losses.filter(|loss| region.age(&loss.at).is_some_and(|age| age < SHOWN_FOR)) {
            let known = latest.entry((&loss.region, &loss.cause)).or_insert(loss);
            if known.at < loss.at {
                *known = loss;
            }
        }
    }
    latest.into_values().map(alarm).collect()
}

fn alarm(loss: &LossBody) -> Finding {
    let LossBody { region, cause, at, .. } = loss;
    if cause == voided::NAME {
        return voided::loss(loss);
    }
    let (title, effect, step) = if cause == "partial" {
        (
            format!("Transactions of {region} may be incomplete"),
            format!("Some items may have the last writes of {region}, while others lack them."),
            format!(
                "Compare the items that the last transactions in {region} wrote with your application's \
                 records, and write the missing parts again."
            ),
        )
    } else {
        (
            format!("Writes of {region} may be lost"),
            format!("Writes that only {region} held are missing, and nothing can list them."),
            "Check your application's records from before that time. `tombolo members` shows the \
             last known changes."
                .to_owned(),
        )
    };
    let advice = format!(
        "{step} This finding ends after seven days; see \
         docs/concepts/guarantees.md#the-record-of-losses."
    );
    Finding {
        id: format!("loss-{region}-{cause}"),
        title,
        since: Some(at.clone()),
        effect,
        ..Finding::warning(Check::Losses, loss.to_string(), advice)
    }
}
