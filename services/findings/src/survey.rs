//! A survey applies the rules to each space, and adds those on the list of spaces.

mod copies;
mod merge;

use tombolo_bodies::tables::TableBody;

pub use self::copies::unused_section;
use self::merge::MergedFindings;
use crate::check::Check;
use crate::finding::Finding;
use crate::status::ClusterStatus;
use crate::{alarms, format, risks};

/// The settings that a space should have if `default` has them, their value for "off", and the lack in words.
const BACKUP_SETTINGS: [(&str, &str, &str); 2] = [
    ("backup.interval_s", "0", "no region takes scheduled backups of it"),
    ("backup.s3_url", "", "no region uploads its backups"),
];

/// The reports of a further space.
#[derive(Debug)]
pub struct ExaminedSpace {
    /// The space's name.
    pub name: String,
    /// Its status and its tables, or the reason why they are unknown.
    pub reports: Result<(ClusterStatus, Vec<TableBody>), String>,
}

/// The findings of several spaces. A fault that they share appears once.
#[derive(Debug)]
pub struct Survey {
    /// The faults of the present.
    pub alarms: Vec<Finding>,
    /// The choices that would hurt in an outage.
    pub risks: Vec<Finding>,
}

impl Survey {
    /// Examines the space of `status` and `tables`. If that is `default`, the `others` may follow.
    pub fn new(status: &ClusterStatus, tables: &[TableBody], others: &[ExaminedSpace]) -> Self {
        let mut all_alarms = MergedFindings::new(status.space());
        let mut all_risks = MergedFindings::new(status.space());
        all_alarms.add(status.space(), &status.own, alarms(status, tables));
        all_risks.add(status.space(), &status.own, risks(status, tables));
        all_risks.add(status.space(), &status.own, copies::unused_sections(status));
        for space in status.listed_spaces() {
            all_alarms.add(&space.name, &status.own, copies::alarms(status, space));
            all_risks.add(&space.name, &status.own, copies::missing_witness(status, space));
        }
        for ExaminedSpace { name, reports } in others {
            match reports {
                Ok((other, tables)) => {
                    all_alarms.add(name, &other.own, alarms(other, tables));
                    all_risks.add(name, &other.own, risks(other, tables));
                    all_risks.add(name, &other.own, missing_backups(status, other));
                }
                Err(reason) => all_alarms.add(name, &status.own, unexamined(status, name, reason)),
            }
        }
        Self { alarms: all_alarms.finish(), risks: all_risks.finish() }
    }
}

/// A space without a living copy has an alarm that says more.
fn unexamined(status: &ClusterStatus, name: &str, reason: &str) -> Option<Finding> {
    let space = status.listed_spaces().iter().find(|it| it.name == name && !it.is_dropped())?;
    copies::can_answer(status, space).then(|| Finding {
        id: "unexamined".into(),
        title: "The findings are unknown".into(),
        ..Finding::warning(
            Check::Spaces,
            format!("it could not be examined: {reason}"),
            format!(
                "Run `tombolo doctor` against one of its regions ({}), with a token that may monitor it.",
                format::list(&space.regions)
            ),
        )
    })
}

fn missing_backups(default: &ClusterStatus, space: &ClusterStatus) -> Option<Finding> {
    // A region without a report may be the one that takes the backups.
    let (key, _, lack) = BACKUP_SETTINGS.into_iter().find(|&(key, off, _)| {
        default.reports.iter().filter_map(|report| report.setting(key)).any(|value| value != off)
            && space.reports.iter().all(|report| report.setting(key) == Some(off))
    })?;
    Some(Finding::warning(
        Check::Backups,
        format!("{lack}, and the backups of default do not include it"),
        format!(
            "Set {key} under [spaces.NAME] in one of its regions; see docs/concepts/spaces.md#settings-of-a-space."
        ),
    ))
}
