//! The arguments of `tombolo import`.

use std::path::PathBuf;

use clap::Args;

use super::PacingArgs;

/// Copy the keys of a running Redis server, with their TTLs, to a region's Redis listener.
///
/// Keys of the same name are replaced. --token and --ca apply to the target, --to. Exits with 4 if data was not copied.
/// For the way back, name a region as the source and a Redis server as --to.
/// Each space has its own listener. With --space, the command checks that --to serves that space.
#[derive(Debug, Args)]
pub(crate) struct Import {
    /// The server: `redis://[USER:PASSWORD@]HOST[:PORT][/DB]`, or `rediss://` for TLS. Without DB, all databases are
    /// copied.
    // The URLs stay text here, because the parser's errors would show their passwords.
    #[arg(env = "TOMBOLO_IMPORT_SOURCE", hide_env_values = true)]
    pub(crate) source: String,
    /// The region's Redis listener. Without a scheme it uses redis, or rediss if --ca or --to-cert is given.
    #[arg(long, default_value = "127.0.0.1:7404", value_name = "URL")]
    pub(crate) to: String,
    /// The PEM file of the CA that signed the source's certificate. The default is the system's.
    #[arg(long, value_name = "FILE")]
    pub(crate) source_ca: Option<PathBuf>,
    /// The PEM file of a client certificate to show to the source. Redis with TLS demands one by default.
    #[arg(long, value_name = "FILE", requires = "source_key")]
    pub(crate) source_cert: Option<PathBuf>,
    /// The PEM file of that certificate's private key.
    #[arg(long, value_name = "FILE", requires = "source_cert")]
    pub(crate) source_key: Option<PathBuf>,
    /// The PEM file of a client certificate to show to the target.
    #[arg(long, value_name = "FILE", requires = "to_key")]
    pub(crate) to_cert: Option<PathBuf>,
    /// The PEM file of that certificate's private key.
    #[arg(long, value_name = "FILE", requires = "to_cert")]
    pub(crate) to_key: Option<PathBuf>,
    /// After the copy, keep up with the source until SIGINT or SIGTERM, and delete the keys that it lacks. The source
    /// needs `notify-keyspace-events EA`. End the command before the writers switch.
    #[arg(long)]
    pub(crate) follow: bool,
    /// Let --follow begin although the target has keys that the source lacks, and delete those keys.
    #[arg(long, requires = "follow", conflicts_with = "compare")]
    pub(crate) delete_extra: bool,
    /// Write nothing, and name the keys that differ between the source and the target. Exits with 4 unless it is safe to
    /// switch: also if a replica lacks its master, or another region lacks the target's writes.
    #[arg(long, conflicts_with = "follow")]
    pub(crate) compare: bool,
    #[command(flatten)]
    pub(crate) pacing: PacingArgs,
}
