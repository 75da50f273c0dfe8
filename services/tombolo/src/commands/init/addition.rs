//! `tombolo init --add` writes the folder of a region that joins an existing cluster.
//!
//! It needs the authority and one member's settings, and changes neither.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{self, Path};
use std::slice;

use tombolo_settings::{CONFIG_DIR, Listener, Settings};
use tombolo_tls::{Authority, IssuedFiles, Tls, Validity};

use super::member::MemberFile;
use super::{
    ADMIN, CERTIFICATE_DAYS, ENVIRONMENT, Placement, SETTINGS, backups, cannot_write,
    check_settings, report, shared_data_dir, shown_dir, usage, write_region,
};
use crate::cli::Init;
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::quoted;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    arguments: &Init,
    region: &Placement,
) -> Result<(), CliError> {
    let dir = &arguments.dir;
    let folder = dir.join(region.name.as_str());
    if folder.symlink_metadata().is_ok() {
        return Err(CliError::RegionFolderExists { path: folder });
    }
    let members = read_members(arguments)?;
    let Some(source) = members.iter().find(|member| !member.settings.is_witness()) else {
        return Err(usage(format!(
            "{} has no folder of a region of this cluster; fetch a member's {SETTINGS}, and pass it as --like",
            dir.display()
        )));
    };
    let others: Vec<_> = members.iter().flat_map(MemberFile::listed).collect();
    let own = place(region, &members, &others)?;
    // The member's data directory may be in use on a shared host.
    let shares_host = others.iter().any(|other| other.shares_host_with(&own));
    let data_dir =
        arguments.data_dir.clone().or_else(|| shares_host.then(|| format!("{CONFIG_DIR}/data")));
    let render = |stem: &str| source.settings_for(&own, stem, data_dir.as_deref(), arguments);
    let settings = check_settings(&render(own.name.as_str()))?;
    own.check_redis_ports(&settings, &others)?;
    for neighbour in others.iter().filter(|other| other.shares_host_with(&own)) {
        // A neighbour whose folder is gone is taken to be like the source.
        let file = members.iter().find(|member| member.settings.region.name == neighbour.name);
        let theirs = &file.unwrap_or(source).settings;
        neighbour.check_redis_ports(theirs, slice::from_ref(&own))?;
        if arguments.data_dir.is_some() && theirs.region.data_dir == settings.region.data_dir {
            return Err(shared_data_dir(&own));
        }
    }
    write(dir, &own, source, render)?;
    let dir = shown_dir(arguments);
    Ok(report(cx, dir, [(&own, &settings)], &steps(dir, &own, &settings, source))?)
}

/// Reads the file of --like, and then those in --dir.
fn read_members(arguments: &Init) -> Result<Vec<MemberFile>, CliError> {
    let admin = arguments.dir.join(ADMIN);
    if matches!(Authority::files(&admin).key.try_exists(), Ok(false)) {
        return Err(usage(format!(
            "{} has no authority; pass as --dir the directory that holds {ADMIN}/ca.key",
            arguments.dir.display()
        )));
    }
    let authority = Authority::open(&admin)?;
    let cluster = authority.cluster();
    let mut members = MemberFile::find(&arguments.dir, cluster)?;
    if let Some(path) = &arguments.like {
        let member = MemberFile::read(path)?;
        if member.settings.cluster.id.as_str() != cluster || member.settings.is_witness() {
            return Err(usage(format!(
                "--like needs the settings of a region with data in cluster {cluster:?}, which {} is not",
                path.display()
            )));
        }
        members.insert(0, member);
    }
    Ok(members)
}

fn place(
    region: &Placement,
    members: &[MemberFile],
    others: &[Placement],
) -> Result<Placement, CliError> {
    for member in members {
        if member.listed().any(|other| other.name == region.name) {
            return Err(usage(format!(
                "{} already lists {}; choose another name",
                member.path.display(),
                region.name
            )));
        }
    }
    Ok(region.clone().beside(others)?)
}

/// Writes the folder. `render` returns the settings for the stem of the certificate's name.
fn write(
    dir: &Path,
    own: &Placement,
    source: &MemberFile,
    render: impl Fn(&str) -> String,
) -> Result<(), CliError> {
    let failed = cannot_write(dir);
    let staging = tempfile::tempdir_in(dir).map_err(&failed)?;
    let admin = path::absolute(dir.join(ADMIN)).map_err(&failed)?;
    let issued = issue(&admin, staging.path(), own)?;
    // While an authority is being replaced, the member trusts two.
    let trusted = source.settings.tls.ca_file.clone().filter(|file| file.exists());
    let trusted = trusted.unwrap_or_else(|| Authority::files(&admin).certificate);
    let stem = issued.key.file_stem().unwrap_or_default().to_string_lossy();
    let staged = staging.path().join(own.name.as_str());
    write_region(&staged, &render(&stem), &trusted, &issued).map_err(&failed)?;
    let settings = Settings::load(&staged.join(SETTINGS), []).map_err(CliError::Settings)?;
    if let Err(error) = Tls::load(&settings)?.check_own() {
        return Err(usage(format!(
            "{} does not trust the authority in {}: {error}",
            trusted.display(),
            admin.display()
        )));
    }
    fs::rename(staged, dir.join(own.name.as_str())).map_err(failed)
}

/// Issues into `staging`. An authority writes beside its key, where it could replace an earlier certificate.
fn issue(admin: &Path, staging: &Path, own: &Placement) -> Result<IssuedFiles, CliError> {
    let originals = Authority::files(admin);
    let links = Authority::files(staging);
    symlink(originals.certificate, links.certificate).map_err(cannot_write(staging))?;
    symlink(originals.key, links.key).map_err(cannot_write(staging))?;
    let validity = Validity::days(CERTIFICATE_DAYS);
    Ok(Authority::open(staging)?.issue(own.name, slice::from_ref(&own.host), validity)?)
}

fn steps(dir: &Path, own: &Placement, settings: &Settings, source: &MemberFile) -> Vec<String> {
    let name = own.name;
    let mut steps = vec![format!(
        "Check that {} is up to date: {name} got its settings.",
        quoted(&source.path)
    )];
    if source.settings.storage.url.is_some() {
        steps.push(format!("Set storage.url if {name} is to use a database too."));
    }
    for setting in source.file_settings() {
        steps.push(format!("Give {name} the file that {setting} names."));
    }
    steps.extend(backups::steps(&settings.backup));
    steps.extend([
        format!("Copy the folder to its machine, and run there: tombolo serve --config {name}/{SETTINGS}"),
        format!(
            "Then add it from here: . {} && tombolo members add {name} {}",
            quoted(dir.join(ADMIN).join(ENVIRONMENT)),
            quoted(own.address(Listener::Replication)),
        ),
        "Follow its copy of the data with: tombolo members".to_owned(),
    ]);
    steps
}
