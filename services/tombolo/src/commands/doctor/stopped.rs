//! These checks examine a region from its own machine: its settings, certificates, peers and data directory.

use std::io;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::os::unix::fs::MetadataExt as _;
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tombolo_bodies::region::CertificateBody;
use tombolo_findings::{
    Check, Finding, RENEW, expiring, low_space, quarantined, removed, unprotected,
};
use tombolo_postgres::NodeDatabase;
use tombolo_region::{DirectoryReport, StartError, inspect_directory};
use tombolo_settings::Settings;
use tombolo_settings::{MemberSettings, PeerAddress};
use tombolo_storage::disk::{CopyOnWriteDisk, DiskOpenError};
use tombolo_storage::{StorageError, with_causes};
use tombolo_tls::{CertificateExpiry, Tls};

use super::{Examination, stored_copies};
use crate::failure::CliError;
use crate::output::with_spinner;

const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) fn examine_region(
    config: &Path,
    data_dir: Option<&Path>,
) -> Result<Examination, CliError> {
    let subject = config.display().to_string();
    let mut settings = match Settings::load(config, std::env::vars_os()) {
        Ok(settings) => settings,
        Err(error) => {
            let remedy =
                "Correct that: the region would not start. See docs/reference/settings.md.";
            let findings = vec![Finding::error(Check::Settings, with_causes(&error), remedy)];
            return Ok(Examination::new(subject, findings));
        }
    };
    let name = settings.region.name;
    let listeners: Vec<_> = settings.unprotected().iter().map(|it| it.name()).collect();
    let mut findings = Vec::from_iter(certificates(&settings));
    findings.extend(unprotected(name.as_str(), &listeners));
    let peers = settings.cluster.regions.iter().chain(&settings.cluster.witnesses);
    findings.extend(peers.filter(|peer| peer.name != name).filter_map(reachability));
    if let Some(data_dir) = data_dir {
        data_dir.clone_into(&mut settings.region.data_dir);
    }
    let directory = &settings.region.data_dir;
    if let Some(url) = &settings.storage.url {
        findings.extend(database(&settings, directory));
        if directory.join("identity").exists() {
            findings.push(Finding::error(
                Check::Directory,
                format!("{} holds a region, but storage.url is set", directory.display()),
                "Give the node an empty directory. A backup moves the region into the database.",
            ));
        }
        let is_usable = findings.iter().all(|finding| finding.check != Check::Database);
        let mut whole =
            Examination::new(format!("{subject} and the connection to {url}"), findings);
        if is_usable {
            stored_copies::examine(directory, Some(&settings), &mut whole)?;
        }
        return Ok(whole);
    }
    if data_dir.is_none() && matches!(directory.try_exists(), Ok(false)) {
        let subject = format!("{subject} (the first start creates {})", directory.display());
        return Ok(Examination::new(subject, findings));
    }
    let stored = examine_directory(directory, Some(&settings))?;
    findings.extend(stored.findings);
    let mut whole = Examination::new(format!("{subject} and {}", stored.subject), findings);
    stored_copies::examine(directory, Some(&settings), &mut whole)?;
    Ok(whole)
}

pub(super) fn database(settings: &Settings, directory: &Path) -> Option<Finding> {
    let error = NodeDatabase::check(settings, directory).err()?;
    Some(Finding::error(
        Check::Database,
        with_causes(&error),
        "Check [storage] and the database; see docs/operating/postgres.md.",
    ))
}

fn certificates(settings: &Settings) -> Option<Finding> {
    let unusable = |error, remedy| Finding::error(Check::Certificates, with_causes(&error), remedy);
    let tls = match Tls::load(settings) {
        Ok(tls) => tls,
        Err(error) => {
            return Some(unusable(
                error,
                "Correct the files that [tls] names; see docs/operating/tls.md.",
            ));
        }
    };
    let describe = |expiry: CertificateExpiry| CertificateBody {
        name: expiry.certificate.to_owned(),
        days_left: expiry.days_left(),
        notice_days: expiry.notice_days(),
    };
    let certificates: Vec<_> = tls.expiries().into_iter().map(describe).collect();
    let has_expired = certificates.iter().any(|certificate| certificate.days_left < 0.0);
    match tls.check_own() {
        Err(error) if !has_expired => Some(unusable(error, RENEW)),
        _ => expiring(settings.region.name.as_str(), &certificates),
    }
}

fn reachability(MemberSettings { name, replication }: &MemberSettings) -> Option<Finding> {
    let error = dial(replication).err()?;
    Some(Finding::warning(
        Check::Reachability,
        format!("this machine cannot reach {name} at {replication}: {error}"),
        format!(
            "If {name} runs, check its address, and that firewalls admit its replication port."
        ),
    ))
}

fn dial(address: &PeerAddress) -> io::Result<()> {
    let mut result = Err(io::ErrorKind::NotFound.into());
    for resolved in (address.host(), address.port()).to_socket_addrs()? {
        result = result.or_else(|_| TcpStream::connect_timeout(&resolved, DIAL_TIMEOUT).map(drop));
    }
    result
}

