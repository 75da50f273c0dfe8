//! The arguments of `tombolo backup`, `tombolo backups` and `tombolo restore`.

use std::path::PathBuf;

use clap::Args;
use tombolo_files::{TimeError, TimeSyntax};

/// The arguments of `tombolo backup`.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// The directory to create: an absolute path on the region's machine, inside its backup.directory.
    /// Each space writes to a folder spaces/NAME there, unless the space has its own.
    pub(crate) path: String,
    /// Also back up each other space of the region, under the same name in the space's own folder.
    #[arg(long)]
    pub(crate) all: bool,
}

/// List the backups in a directory or in S3-compatible storage, oldest first.
///
/// A backup with an archive restores any time from TAKEN AT to UNTIL.
///
/// Without --space, the backups of the other spaces follow. They are in spaces/NAME below the folder, or in the
/// directory or the bucket that --config gives a space.
#[derive(Debug, Args)]
pub(crate) struct BackupsArgs {
    /// The folder that holds the backups: a directory on this machine, or `s3://BUCKET/PREFIX`.
    #[arg(value_name = "DIR|URL")]
    pub(crate) location: PathBuf,
    /// A settings file with the endpoint and the credentials for S3. The default is the AWS_* variables.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// Restore a data directory, or one table, from a backup.
///
/// Restore a directory while its region is stopped. When it starts again, its peers send it the writes made
/// since the backup. With --table, the items go into a new table of the running cluster at --url. If --config
/// sets storage.url and --to is absent, the region is restored into that database.
///
/// A backup holds one space. With --all, the command restores `default` and each other space of the region. It
/// checks all their backups first, and can be repeated after a failure.
///
/// --latest replays all changes that `backup.archive_interval_s` has archived, and --until those up to a time.
///
/// Exits with 2 if the folder has backups of several owners or histories. Exits with 3 if there is no such backup or
/// table, or if no backup covers the time. Exits with 4 if the target is not empty, the backup is another region's,
/// its folder has a newer list of spaces with other regions, or the new table exists. It also exits with 4 after a
/// restore that left data out, and names that data.
#[derive(Clone, Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
#[command(mut_arg("no_pacing", |option| option.requires("table").conflicts_with("to")))]
pub(crate) struct Restore {
    /// The backup: a directory on this machine, or `s3://BUCKET/PREFIX/NAME`.
    #[arg(long, value_name = "DIR|URL")]
    pub(crate) from: PathBuf,
    /// Take the newest of the backups in the folder --from, or the one that it names, and replay its archive. With
    /// --table, take the backup without its archive. If the folder has writes that the result lacks, the command
    /// names them, and exits with 4.
    #[arg(long)]
    pub(crate) latest: bool,
    /// Restore the data as it was at this time, such as 2027-03-01T14:02:59Z, from the newest backup whose archive
    /// covers it. --from may be a folder of backups. Without --table, a cluster of several regions needs a new
    /// `cluster.id`.
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "latest")]
    pub(crate) until: Option<u64>,
    /// Also restore each other space of the region, from the space's own folder. In another cluster, each space
    /// begins in this region alone.
    #[arg(long, requires = "config", conflicts_with_all = ["to", "table", "new_name"])]
    pub(crate) all: bool,
    /// The data directory, which must be empty or absent. Defaults to `region.data_dir` of --config.
    #[arg(long, value_name = "DATA_DIR", required_unless_present_any = ["config", "table"])]
    pub(crate) to: Option<PathBuf>,
    /// The settings file of the region to restore, which also gives access to S3. Without --table, a backup of
    /// another region is then refused.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Accept a backup that was taken from another region or cluster.
    #[arg(long, requires = "config")]
    pub(crate) foreign: bool,
    /// Accept a backup although a newer one in its folder gives a space other regions. A region that has left the
    /// space may then get its data again.
    #[arg(long, conflicts_with = "table")]
    pub(crate) old_placement: bool,
    /// Restore only this table of the backup, into a running cluster.
    #[arg(long, value_name = "TABLE", requires = "new_name", conflicts_with = "to")]
    pub(crate) table: Option<String>,
    /// The name of the table to create. It may be the old name, if that table was dropped.
    #[arg(long = "as", value_name = "NEW", requires = "table", conflicts_with = "to")]
    pub(crate) new_name: Option<String>,
    /// Load the items although NEW exists, to finish an interrupted restore. This overwrites items. Counters and
    /// first writes stay, and the command exits with 4 if they differ from the backup.
    #[arg(long, requires = "table", conflicts_with = "to")]
    pub(crate) resume: bool,
    #[command(flatten)]
    pub(crate) pacing: super::PacingArgs,
}

impl Restore {
    /// Returns true if --from may be a folder of backups.
    pub(crate) fn searches(&self) -> bool {
        self.latest || self.until.is_some()
    }

    /// Returns true if the restore includes a backup's archive.
    pub(crate) fn replays(&self) -> bool {
        self.until.is_some() || self.latest && self.table.is_none()
    }
}

fn parse_time(text: &str) -> Result<u64, TimeError> {
    TimeSyntax::Argument.unix_ms(text)
}
