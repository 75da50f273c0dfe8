//! `tombolo restore --all` restores `default` and each other space of a region.
//!
//! ```text
//!  the backup of default ─▶ its list ─▶ a backup of each space ─▶ check each target ─▶ write, default first
//! ```
//!
//! The list gives each space's id, so a backup of a dropped space is never taken for that of its successor.
//!
//! Nothing is written until all backups are verified and all targets are checked. A target that already holds its
//! backup is skipped, so the command can be repeated after a failure. `default` comes first, because a listed space
//! without data fails at the start, and a region without data would begin empty.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use serde_json::json;
use tombolo_causality::RegionId;
use tombolo_region::{RegionRestoreError, StoppedRegion};
use tombolo_replication::space::{Space, SpaceId, SpaceName};
use tombolo_server::backups::ScheduledName;
use tombolo_settings::Settings;
use tombolo_storage::backup::{self, RestoreError};
use tombolo_storage::with_causes;

use super::choice::{self, ChosenBackup, Wanted};
use super::copy::{self, RestoredCopy};
use super::history::ListAtBackup;
use super::search::RunningCluster;
use super::{source, spaces};
use crate::cli::{OutputFormat, Restore};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note};
use crate::stored_spaces::open_stopped;

/// A space that the restored region will list.
struct ListedSpace {
    space: Space,
    /// The settings of the region's copy.
    settings: Settings,
    /// `None` if the region is outside the space, or no backup was found.
    backup: Option<ChosenBackup>,
}

/// The restore of one copy, whose backup and target are checked.
struct Step<'a> {
    backup: &'a ChosenBackup,
    settings: &'a Settings,
    /// The spaces that the copy lists.
    spaces: &'a [SpaceId],
    /// The result of an earlier run.
    done: Option<RestoredCopy<'a>>,
}

pub(super) fn restore(
    cx: &mut CommandContext<'_>,
    arguments: &Restore,
    region: &Settings,
) -> Result<(), CliError> {
    spaces::refuse_chosen(cx)?;
    let running = &RunningCluster::default();
    let wanted = Wanted {
        from: &arguments.from,
        settings: Some(region),
        space: None,
        cluster: None,
        running,
    };
    let default = choice::choose(arguments, wanted)?;
    copy::check_owner(&default.location, &default.manifest, arguments, Some(region))?;
    let listed = choose_spaces(arguments, &default, region)?;
    let ids: Vec<_> = listed.iter().map(|listed| listed.space.id).collect();
    let mut steps = vec![Step::check(arguments, &default, region, &ids)?];
    for ListedSpace { settings, backup, .. } in &listed {
        if let Some(backup) = backup {
            steps.push(Step::check(arguments, backup, settings, &[])?);
        }
    }
    let mut restored = BTreeMap::new();
    for step in steps {
        restored.insert(step.settings.space_name(), step.perform(arguments)?);
    }
    let outcome = report_gaps(&default, &listed);
    print(cx, &listed, &restored)?;
    outcome
}

/// Returns the spaces of the restored region's list, with the backups of those that it holds.
fn choose_spaces(
    arguments: &Restore,
    default: &ChosenBackup,
    region: &Settings,
) -> Result<Vec<ListedSpace>, CliError> {
    let own = region.region.name;
    let is_same_cluster = default.manifest.cluster == region.cluster.id.as_str();
    let mut listed = Vec::new();
    for original in default.catalog.spaces().live() {
        let alone =
            (!is_same_cluster).then(|| default.catalog.spaces_alone_in(own, &[original.id]));
        let space = alone.iter().flatten().next().map_or(original, |record| &record.space).clone();
        let settings = region.for_space(&space, &BTreeMap::new());
        let backup =
            space.is_run_by(own).then(|| find(arguments, default, region, &settings, space.id));
        let backup = backup.transpose()?.flatten();
        if is_same_cluster || backup.is_some() || original.is_run_by(default.manifest.author.region)
        {
            listed.push(ListedSpace { space, settings, backup });
        } else {
            print_note(&format!(
                "warning: the new cluster lacks the space {}; look for its backups in {}",
                space.name,
                names(original.regions()).join(", ")
            ));
        }
    }
    if arguments.searches() {
        note_unlisted(arguments, default, region)?;
    }
    Ok(listed)
}