pub(super) fn examine_directory(
    directory: &Path,
    settings: Option<&Settings>,
) -> Result<Examination, CliError> {
    let name = directory.display().to_string();
    let unreadable = |source| CliError::Input { what: name.clone(), source };
    let disk = rustix::fs::statvfs(directory).map_err(|error| unreadable(error.into()))?;
    let unreserved = disk.f_blocks.saturating_sub(disk.f_bfree) + disk.f_bavail;
    let [free, total] = [disk.f_bavail, unreserved].map(|it| it.saturating_mul(disk.f_frsize));
    let mut findings = Vec::from_iter(low_space(&name, free, total));
    findings.extend(foreign_file(directory).map_err(unreadable)?.map(|file| {
        Finding::warning(
            Check::Directory,
            format!("{} has another owner than its directory", file.display()),
            "Give all files to the region's user, with `chown -R`.",
        )
    }));
    let inspect = || CopyOnWriteDisk::open(directory).map(|disk| inspect_directory(disk, settings));
    let inspected = with_spinner("reading the directory", || without_panic_reports(inspect));
    let mut subject = name.clone();
    match inspected.map_err(unreadable)? {
        Ok(Ok(Some(report))) => findings.extend(contents(&report)),
        Ok(Ok(None)) if settings.is_some() => subject.push_str(" (it holds no items)"),
        Ok(Ok(None)) => findings.push(Finding::error(
            Check::Directory,
            format!("{name} holds no region's data"),
            "Name the directory that region.data_dir names. Examine a region in a database with --config.",
        )),
        Ok(Err(error @ StartError::Storage(StorageError::Lost { what: "state" })))
            if settings.is_none() =>
        {
            let mut finding = unusable(directory, &error);
            finding.advice.push_str(" A witness has no state: examine it with --config.");
            findings.push(finding);
        }
        Ok(Err(error)) => findings.push(unusable(directory, &error)),
        Err(error @ DiskOpenError::Locked { .. }) => findings.push(Finding::warning(
            Check::Directory,
            format!("{error}, so its files were not read"),
            "Stop the region first, or examine it while it runs, with --url.",
        )),
        Err(error) => return Err(unreadable(io::Error::other(error))),
    }
    Ok(Examination::new(subject, findings))
}

/// The state engine may panic on a damaged file. That becomes a finding, and must not look like a crash.
/// A panic that `work` does not catch becomes the error.
pub(super) fn without_panic_reports<T>(work: impl FnOnce() -> T) -> io::Result<T> {
    let hook = panic::take_hook();
    panic::set_hook(Box::new(|_| {}));
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    panic::set_hook(hook);
    result.map_err(|payload| {
        let formatted = payload.downcast_ref::<String>().map(String::as_str);
        let message = formatted.or_else(|| payload.downcast_ref().copied()).unwrap_or_default();
        io::Error::other(format!("the examination panicked: {message}"))
    })
}

/// Finds a file that the directory's owner may be unable to open, as after a start by root.
fn foreign_file(directory: &Path) -> io::Result<Option<PathBuf>> {
    let owner = directory.metadata()?.uid();
    for entry in directory.read_dir()? {
        let (path, found) = entry.and_then(|it| Ok((it.path(), it.metadata()?)))?;
        // A mounted volume often belongs to root, and its files to the region.
        if found.is_file() && found.uid() != owner && owner != 0 {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

fn contents(
    DirectoryReport { region, is_removed, paused, quarantined: changes }: &DirectoryReport,
) -> Vec<Finding> {
    let pause = |peer| {
        Finding::warning(
            Check::Replication,
            format!("{region} has paused its link to {peer}"),
            format!("After its start, run `tombolo links resume {peer}` against {region}."),
        )
    };
    let removal = is_removed.then(|| removed(region.as_str()));
    paused.iter().map(pause).chain(removal).chain(quarantined(region.as_str(), *changes)).collect()
}

fn unusable(directory: &Path, error: &StartError) -> Finding {
    let storage = if let StartError::Storage(error) = error { Some(error) } else { None };
    let remedy = match storage {
        Some(StorageError::Foreign { .. }) => "Correct region.name, region.data_dir or cluster.id.",
        Some(StorageError::HalfRestored) => "Run `tombolo restore` again.",
        Some(error) if error.is_newer_release() => "Run the release that wrote it, or a later one.",
        Some(error) if error.is_damage() => {
            "Keep the directory, and rebuild the region from a backup or from its peers; see \
             docs/operating/disks.md#replace-a-damaged-directory."
        }
        _ => {
            "No damage was found, so do not delete the directory. Remove the cause, and try again."
        }
    };
    let file = storage.and_then(StorageError::file_name).map(|name| directory.join(name));
    let file = file.as_deref().unwrap_or(directory).display();
    Finding::error(Check::Directory, format!("{file}: {}", with_causes(error)), remedy)
}
