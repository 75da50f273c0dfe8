//! Defines the failures of commands and their exit codes.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use tombolo_causality::RegionId;
use tombolo_files::{NamedFileError, TextPosition};
use tombolo_region::{ForkRecoveryError, RegionRestoreError};
use tombolo_replication::space::SpaceName;
use tombolo_server::unshipped::UnshippedError;
use tombolo_settings::SettingsError;
use tombolo_storage::backup::RestoreError;
use tombolo_tls::TlsError;

use crate::client::ProblemReply;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    /// The arguments conflict, or one is invalid.
    #[error("{detail}")]
    Usage { detail: String },
    /// An argument is not a valid header value.
    #[error("the value for the {name} header contains invalid characters")]
    Header { name: &'static str },
    #[error("{0}")]
    Refused(ProblemReply),
    /// A failure, and what to do about it.
    #[error("{failure}\nhelp: {advice}")]
    Advised {
        /// The failure, which decides the exit code.
        failure: Box<Self>,
        /// The next step, for people.
        advice: String,
    },
    /// A read of several keys did not find these.
    #[error("table {table:?} has no item for {keys:?} (no_such_item)")]
    Missing { table: String, keys: Vec<String> },
    /// The connection failed, so the request had no effect.
    #[error("cannot connect to {url}: {cause}; check the address, and that the region is running")]
    Unreachable { url: String, cause: String },
    /// The TLS handshake failed, so the request had no effect.
    #[error(
        "cannot connect to {url} with TLS: {cause}; check --ca, and that the region serves https under this name"
    )]
    Handshake { url: String, cause: String },
    /// Certificates cannot be read or made.
    #[error(transparent)]
    Tls(Box<TlsError>),
    #[error("cannot add a token to {}: {cause}", directory.display())]
    PendingToken { directory: PathBuf, cause: String },
    /// The request was sent, but no response arrived.
    #[error("no response from {url}: {cause}{}", if *is_read { "" } else { "; the outcome is unknown" })]
    Unanswered {
        url: String,
        /// True if the request changes nothing.
        is_read: bool,
        cause: String,
    },
    /// The response violates the REST contract.
    #[error("invalid response from {url}: {detail}")]
    BadResponse { url: String, detail: String },
    #[error("cannot read {what}: {source}")]
    Input {
        /// The file, or standard input.
        what: String,
        source: io::Error,
    },
    #[error("cannot write to {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("{} exists, so nothing was written; choose another --dir", path.display())]
    FolderExists { path: PathBuf },
    #[error("{} exists, so nothing was written; choose another name for the region", path.display())]
    RegionFolderExists { path: PathBuf },
    /// An examination has findings, which are already printed.
    #[error("found {errors} and {warnings}")]
    Unhealthy { errors: String, warnings: String },
    /// A move back has failed for a table or a space. The causes are already printed.
    #[error(
        "some tables may still be away from their declared homes; mend the causes above, and repeat the command"
    )]
    NotMovedBack {
        /// The largest exit code of the failures.
        code: u8,
    },
    /// A command for all spaces has failed in some. The causes are already printed.
    #[error("the command failed in the {spaces}")]
    FailedInSpaces {
        spaces: String,
        /// The largest exit code of the failures.
        code: u8,
    },
    #[error(
        "this covers only the space default, and cannot tell whether there are others: {cause}"
    )]
    SpacesUnlisted { cause: String },
    /// Tables cannot move, because their new home does not hold their space.
    #[error("{detail}")]
    HomeOutsideSpace { detail: String },
    #[error("this region's release knows no declared homes; complete the upgrade first")]
    NoDeclaredHomes,
    /// An explained call would be refused. The reason is already printed.
    #[error("the call would be refused (forbidden)")]
    WouldBeRefused,
    /// An export cannot keep its items until it knows their columns.
    #[error("cannot use a temporary file in {} (set TMPDIR to use another directory): {source}", folder.display())]
    Temporary { folder: PathBuf, source: io::Error },
    /// A file of items is unreadable or invalid; none of it was written.
    #[error(transparent)]
    File(#[from] NamedFileError),
    #[error("{failed} of {seen} entries were not written")]
    PartialLoad {
        failed: u64,
        /// The number of entries read.
        seen: u64,
        /// The largest exit code of the failures.
        code: u8,
    },
    #[error("{failed} of {seen} entries would not be written")]
    PartialDryRun { failed: u64, seen: u64, code: u8 },
    /// A command has done all that it could, and has named the data that it left out.
    #[error("the data named above was left out; the rest is complete")]
    LeftOut,
    #[error("the data named above would be left out")]
    WouldLeaveOut,
    #[error("restored {restored} as of {as_of}, but it may lack writes: {}", reasons.join("; "))]
    IncompleteRestore { restored: String, as_of: String, reasons: Vec<String> },
    #[error(
        "{} holds backups of unrelated histories, as after a start on an empty volume, so nothing was restored. \
         Pass the right one of these as --from:\n  {}",
        location.display(),
        newest.join("\n  ")
    )]
    SeveralHistories { location: PathBuf, newest: Vec<String> },
    #[error(
        "{} has an old list of spaces, so nothing was restored; by the backup that {region} took at {taken_at}, {}. \
         Restore that backup (with --foreign in another region), or pass --old-placement to undo the change",
        from.display(),
        changes.join("; ")
    )]
    OldPlacement { from: PathBuf, region: String, taken_at: String, changes: Vec<String> },
    #[error(
        "no backup in {} covers {time}; with backup.archive_interval_s, each covers the time until the next. \
         These times can be restored:{ranges}",
        location.display()
    )]
    TimeNotCovered {
        location: PathBuf,
        time: String,
        /// The ranges, each after a line break.
        ranges: String,
        /// True if all backups are later.
        is_too_early: bool,
    },
    #[error(
        "cluster {cluster} has other members ({}), which would send the later changes back; restore with --foreign \
         and a --config that has a new cluster.id, or restore one table with --table",
        members.join(", ")
    )]
    NeedsNewCluster { cluster: String, members: Vec<String> },
    #[error(
        "{region} has left the space {space} since that time, so nothing was restored; restore in one of the space's \
         regions, or pass --old-placement to undo the change"
    )]
    LeftSpace { region: RegionId, space: SpaceName },
    /// A server of an import answered with an error.
    #[error("{url} refused {what}: {error}")]
    RedisRefused { url: String, what: String, error: String },
    #[error("cannot connect to {url}: {cause}")]
    RedisUnreachable { url: String, cause: String },
    /// Following would not be safe, or a comparison has found differences.
    #[error("{detail}")]
    ImportRefused { detail: String },
    /// A load ended early: the region was gone, full or overloaded, or failed.
    #[error(
        "loading stopped at {at}; run the command again when the region accepts writes (items \
         already written are not duplicated)"
    )]
    Stopped {
        /// The first entry that was not written for this reason.
        at: TextPosition,
        /// The largest exit code of the failures.
        code: u8,
    },
    #[error("cannot read or write the session file {}: {source}", file.display())]
    Session { file: PathBuf, source: io::Error },
    /// At least one region failed, and the failure is already reported.
    #[error("at least one region did not respond")]
    Reported {
        /// Its exit code.
        code: u8,
    },
    /// The regions' data differed, and was repaired as far as possible.
    #[error("this region's data differed from that of {}", regions.join(", "))]
    Different { regions: Vec<String> },
    #[error("could not compare this region's data with {}", regions.join(", "))]
    NotCompared { regions: Vec<String> },
    /// A rehearsal found items for which the function throws or passes a limit.
    #[error("the function fails for {items} of the contested items")]
    FunctionFails { items: u64 },
    /// The region's settings cannot be loaded.
    #[error("{0}")]
    Settings(#[source] SettingsError),
    #[error("cannot restore {} to {}: {source}", from.display(), to.display())]
    Restore { from: PathBuf, to: PathBuf, source: Box<RegionRestoreError> },
    #[error(
        "the text {key:?} exceeds the region's memory bound; export with --whole, or raise region.memory_bytes_max"
    )]
    TextExceedsMemory { key: String },
    #[error(
        "{} is from before {region} last joined the space {space}, so its members would refuse it; {region} gets \
         their data without a backup. If all copies are lost, pass --old-placement",
        from.display()
    )]
    BeforeJoin { from: PathBuf, region: RegionId, space: SpaceName },
    #[error("the spaces named above have no backup; the other backups are complete")]
    PartialBackup {
        /// The largest exit code of the failures.
        code: u8,
    },
    /// Backups cannot be listed or read.
    #[error(transparent)]
    Repository(anyhow::Error),
    #[error("{} is not a backup: it has no manifest; for a folder of backups, pass --latest", location.display())]
    NoManifest { location: PathBuf },
    #[error("{} holds no complete backup of {owner}", location.display())]
    NoBackups { location: PathBuf, owner: String },
    #[error(
        "the backup of {taken_at} has no table {name:?}, only {tables:?}; `tombolo backups` lists older backups"
    )]
    TableNotInBackup { name: String, taken_at: String, tables: Vec<String> },
    #[error(
        "table {name:?} already exists; choose another --as, or pass --resume to finish an interrupted restore"
    )]
    TableExists { name: String },
    /// The differences are already printed.
    #[error("the file needs changes that are not safe, in: {}", tables.join(", "))]
    UnsafeChanges { tables: Vec<String> },
    #[error("{what} {name:?} was not dropped")]
    NotDropped { what: &'static str, name: String },
    #[error("nothing was deleted")]
    NotConfirmed,
    #[error("the region refuses to delete {items}")]
    DeletionsRefused { items: String },
    #[error(
        "new items keep appearing with this prefix; stop their writers, and repeat the command"
    )]
    PrefixInUse,
    #[error("space {name:?} exists with other options; change it with `tombolo spaces alter`")]
    SpaceExists { name: String },
    #[error("space {name:?} has been dropped")]
    SpaceDropped { name: String },
    #[error(
        "the change is agreed but not finished: {progress}; it goes on, and `tombolo spaces` shows it"
    )]
    SpaceUnsettled { progress: String },
    /// The runtime for contacting peers cannot start.
    #[error("cannot start the async runtime: {0}")]
    Runtime(#[source] io::Error),
    #[error("cannot recover {}: {source}", directory.display())]
    Recover { directory: PathBuf, source: Box<ForkRecoveryError> },
    #[error(transparent)]
    StoredSpace(#[from] crate::stored_spaces::StoredSpaceError),
    #[error("{place} holds no region's data; for a region in a database, pass its --config")]
    NoRegionData { place: String },
    /// The data or the cluster does not allow an export of unshipped writes.
    #[error("{detail}")]
    ExportRefused { detail: String },
    #[error(
        "{lines} of the lines lack a value or an amount; their field \"incomplete\" gives the reason"
    )]
    IncompleteExport { lines: u64 },
    #[error("cannot export the unshipped writes of {place}: {source}")]
    Export { place: String, source: Box<UnshippedError> },
    #[error("cannot write to standard output: {0}")]
    Output(#[from] io::Error),
}

