//! A region erases its copy of a space that it has left, or that was dropped.
//!
//! ```text
//!  lock ─▶ a member confirms ─▶ save unshipped writes ─▶ mark ─▶ backups ─▶ schema ─▶ files ─▶ directory
//! ```
//!
//! Nothing is removed before the mark, and the directory goes last. So a repetition after a crash neither reads half a
//! store, nor forgets a part. A drop needs no confirmation, and keeps the backups. No bucket is ever touched.

mod backups;
mod unshipped;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use anyhow::{Context as _, bail, ensure};
use tombolo_postgres::Postgres;
use tombolo_region::{ErasureAnswers, Process, StoppedRegion};
use tombolo_replication::space::{Space, Spaces};
use tombolo_settings::Settings;
use tombolo_storage::database::StoredLease;
use tombolo_storage::disk::{CopyOnWriteDisk, Disk as _, RealDisk, sync_parent};

/// The empty file in a directory whose data may be partly removed.
const MARK: &str = "erasing";

/// A space's schema, whose lease no node renews.
struct IdleSchema {
    database: Arc<Postgres>,
    lease: StoredLease,
}

/// Erases the stopped copy or witness that `settings` describe. It blocks, and may be repeated.
///
/// Fails while saved writes wait for the operator, because the region holds some of the space's data until then.
pub(crate) async fn erase(
    process: &Process,
    settings: &Settings,
    space: &Space,
) -> anyhow::Result<()> {
    let directory = &settings.region.data_dir;
    let disk = RealDisk::open(directory)?;
    let schema = IdleSchema::open(settings)?;
    let has_left = !space.is_dropped && !settings.is_witness();
    let backups = if has_left { backups::find(settings)? } else { Vec::new() };
    // Other nodes may have filled a schema again since the mark.
    let mark = schema.as_ref().map_or_else(|| MARK.to_owned(), IdleSchema::saved_mark);
    if has_left && !disk.exists(&mark)? {
        let stores = open_stores(settings, schema.as_ref()).context(
            "cannot search the copy for unshipped writes; to erase it unread, remove it by hand",
        )?;
        if !stores.is_empty() || !backups.is_empty() {
            let known = process.spaces.get();
            let answers = ErasureAnswers::ask(settings, space, &stores, &known, &process.tls).await;
            unshipped::save(&stores, &answers, directory)?;
        }
    }
    let saved = directory.join(unshipped::FILE);
    // This node's disk may not last, and another node would report the erasure once the schema is gone.
    if has_left && schema.is_some() && saved.try_exists()? {
        set_mark(&disk, &mark)?;
        bail!(
            "the copy holds writes that no member has; move or delete {} \
             (see docs/operating/change-a-space.md)",
            saved.display()
        );
    }
    set_mark(&disk, MARK)?;
    backups.iter().try_for_each(|backup| backups::remove(backup))?;
    if let Some(IdleSchema { database, lease }) = schema {
        database.erase(lease).context("cannot drop the space's tables")?;
    }
    remove_data(directory)?;
    ensure!(
        !(has_left && saved.try_exists()?),
        "the copy is erased, except for writes that no member has; move or delete {} \
         (see docs/operating/change-a-space.md)",
        saved.display()
    );
    remove(directory)?;
    if !settings.is_witness() {
        log_erasure(settings, space, backups.len());
    }
    Ok(())
}

/// Warns of the directories of spaces that `list` does not know. It may come from an old backup, so they stay.
pub(crate) fn warn_of_unknown(settings: &Settings, list: &Spaces) {
    let is_known = |path: &PathBuf| {
        list.all.iter().any(|space| path.with_extension("") == settings.space_directory(space.id))
    };
    match entries(&settings.region.data_dir.join(Settings::SPACES_FOLDER)) {
        Ok(paths) => {
            for path in paths.iter().filter(|path| !is_known(path)) {
                let directory = path.display();
                tracing::warn!(%directory, "the list of spaces does not know this directory; keeping it");
            }
        }
        Err(error) => tracing::warn!("{error:#}"),
    }
}

impl IdleSchema {
    fn open(settings: &Settings) -> anyhow::Result<Option<Self>> {
        if settings.storage.url.is_none() {
            return Ok(None);
        }
        let Some(database) = Postgres::open(settings)? else { return Ok(None) };
        let lease = database.idle_lease()?.context("another node still runs the space")?;
        Ok(Some(Self { database: Arc::new(database), lease }))
    }

    /// Names the empty file which tells that this node has saved the schema's writes. A later run changes the name.
    fn saved_mark(&self) -> String {
        format!("saved-{}-{}", self.lease.holder, self.lease.revision)
    }
}

fn set_mark(disk: &RealDisk, name: &str) -> io::Result<()> {
    if !disk.exists(name)? {
        disk.create(name)?;
        disk.sync_dir("")?;
    }
    Ok(())
}

/// Opens the data in the directory and in the schema. After a change of the settings, both may have some.
fn open_stores(
    settings: &Settings,
    schema: Option<&IdleSchema>,
) -> anyhow::Result<Vec<StoppedRegion>> {
    let files = CopyOnWriteDisk::unlocked(&settings.region.data_dir);
    let mut stores = Vec::from_iter(StoppedRegion::in_directory(files, Some(settings))?);
    if let Some(schema) = schema {
        stores.extend(StoppedRegion::in_database(schema.database.clone(), settings)?);
    }
    Ok(stores)
}

/// Empties the directory, but for its lock, its mark and the saved writes. Also removes the directories that
/// `recover-fork` has left beside it.
fn remove_data(directory: &Path) -> anyhow::Result<()> {
    let mut paths = entries(directory)?;
    paths.retain(|path| ![".lock", MARK, unshipped::FILE].iter().any(|kept| path.ends_with(kept)));
    let beside = entries(&directory.with_file_name(""))?.into_iter();
    paths.extend(beside.filter(|path| path != directory && path.with_extension("") == directory));
    paths.iter().try_for_each(|path| remove(path))
}

fn log_erasure(settings: &Settings, space: &Space, backups: usize) {
    tracing::info!(backups, "erased this region's copy of the space");
    if let Some(directory) = settings.backup.directory.path()
        && space.is_dropped
        && !backups::find(settings).is_ok_and(|kept| kept.is_empty())
    {
        tracing::warn!(directory = %directory.display(), "backups of the dropped space stay until you delete them");
    }
    if let Some(url) = &settings.backup.s3_url {
        tracing::warn!(%url, "the space's backups in the bucket stay until you delete them");
    }
}

/// Lists a directory. A missing one is empty.
fn entries(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let list = || fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect();
    let listed: io::Result<Vec<_>> = list();
    match listed {
        Ok(paths) => Ok(paths.into_iter().filter(|path| !path.ends_with("lost+found")).collect()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error).with_context(|| format!("cannot list {}", directory.display())),
    }
}

/// Removes a file or a directory, if it exists; durable at return.
fn remove(path: &Path) -> anyhow::Result<()> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match removed.and_then(|()| sync_parent(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", path.display())),
    }
}
