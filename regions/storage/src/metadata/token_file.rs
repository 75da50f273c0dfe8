//! One atomically replaced file stores a region's tokens. It holds hashes, never secrets.
//!
//! An operator on the region's machine adds a token as a *pending* file beside it, which the region takes over.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use tombolo_protocol::TokenFile;
use tombolo_replication::access::Token;

use crate::backup::is_half_restored;
use crate::database::DatabaseReader;
use crate::disk::{AtPath as _, Disk, sync_parent};
use crate::metadata::small_file;
use crate::{Identity, MetadataDisk, StorageError};

pub(crate) const FILE: &str = "tokens";
const PENDING_PREFIX: &str = "pending-token-";

/// Room for the most records, and the most bytes of their grants.
const BYTES_MAX: u64 = 1 << 30;

/// Reads the tokens. A missing file yields none.
pub fn read(disk: &dyn Disk) -> Result<TokenFile, StorageError> {
    read_file(disk, FILE)
}

/// Copies the small files of `database` into `metadata`, and returns the tokens if they may have changed.
///
/// It needs no lease and no pin: the checksum refuses a torn read. After an error, use new `metadata`.
pub fn follow(
    metadata: &MetadataDisk,
    database: &dyn DatabaseReader,
) -> Result<Option<TokenFile>, StorageError> {
    if !metadata.follow(database)? {
        return Ok(None);
    }
    if Identity::read(metadata)?.is_none()
        || is_half_restored(metadata).map_err(StorageError::Disk)?
    {
        return Err(StorageError::Lost { what: "identity" });
    }
    read(metadata).map(Some)
}

fn read_file(disk: &dyn Disk, name: &str) -> Result<TokenFile, StorageError> {
    let bytes = small_file::read_up_to(disk, name, BYTES_MAX).map_err(StorageError::Disk)?;
    bytes.map_or_else(|| Ok(TokenFile::default()), |bytes| decode(name, &bytes))
}

/// Reads the tokens of the backup in `directory`, without locking it.
pub(crate) fn read_backup(directory: &Path) -> Result<TokenFile, StorageError> {
    let path = directory.join(FILE);
    match fs::read(&path).at(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(TokenFile::default()),
        bytes => decode(FILE, &bytes.map_err(StorageError::Disk)?),
    }
}

fn decode(name: &str, bytes: &[u8]) -> Result<TokenFile, StorageError> {
    let what =
        if name == FILE { "tokens (file `tokens`)" } else { "token (file `pending-token-*`)" };
    TokenFile::decode(bytes).map_err(|source| StorageError::Decode { what, source })
}

/// Writes the tokens; durable at return. A directory gets its first file only if there is something to store.
pub fn write(disk: &dyn Disk, file: &TokenFile) -> Result<(), StorageError> {
    if *file == TokenFile::default() && !disk.exists(FILE).map_err(StorageError::Disk)? {
        return Ok(());
    }
    small_file::replace(disk, FILE, &file.encode()?).map_err(StorageError::Disk)
}

/// Leaves `token` in the data `directory` of a running or stopped region; durable at return. Returns the file,
/// which the region removes once it has stored the token.
pub fn add_pending(directory: &Path, token: Token) -> Result<PathBuf, StorageError> {
    let name = format!("{PENDING_PREFIX}{}", token.id);
    let path = directory.join(&name);
    let partial = directory.join(format!(".{name}"));
    let bytes = TokenFile { is_outdated: false, tokens: vec![token] }.encode()?;
    let write = || {
        let mut file = File::create_new(&partial)?;
        file.write_all(&bytes)?;
        file.set_permissions(Permissions::from_mode(0o600))?;
        // The operator may be root, and the region another user.
        let owner = fs::metadata(directory)?.uid();
        fchown(&file, Some(owner), None)?;
        file.sync_all()?;
        fs::rename(&partial, &path)?;
        sync_parent(&path)
    };
    write().at(&path).map_err(StorageError::Disk)?;
    Ok(path)
}

/// Returns the pending files by name, each with its tokens.
pub fn pending(disk: &dyn Disk) -> Result<Vec<(String, Vec<Token>)>, StorageError> {
    let names = disk.list("").map_err(StorageError::Disk)?.into_iter();
    let read = |name: String| read_file(disk, &name).map(|file| (name, file.tokens));
    names.filter(|name| name.starts_with(PENDING_PREFIX)).map(read).collect()
}

/// Removes a pending file; durable at return.
pub fn remove_pending(disk: &dyn Disk, name: &str) -> Result<(), StorageError> {
    small_file::remove(disk, name).map_err(StorageError::Disk)
}