impl From<TlsError> for CliError {
    fn from(error: TlsError) -> Self {
        Self::Tls(Box::new(error))
    }
}

impl CliError {
    /// Classifies a transport error by whether the request may have been sent.
    pub(crate) fn from_transport(url: &str, is_read: bool, error: ureq::Error) -> Self {
        use ureq::{Error, Timeout};
        // The TLS library reports its refusals as invalid data.
        if let Error::Io(cause) = &error
            && cause.kind() == io::ErrorKind::InvalidData
            && url.starts_with("https:")
        {
            return Self::Handshake { url: url.to_owned(), cause: cause.to_string() };
        }
        let unconnected = match &error {
            Error::HostNotFound | Error::ConnectionFailed => true,
            Error::Timeout(during) => matches!(during, Timeout::Resolve | Timeout::Connect),
            Error::Io(error) => {
                matches!(
                    error.kind(),
                    io::ErrorKind::ConnectionRefused
                        | io::ErrorKind::HostUnreachable
                        | io::ErrorKind::NetworkUnreachable
                        | io::ErrorKind::AddrNotAvailable
                ) || is_unresolved(error)
            }
            _ => false,
        };
        let cause = match error {
            Error::Io(error) => error.to_string(),
            other => other.to_string(),
        };
        let url = url.to_owned();
        if unconnected {
            Self::Unreachable { url, cause }
        } else {
            Self::Unanswered { url, is_read, cause }
        }
    }

