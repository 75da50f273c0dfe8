//! Defines the arguments of the commands that set up and examine a cluster.

use std::path::PathBuf;

use clap::Args;
use tombolo_settings::{BackupDirectory, ClusterId, S3Endpoint, S3Url};

use crate::commands::Placement;

/// Write the settings, certificates and first token of a new cluster, or prepare a further region.
///
/// Each region gets a folder to copy to its machine. The folder `admin` holds the certificate authority and the
/// token: keep it secret. All listeners require TLS, and clients need a token. Nothing is overwritten.
#[derive(Debug, Args)]
pub(crate) struct Init {
    /// The regions, each with the host name or IP address by which its peers and clients reach it.
    ///
    /// PORT is the replication port, 7403 by default. The API and admin ports are the two before it. Each further
    /// region on one host adds 10.
    #[arg(required_unless_present = "add", value_name = "REGION=HOST[:PORT]")]
    pub(crate) regions: Vec<Placement>,
    /// Prepare a further region for the cluster whose folders are in --dir.
    ///
    /// It gets a member's settings, and a certificate from the authority in the folder `admin`.
    #[arg(long, value_name = "REGION=HOST[:PORT]", conflicts_with_all = ["regions", "witnesses", "cluster"])]
    pub(crate) add: Option<Placement>,
    /// The settings file of the member from which --add copies. The default is one in --dir.
    #[arg(long, value_name = "FILE", requires = "add", conflicts_with = "regions")]
    pub(crate) like: Option<PathBuf>,
    /// A voter without data. A cluster of two regions needs one to fail over.
    #[arg(long = "witness", value_name = "NAME=HOST[:PORT]")]
    pub(crate) witnesses: Vec<Placement>,
    /// The cluster's id, as in the setting cluster.id.
    #[arg(long, default_value = "tombolo", value_name = "ID")]
    pub(crate) cluster: ClusterId,
    /// The directory in which to write the folders.
    #[arg(long, default_value = ".", value_name = "DIR")]
    pub(crate) dir: PathBuf,
    /// The data directory on each machine, such as /var/lib/tombolo/data. The default is `data` in the region's folder.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<String>,
    /// Listen for Redis clients on the port after the replication port. They need TLS and a token too.
    #[arg(long)]
    pub(crate) redis: bool,
    /// Also listen for Redis clients that demand a real sentinel, two ports after the port for Redis.
    #[arg(long, requires = "redis")]
    pub(crate) sentinel: bool,
    /// Take a backup every day into this directory of each machine, such as /var/lib/tombolo/backups.
    #[arg(long, value_name = "DIR")]
    pub(crate) backup_dir: Option<BackupDirectory>,
    /// Also upload the backups to `s3://BUCKET/PREFIX`. Each region takes the keys from its environment.
    #[arg(long, value_name = "URL", requires = "backup_dir")]
    pub(crate) backup_s3_url: Option<S3Url>,
    /// The server of that bucket, unless it is Amazon S3.
    #[arg(long, value_name = "URL", requires = "backup_s3_url")]
    pub(crate) backup_s3_endpoint: Option<S3Endpoint>,
}

/// Examine a running cluster or a stopped region, and say what is wrong and what to do.
///
/// It changes nothing. Without --config and --data-dir, it examines all regions through the one at --url.
/// It covers all spaces, unless --space names one. Exits with 4 if it finds an error or a warning.
#[derive(Debug, Args)]
pub(crate) struct Doctor {
    /// The settings file of a stopped region, to examine it with its certificates and its data directory.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// The data directory of a stopped region. It overrides that of --config.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
}

/// Check that a database can hold a region.
///
/// It runs the storage contract in tables of its own, and removes them. Exits with 1 if a check fails.
#[derive(Debug, Args)]
pub(crate) struct StorageCheck {
    /// The database, as in the setting storage.url.
    #[arg(value_name = "URL", env = "TOMBOLO__STORAGE__URL", hide_env_values = true)]
    #[arg(required_unless_present = "config")]
    pub(crate) database: Option<String>,
    /// Check the database of this settings file instead, or with --space that of a space.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// A file with the password.
    #[arg(long, value_name = "FILE", env = "TOMBOLO__STORAGE__PASSWORD_FILE")]
    pub(crate) password_file: Option<PathBuf>,
    /// The CA that signed the database's certificate.
    #[arg(long, value_name = "FILE", env = "TOMBOLO__STORAGE__CA_FILE")]
    pub(crate) ca_file: Option<PathBuf>,
    /// Accept a database without synchronous standbys.
    #[arg(long, env = "TOMBOLO__STORAGE__SINGLE_COPY")]
    pub(crate) single_copy: bool,
}

/// Let a region begin empty in its database.
///
/// A node that knows that its region had data waits for a restore if the database is empty. This command ends
/// that wait for all nodes, once. It creates the region's tables if they are missing, and deletes nothing.
/// Exits with 1 if they are partly restored.
#[derive(Debug, Args)]
pub(crate) struct StorageInit {
    /// The settings file of one of the region's nodes.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
}