/// Returns a backup of the space `id` from the first place that has one.
fn find(
    arguments: &Restore,
    default: &ChosenBackup,
    region: &Settings,
    settings: &Settings,
    id: SpaceId,
) -> Result<Option<ChosenBackup>, CliError> {
    let cluster = &*format!("{}+{id}", default.manifest.cluster);
    let running = &RunningCluster::default();
    let space = settings.space_name();
    let mut uncovered = None;
    for from in &places(arguments, default, region, space) {
        let wanted = Wanted {
            from,
            settings: Some(settings),
            space: Some(space),
            cluster: Some(cluster),
            running,
        };
        match choice::choose(arguments, wanted) {
            Ok(backup) if backup.manifest.cluster == cluster => {
                copy::check_owner(&backup.location, &backup.manifest, arguments, Some(settings))?;
                let Some(list) = ListAtBackup::read(arguments, &backup, settings)? else {
                    return Ok(Some(backup));
                };
                list.check_default(default)?;
                let Err(refusal) = list.check_join(default.catalog.spaces()) else {
                    return Ok(Some(backup));
                };
                print_note(&plain(&format!("warning: {refusal}")));
            }
            Ok(other) => print_note(&plain(&format!(
                "warning: skipping {}: it is a backup of {}, not of {cluster}",
                from.display(),
                other.manifest.cluster
            ))),
            Err(failure) if is_absence(&failure) => {}
            Err(failure @ CliError::TimeNotCovered { is_too_early: true, .. }) => {
                print_note(&format!("warning: space {space}: {failure}"));
            }
            Err(failure @ CliError::TimeNotCovered { .. }) => uncovered = Some(failure),
            Err(failure) => {
                let advice = format!(
                    "Nothing was restored. To go on without this backup of the space {space}, \
                     restore default without --all, and each other space with --space."
                );
                return Err(CliError::Advised { failure: Box::new(failure), advice });
            }
        }
    }
    // Another time may cover all spaces. Old backups of a space that only other regions hold are no reason to stop.
    let author = default.manifest.author.region;
    let is_held = default.catalog.spaces().get(id).is_some_and(|space| space.is_run_by(author));
    let Some(failure) = uncovered.filter(|_| is_held) else { return Ok(None) };
    let advice = format!("Nothing was restored. Choose a time that the space {space} covers too.");
    Err(CliError::Advised { failure: Box::new(failure), advice })
}

/// Returns the backups or folders in which to look for `space`, the best one first.
fn places(
    arguments: &Restore,
    default: &ChosenBackup,
    region: &Settings,
    space: SpaceName,
) -> Vec<PathBuf> {
    if !arguments.searches() {
        return spaces::namesakes(&arguments.from, space, region);
    }
    let mut places = Vec::new();
    // A manual backup has a namesake in each space. Scheduled ones may share a name by chance.
    let name = arguments.from.file_name().and_then(|name| ScheduledName::parse(name.to_str()?));
    if arguments.latest && arguments.from == default.location && name.is_none() {
        places = spaces::namesakes(&arguments.from, space, region);
        places.retain(|place| !source::is_missing(place));
    }
    places.extend(spaces::folders(searched_folder(arguments, default), space, Some(region)));
    places
}

/// Returns the folder with the backups of `default`. With --latest and --until, --from may name one of them.
fn searched_folder<'a>(arguments: &'a Restore, default: &ChosenBackup) -> &'a Path {
    let from = &arguments.from;
    from.parent().filter(|_| *from == default.location).unwrap_or(from)
}

/// Returns true if a place has no backup. One that cannot be read must not pass for a missing one.
fn is_absence(failure: &CliError) -> bool {
    match failure {
        CliError::NoBackups { .. } | CliError::NoManifest { .. } => true,
        CliError::Restore { source, .. } => matches!(
            &**source,
            RegionRestoreError::Restore(RestoreError::NoBackup { source, .. })
                if source.kind() == io::ErrorKind::NotFound
        ),
        _ => false,
    }
}

/// Warns of the spaces that are newer than the backup of `default`.
fn note_unlisted(
    arguments: &Restore,
    default: &ChosenBackup,
    region: &Settings,
) -> Result<(), CliError> {
    for name in spaces::stored_below(searched_folder(arguments, default), Some(region))? {
        if default.catalog.spaces().all.iter().any(|space| space.name == name) {
            continue;
        }
        if arguments.until.is_some() {
            print_note(&format!("the space {name} did not exist at that time"));
        } else {
            print_note(&format!(
                "warning: the space {name} has a folder of backups, but the backup of default does not \
                 list it; see docs/operating/restore.md#undo-a-dropped-space"
            ));
        }
    }
    Ok(())
}