    /// Returns the exit code: 1 failed, 2 wrong usage, 3 not found, 4 refused or in conflict, 5 unreachable.
    pub(crate) fn code(&self) -> u8 {
        match self {
            Self::Usage { .. } | Self::Header { .. } | Self::SeveralHistories { .. } => 2,
            Self::StoredSpace(error) => error.exit_code(),
            Self::Refused(ProblemReply { status: 404, .. })
            | Self::Missing { .. }
            | Self::NoManifest { .. }
            | Self::NoRegionData { .. }
            | Self::NoBackups { .. }
            | Self::TimeNotCovered { .. }
            | Self::SpaceDropped { .. }
            | Self::TableNotInBackup { .. } => 3,
            // The rest of a bounded counter is in regions that do not answer, so a later call may succeed.
            Self::Refused(problem) if problem.code() == Some("allowance_exhausted") => 5,
            Self::Refused(ProblemReply { status: 400..=499, .. })
            | Self::Different { .. }
            | Self::HomeOutsideSpace { .. }
            | Self::LeftOut
            | Self::DeletionsRefused { .. }
            | Self::PrefixInUse
            | Self::WouldLeaveOut
            | Self::IncompleteRestore { .. }
            | Self::OldPlacement { .. }
            | Self::NeedsNewCluster { .. }
            | Self::LeftSpace { .. }
            | Self::RedisRefused { .. }
            | Self::ImportRefused { .. }
            | Self::TableExists { .. }
            | Self::BeforeJoin { .. }
            | Self::SpaceExists { .. }
            | Self::UnsafeChanges { .. }
            | Self::FolderExists { .. }
            | Self::RegionFolderExists { .. }
            | Self::ExportRefused { .. }
            | Self::IncompleteExport { .. }
            | Self::Unhealthy { .. }
            | Self::WouldBeRefused
            | Self::FunctionFails { .. } => 4,
            Self::Advised { failure, .. } => failure.code(),
            Self::Unreachable { .. } | Self::Handshake { .. } | Self::RedisUnreachable { .. } => 5,
            Self::Restore { source, .. } => match **source {
                RegionRestoreError::Restore(RestoreError::NoBackup { .. }) => 3,
                RegionRestoreError::Restore(
                    RestoreError::NotEmpty { .. }
                    | RestoreError::Foreign { .. }
                    | RestoreError::DatabaseInUse,
                ) => 4,
                _ => 1,
            },
            Self::Recover { source, .. } => match **source {
                ForkRecoveryError::Unanswered { .. } => 5,
                ForkRecoveryError::Io { .. }
                | ForkRecoveryError::Start(_)
                | ForkRecoveryError::Storage(_) => 1,
                _ => 4,
            },
            Self::PartialLoad { code, .. }
            | Self::PartialBackup { code }
            | Self::PartialDryRun { code, .. }
            | Self::Stopped { code, .. }
            | Self::NotMovedBack { code }
            | Self::FailedInSpaces { code, .. }
            | Self::Reported { code } => *code,
            _ => 1,
        }
    }

