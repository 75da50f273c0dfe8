//! Alarms are the faults of the present, each with its cause, its effect on users and a remedy.

mod absences;
mod agreement;
mod anomalies;
pub(crate) mod capacity;
mod clocks;
pub(crate) mod homes;
mod items;
mod links;
mod losses;
mod redis;
pub(crate) mod regions;
pub(crate) mod security;
mod stalled_tables;
mod tables;
mod voided;

use tombolo_bodies::tables::TableBody;

use crate::finding::Finding;
use crate::status::ClusterStatus;

/// Returns every fault that `status` shows. [`by_cause`](crate::by_cause) groups them.
pub fn alarms(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let mut alarms = links::alarms(status, tables);
    alarms.extend(homes::alarms(status, tables));
    alarms.extend(stalled_tables::alarms(status, tables));
    alarms.extend(regions::alarms(status, tables));
    alarms.extend(capacity::alarms(status));
    alarms.extend(absences::alarms(status));
    alarms.extend(status.reports.iter().flat_map(security::alarms));
    alarms.extend(items::alarms(status));
    alarms.extend(anomalies::alarm(status));
    alarms.extend(tables::alarms(status, tables));
    alarms.extend(redis::alarms(status));
    alarms.extend(agreement::alarms(status));
    alarms.extend(clocks::alarms(status));
    alarms.extend(losses::alarms(status));
    alarms
}
