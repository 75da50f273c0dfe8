//! After a change of a space, each region with a schedule backs up `default` and that space. The command waits for
//! those backups, because a restore of older ones would undo the change.
//!
//! The change itself has succeeded, so nothing here fails the command. Without a schedule it asks once, and is silent.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tombolo_bodies::backups::BackupPlacementBody;
use tombolo_bodies::cluster::{ClusterBody, RegionReportsBody};
use tombolo_bodies::region::RegionBody;
use tombolo_bodies::spaces::SpaceBody;
use tombolo_replication::space::SpaceName;

use super::POLL_INTERVAL;
use crate::cli::SpaceWaitArgs;
use crate::client::{RestCall, RestReply, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::{plain, print_note, with_spinner};

/// The time for which a silent region is asked again. The links of a new copy may still be connecting.
const SILENCE_WAIT: Duration = Duration::from_secs(5);

/// The reason why a region has no backup with the change.
#[derive(Debug, PartialEq, Eq)]
enum Lack {
    Unfinished,
    Failed,
    EarlierRelease,
    Unanswered(String),
}

/// The backups of one space in its regions.
#[derive(Debug, Default)]
struct SpaceBackups {
    name: SpaceName,
    /// The regions that hold the space, or none for all.
    regions: Vec<String>,
    /// The latest failure of each region with a schedule, at the first look. It may be older than the change.
    failures: BTreeMap<String, Option<String>>,
    lacks: Vec<(String, Lack)>,
}

/// Waits for the backups of a finished change that `began` then. A dropped `space` is `None`.
pub(super) fn wait(
    cx: &CommandContext<'_>,
    space: Option<&SpaceBody>,
    arguments: SpaceWaitArgs,
    began: Instant,
) {
    if arguments.no_wait {
        return;
    }
    let mut all = vec![SpaceBackups::default()];
    all.extend(space.and_then(SpaceBackups::of));
    let mut version = None;
    let mut look = |all: &mut [SpaceBackups]| {
        for backups in all {
            backups.look(cx, &mut version);
        }
    };
    look(&mut all);
    if all.iter().all(|backups| backups.failures.is_empty()) {
        return;
    }
    let first_look = Instant::now();
    let may_pass = |(_, lack): &(String, Lack)| match lack {
        Lack::Unfinished => true,
        Lack::Unanswered(_) => first_look.elapsed() < SILENCE_WAIT,
        Lack::Failed | Lack::EarlierRelease => false,
    };
    with_spinner("waiting for the backups", || {
        while all.iter().flat_map(|backups| &backups.lacks).any(may_pass)
            && began.elapsed().as_secs() < arguments.timeout_s
        {
            // Nothing unparks this thread, and an early look would do no harm.
            std::thread::park_timeout(POLL_INTERVAL);
            look(&mut all);
        }
    });
    for backups in &all {
        backups.warn();
    }
}

impl SpaceBackups {
    fn of(space: &SpaceBody) -> Option<Self> {
        let name = space.name.parse().ok()?;
        Some(Self { name, regions: space.regions.clone(), ..Self::default() })
    }

    fn get(&self, cx: &CommandContext<'_>, path: &'static str) -> Result<RestReply, CliError> {
        let admin = cx.options.admin();
        cx.client.send(RestCall::new("GET", &admin, RestTarget::at(path)).in_space(self.name))
    }

    /// Asks all regions. The first answer sets `version`, from which on a list has the change.
    fn look(&mut self, cx: &CommandContext<'_>, version: &mut Option<u64>) {
        match self.get(cx, "/v1/cluster").and_then(|reply| reply.read::<ClusterBody>()) {
            Ok(cluster) => {
                let listed =
                    cluster.regions.iter().filter_map(|it| it.region.backup_placement.as_ref());
                *version = version.or(listed.map(|placement| placement.version).max());
                self.judge(cluster, version.unwrap_or(0));
            }
            Err(error) => {
                self.lacks = vec![("the regions".to_owned(), Lack::Unanswered(error.to_string()))];
                // A token that may not monitor still learns whether the called region has a schedule.
                let own = self.get(cx, "/v1/region").and_then(|reply| reply.read::<RegionBody>());
                if let Ok(RegionBody { region, backup_placement: Some(placement), .. }) = own
                    && placement.is_scheduled
                {
                    self.failures.entry(region).or_insert(placement.failed_at);
                }
            }
        }
    }

    fn judge(&mut self, cluster: ClusterBody, version: u64) {
        self.lacks.clear();
        for report in cluster.regions.into_iter().filter(has_schedule) {
            let RegionBody { region, backup_placement, .. } = report.region;
            let failed_at = backup_placement.as_ref().and_then(|it| it.failed_at.clone());
            let earlier = self.failures.entry(region.clone()).or_insert_with(|| failed_at.clone());
            let lack = match backup_placement {
                None => Lack::EarlierRelease,
                Some(BackupPlacementBody { is_backed_up: true, version: known, .. })
                    if known >= version =>
                {
                    continue;
                }
                Some(_) if failed_at.is_some() && failed_at != *earlier => Lack::Failed,
                Some(_) => Lack::Unfinished,
            };
            self.lacks.push((region, lack));
        }
        let silent = cluster.unreachable.into_iter();
        self.lacks.extend(silent.map(|it| (it.region, Lack::Unanswered(it.reason))));
        if !self.regions.is_empty() {
            self.lacks.retain(|(region, _)| self.regions.contains(region));
        }
    }

    fn warn(&self) {
        let name = self.name;
        for (region, lack) in &self.lacks {
            let problem = match lack {
                Lack::Unfinished => format!("{region} has not finished its backup of {name} yet"),
                Lack::Failed => {
                    format!("the backup of {name} has failed in {region}, whose log has the cause")
                }
                Lack::EarlierRelease => {
                    format!("{region} needs an upgrade to back up {name} after a change")
                }
                Lack::Unanswered(cause) => {
                    format!("cannot ask {region} for a new backup of {name}: {cause}")
                }
            };
            print_note(&plain(&format!(
                "warning: {problem}; a restore of an older backup would undo this change"
            )));
        }
    }
}

/// Reads the settings, which earlier releases report too.
fn has_schedule(report: &RegionReportsBody) -> bool {
    let mut settings = report.settings.settings.iter();
    settings.any(|setting| setting.key == "backup.interval_s" && setting.value != "0")
}
