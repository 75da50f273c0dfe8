//! A failover after a rollback can discard writes that a region has committed. That region needs an empty directory,
//! and the writes need a review.

use tombolo_bodies::members::LossBody;
use tombolo_bodies::region::RegionBody;

use crate::check::Check;
use crate::finding::Finding;
use crate::status::ClusterStatus;

/// The name of the impairment, and of the cause of the loss.
pub(super) const NAME: &str = "voided";

const PAGE: &str = "docs/operating/disks.md#replace-a-voided-region";

/// Returns the alarm for the voided region `name`, which reports `body`.
pub(super) fn region(status: &ClusterStatus, name: &str, body: &RegionBody) -> Finding {
    let bodies = status.current().map(|(_, body)| body);
    let serving: Vec<_> =
        bodies.filter(|other| other.impairment.as_deref() != Some(NAME)).collect();
    let first = if serving.is_empty() {
        "No answering region can give it data, so take a backup of it first. "
    } else if has_unshipped(body, &serving) {
        "It has changes that no serving region has. If that lasts, take a backup of it first. "
    } else {
        ""
    };
    Finding {
        id: format!("voided-{name}"),
        title: format!("{name} needs an empty data directory"),
        effect: format!("Reads and writes in {name} get 503."),
        stops_all_tables: name == status.own,
        ..Finding::error(
            Check::Region,
            format!("{name} cannot undo writes that a failover discarded, and serves no data"),
            format!(
                "{first}Stop it, set its data directory aside, and start it empty. Then restore the \
                 discarded writes that matter, which `tombolo failover TABLE` lists; see {PAGE}."
            ),
        )
    }
}

/// Returns true if `voided` has a change that all `serving` regions lack.
fn has_unshipped(voided: &RegionBody, serving: &[&RegionBody]) -> bool {
    let is_held = |replica: &String, seq: &u64| {
        serving.iter().any(|other| {
            // The reports are of different moments, and a region has all that it writes itself.
            replica.starts_with(&format!("{}:{}:", other.region, other.incarnation))
                || other.version_vector.get(replica) >= Some(seq)
        })
    };
    !voided.version_vector.iter().all(|(replica, seq)| is_held(replica, seq))
}

/// Returns the alarm for the record that a voided region has left.
pub(super) fn loss(loss: &LossBody) -> Finding {
    Finding {
        id: format!("loss-{}-{NAME}", loss.region),
        title: "A failover has discarded acknowledged writes".into(),
        since: Some(loss.at.clone()),
        effect: "Those writes have no effect until you restore them.".into(),
        ..Finding::warning(
            Check::Losses,
            loss.to_string(),
            format!(
                "List them with `tombolo failover TABLE`, and restore those that matter with \
                 --restore. This finding ends after seven days; see {PAGE}."
            ),
        )
    }
}
