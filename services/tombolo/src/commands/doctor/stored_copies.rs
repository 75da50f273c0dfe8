//! A stopped region keeps each space in a directory or a schema of its own. The list in `default` says which it should have.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tombolo_causality::RegionId;
use tombolo_findings::{Check, Finding, unused_section};
use tombolo_replication::space::{CopyState, Space};
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_storage::with_causes;

use super::{Examination, stopped};
use crate::failure::CliError;
use crate::stored_spaces::{StoredSpaceError, StoredSpaces};

/// Adds the spaces of the region in `directory` to its examination.
pub(super) fn examine(
    directory: &Path,
    settings: Option<&Settings>,
    whole: &mut Examination,
) -> Result<(), CliError> {
    let folder = directory.join(Settings::SPACES_FOLDER);
    let unreadable = |source| CliError::Input { what: folder.display().to_string(), source };
    let mut unlisted = entries(&folder).map_err(unreadable)?;
    if unlisted.is_empty() && settings.is_some_and(Settings::is_witness) {
        return Ok(());
    }
    let read =
        || settings.map_or_else(|| StoredSpaces::in_directory(directory, None), StoredSpaces::read);
    let stored = match stopped::without_panic_reports(read).map_err(unreadable)? {
        Ok(stored) => stored,
        // The examination of `default` has named the cause.
        Err(StoredSpaceError::Running) => return Ok(()),
        Err(_) if unlisted.is_empty() => return Ok(()),
        Err(error) => {
            whole.findings.push(Finding::warning(
                Check::Spaces,
                format!("the spaces in {} could not be examined: {}", folder.display(), with_causes(&error)),
                "Keep that folder, because it may hold the only copy of a space. --data-dir examines each directory in it.",
            ));
            return Ok(());
        }
    };
    let list = stored.catalog.spaces();
    for space in &list.all {
        let Some(copy) = space.copy(stored.region) else { continue };
        let place = folder.join(space.id.to_string());
        unlisted.retain(|entry| *entry != place);
        let findings = if copy.state.runs() {
            whole.spaces.push(space.name.to_string());
            examine_copy(space, copy.state, &place, settings)?
        } else {
            Vec::from_iter(place.exists().then(|| unerased(stored.region, copy.state, &place)))
        };
        whole
            .findings
            .extend(findings.into_iter().map(|finding| finding.in_space(space.name.as_str())));
    }
    whole.findings.extend(unlisted.iter().map(|place| Finding::warning(
        Check::Spaces,
        format!("{} belongs to no space that the region lists", place.display()),
        "After a restore, the list may be old. Start the region, and delete the directory only if no space has that id.",
    )));
    let sections = settings.iter().flat_map(|settings| settings.spaces.keys());
    let unused = sections.filter(|name| list.named(**name).is_none());
    whole.findings.extend(unused.map(|name| unused_section(stored.region.as_str(), name.as_str())));
    Ok(())
}

fn examine_copy(
    space: &Space,
    state: CopyState,
    place: &Path,
    settings: Option<&Settings>,
) -> Result<Vec<Finding>, CliError> {
    let identity = SpaceIdentity { name: space.name, id: space.id };
    let settings = settings.map(|settings| settings.for_stored_space(identity));
    if let Some(settings) = settings.as_ref().filter(|settings| settings.storage.url.is_some()) {
        return Ok(Vec::from_iter(stopped::database(settings, place)));
    }
    if !place.exists() {
        let missing = Finding::error(
            Check::Directory,
            format!("{} is missing", place.display()),
            "At its start the region copies the space from another member. Without one, see \
             docs/operating/restore.md#restore-one-space.",
        );
        return Ok(Vec::from_iter((state == CopyState::Member).then_some(missing)));
    }
    let mut findings = stopped::examine_directory(place, settings.as_ref())?.findings;
    // The copies share the disk of `default`.
    findings.retain(|finding| finding.check != Check::Space);
    Ok(findings)
}

fn unerased(region: RegionId, state: CopyState, place: &Path) -> Finding {
    let advice = if state == CopyState::Lost {
        "Save its last writes with `tombolo export-unshipped`, and then delete the directory."
    } else {
        "Start the region, which then erases it."
    };
    Finding::warning(
        Check::Spaces,
        format!("{region} has not erased its copy in {}", place.display()),
        advice,
    )
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}