    /// Returns true if the reader of the output has closed the pipe.
    pub(crate) fn is_broken_pipe(&self) -> bool {
        matches!(self, Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }
}

/// Returns true if name resolution failed. The standard library has no error kind for that.
fn is_unresolved(error: &io::Error) -> bool {
    error.to_string().starts_with("failed to lookup address information")
}

impl From<&CliError> for ExitCode {
    fn from(failure: &CliError) -> Self {
        failure.code().into()
    }
}

#[cfg(test)]
mod tests {
    use std::net::ToSocketAddrs as _;

    use super::*;

    fn refused(status: u16) -> u8 {
        CliError::Refused(ProblemReply::read(status, Vec::new())).code()
    }

    #[test]
    fn a_status_decides_the_exit_code() {
        assert_eq!(refused(404), 3);
        for status in [400, 403, 409, 410, 412, 413, 422, 429] {
            assert_eq!(refused(status), 4, "{status}");
        }
        for status in [301, 500, 503, 504, 507] {
            assert_eq!(refused(status), 1, "{status}");
        }
    }

    #[test]
    fn only_a_failed_connection_counts_as_unreachable() {
        let code = |error| CliError::from_transport("http://a:1/", false, error).code();
        let io = |kind: io::ErrorKind| ureq::Error::Io(kind.into());
        assert_eq!(code(io(io::ErrorKind::ConnectionRefused)), 5);
        assert_eq!(code(ureq::Error::HostNotFound), 5);
        // An empty label is invalid, so no DNS query is sent.
        let unresolved = ("a..b", 1).to_socket_addrs().unwrap_err();
        assert_eq!(code(ureq::Error::Io(unresolved)), 5);
        assert_eq!(code(ureq::Error::Timeout(ureq::Timeout::Connect)), 5);
        assert_eq!(code(io(io::ErrorKind::ConnectionReset)), 1);
        assert_eq!(code(ureq::Error::Timeout(ureq::Timeout::Global)), 1);
    }
}