impl<'a> Step<'a> {
    /// Checks that the storage of `settings` is vacant, or holds `backup` already.
    fn check(
        arguments: &Restore,
        backup: &'a ChosenBackup,
        settings: &'a Settings,
        spaces: &'a [SpaceId],
    ) -> Result<Self, CliError> {
        let step = Self { backup, settings, spaces, done: None };
        let destination = copy::destination(arguments, Some(settings));
        let (refusal, stopped) = if settings.storage.url.is_some() {
            let Some(stopped) = open_stopped(settings)? else { return Ok(step) };
            (RestoreError::DatabaseInUse, Some(stopped))
        } else {
            let Err(refusal) = backup::check_vacant(&destination) else { return Ok(step) };
            // The refusal also holds for a directory that cannot be opened.
            (refusal, open_stopped(settings).ok().flatten())
        };
        let Some(stopped) = stopped.filter(|stopped| step.has_made(stopped)) else {
            return Err(copy::failure(&backup.location, &destination, refusal));
        };
        let done = RestoredCopy { backup, identity: stopped.identity.clone(), destination };
        Ok(Self { done: Some(done), ..step })
    }

    /// Returns true if `stopped` is the result of this step: a new incarnation with exactly the backup's changes.
    fn has_made(&self, stopped: &StoppedRegion) -> bool {
        let manifest = &self.backup.manifest;
        let replica = stopped.identity.replica;
        let listed = stopped.view.catalog().spaces().live().map(|space| space.id);
        **stopped.view.vector() == manifest.vector
            && replica != manifest.author
            && manifest.vector.iter().all(|(writer, _)| writer != replica)
            && listed.collect::<BTreeSet<_>>() == self.spaces.iter().copied().collect()
    }

    fn perform(self, arguments: &Restore) -> Result<RestoredCopy<'a>, CliError> {
        let space = self.settings.space_name();
        if let Some(done) = self.done {
            print_note(&format!("the space {space} is already restored from this backup"));
            return Ok(done);
        }
        copy::restore(self.backup, arguments, Some(self.settings), self.spaces).map_err(|failure| {
            let advice = format!(
                "The space {space} is not restored. Mend the cause, and repeat the command."
            );
            CliError::Advised { failure: Box::new(failure), advice }
        })
    }
}

/// Names the data that the region lacks. Fails unless other regions can supply it.
fn report_gaps(default: &ChosenBackup, listed: &[ListedSpace]) -> Result<(), CliError> {
    let mut outcome = Ok(());
    let backups =
        listed.iter().filter_map(|listed| Some((listed.space.name, listed.backup.as_ref()?)));
    for (name, backup) in [(SpaceName::default(), default)].into_iter().chain(backups) {
        if let Some(shortfall) = backup.shortfall() {
            print_note(&format!("space {name}: {}", with_causes(&shortfall)));
            outcome = Err(CliError::LeftOut);
        }
    }
    for ListedSpace { space, settings, backup } in listed {
        if backup.is_some() || !space.is_run_by(settings.region.name) {
            continue;
        }
        let consequence = if settings.is_only_copy() {
            outcome = Err(CliError::LeftOut);
            "no other region has it, so it fails until you restore or drop it"
        } else {
            "the region copies it from another member, which must have its data"
        };
        print_note(&format!("warning: found no backup of the space {}; {consequence}", space.name));
    }
    outcome
}

fn names(regions: impl Iterator<Item = RegionId>) -> Vec<String> {
    regions.map(|region| region.to_string()).collect()
}

fn print(
    cx: &mut CommandContext<'_>,
    listed: &[ListedSpace],
    restored: &BTreeMap<SpaceName, RestoredCopy<'_>>,
) -> Result<(), CliError> {
    let default = SpaceName::default();
    if cx.printer.format == OutputFormat::Json {
        let object = |name| restored.get(&name).map_or_else(|| json!({}), RestoredCopy::to_json);
        let entry = |ListedSpace { space, backup, .. }: &ListedSpace| {
            let mut entry = object(space.name);
            entry["space"] = json!(space.name);
            entry["regions"] = json!(names(space.regions()));
            entry["backup"] =
                json!(backup.as_ref().map(|backup| backup.location.to_string_lossy()));
            entry
        };
        let mut line = object(default);
        line["spaces"] = listed.iter().map(entry).collect();
        return Ok(cx.printer.line(&line.to_string())?);
    }
    let mut grid = Grid::new(["SPACE", "REGIONS", "AS OF", "ITEMS", "BACKUP"]);
    let others =
        listed.iter().map(|listed| (listed.space.name, names(listed.space.regions()).join(",")));
    for (name, regions) in [(default, "all".to_owned())].into_iter().chain(others) {
        let [taken_at, items, backup] = match restored.get(&name) {
            Some(copy) => [
                copy.taken_at(),
                copy.backup.manifest.items.to_string(),
                plain(&copy.backup.location.to_string_lossy()),
            ],
            None => ["-"; 3].map(str::to_owned),
        };
        grid.row([name.to_string(), regions, taken_at, items, backup]);
    }
    Ok(cx.printer.grid(&mut grid)?)
}
