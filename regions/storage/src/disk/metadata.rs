//! This disk keeps a region's small files in its database, and a copy of them in memory.
//!
//! A sync commits all pending edits at once. The key of a chunk is its file's name, a zero byte, and its big-endian
//! number. Every file has a chunk 0.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_causality::CollectFew as _;

use super::{Disk, DiskFile};
use crate::Lease;
use crate::database::{Area, Database, DatabaseError, DatabaseReader, WriteSet, pages};
use crate::keys::byte_range::ByteRange;
use crate::metadata::{audit, decider_file};

/// An append rewrites at most this much of the earlier content.
const CHUNK_BYTES: usize = 16 << 10;

/// The small files of a region in a database. Cloning shares them.
#[derive(Clone, Debug, Default)]
pub struct MetadataDisk(Arc<MetadataFiles>);

#[derive(Debug, Default)]
struct MetadataFiles {
    /// A follower has no lease, and cannot sync.
    lease: Option<Arc<Lease>>,
    /// Held during a sync. Lock it before `files`.
    stored: Mutex<Stored>,
    files: Mutex<BTreeMap<String, Arc<Content>>>,
}

/// The files as the database has them.
#[derive(Debug, Default)]
struct Stored {
    revision: u64,
    files: BTreeMap<String, Arc<Vec<u8>>>,
}

/// A file's bytes, which it shares with [`Stored`] until it is written.
type Content = Mutex<Arc<Vec<u8>>>;

#[derive(Debug)]
struct MetadataFile {
    disk: MetadataDisk,
    content: Arc<Content>,
}

impl MetadataDisk {
    /// Reads the files for the holder of `lease`.
    pub fn open(lease: &Arc<Lease>) -> Result<Self, DatabaseError> {
        let disk = Self(Arc::new(MetadataFiles {
            lease: Some(Arc::clone(lease)),
            ..MetadataFiles::default()
        }));
        disk.load(&**lease, &[ByteRange::all()])?;
        Ok(disk)
    }

    /// Reads all files from a pinned `reader`, except the audit log and the deciders, which are long and change often.
    /// Returns false if nothing was committed.
    pub(crate) fn follow(&self, reader: &dyn DatabaseReader) -> Result<bool, DatabaseError> {
        let [first, after_audit] = ByteRange::with_prefix(audit::FOLDER.as_bytes()).outside();
        let [before, last] = ByteRange::with_prefix(decider_file::FILE.as_bytes()).outside();
        self.load(reader, &[first, before.starting_at(after_audit.ends().0.to_vec()), last])
    }

    /// Reads the file `name` alone, without the lease.
    pub(crate) fn with_only(database: &dyn Database, name: &str) -> Result<Self, DatabaseError> {
        let disk = Self::default();
        // A pin takes a session, which a missing file does not need.
        if !pages::get(database, Area::Metadata, &[key(name, 0)])?.is_empty() {
            disk.load(&*database.pin()?, &[ByteRange::with_prefix(name.as_bytes())])?;
        }
        Ok(disk)
    }

    pub(crate) fn revision(&self) -> u64 {
        self.0.stored.lock().revision
    }

    fn load(
        &self,
        reader: &dyn DatabaseReader,
        ranges: &[ByteRange],
    ) -> Result<bool, DatabaseError> {
        let mut stored = self.0.stored.lock();
        let revision = pages::revision(reader, Area::Metadata)?;
        if revision == stored.revision {
            return Ok(false);
        }
        let mut files = BTreeMap::<String, Arc<Vec<u8>>>::new();
        for entry in
            ranges.iter().flat_map(|range| pages::scan(reader, Area::Metadata, range.clone()))
        {
            let (key, chunk) = entry?;
            let name = String::from_utf8_lossy(key.split(|byte| *byte == 0).next().unwrap_or(&key));
            Arc::make_mut(files.entry(name.into_owned()).or_default()).extend(chunk);
        }
        let shared =
            files.iter().map(|(name, bytes)| (name.clone(), Arc::new(Arc::clone(bytes).into())));
        *self.0.files.lock() = shared.collect_few();
        *stored = Stored { revision, files };
        Ok(true)
    }

    fn sync(&self) -> io::Result<()> {
        let lease = self.0.lease.as_ref().ok_or(io::ErrorKind::ReadOnlyFilesystem)?;
        let mut stored = self.0.stored.lock();
        let mut writes = WriteSet::default();
        let files: BTreeMap<_, _> = self
            .0
            .files
            .lock()
            .iter()
            .map(|(name, file)| (name.clone(), Arc::clone(&file.lock())))
            .collect_few();
        for (name, before) in &stored.files {
            let kept = files.get(name).map_or(0, |bytes| chunks(bytes).count());
            writes.removed.extend((kept..chunks(before).count()).map(|number| key(name, number)));
        }
        for (name, bytes) in
            files.iter().filter(|(name, bytes)| stored.files.get(*name) != Some(bytes))
        {
            let mut before = stored.files.get(name).into_iter().flat_map(|bytes| chunks(bytes));
            let changed =
                chunks(bytes).enumerate().filter(|(_, chunk)| before.next() != Some(chunk));
            writes
                .written
                .extend(changed.map(|(number, chunk)| (key(name, number), chunk.to_vec())));
        }
        if !writes.is_empty() {
            lease.commit(Area::Metadata, &mut stored.revision, &writes)?;
        }
        stored.files = files;
        Ok(())
    }
}

fn chunks(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.chunks(CHUNK_BYTES).chain(bytes.is_empty().then_some(bytes))
}

fn key(name: &str, number: usize) -> Vec<u8> {
    [name.as_bytes(), &[0], &(number as u64).to_be_bytes()].concat()
}

impl Disk for MetadataDisk {
    fn create_folder(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let mut files = self.0.files.lock();
        if files.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let content = Arc::clone(files.entry(name.to_owned()).or_default());
        Ok(Arc::new(MetadataFile { disk: self.clone(), content }))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let content = self.0.files.lock().get(name).cloned().ok_or(io::ErrorKind::NotFound)?;
        Ok(Arc::new(MetadataFile { disk: self.clone(), content }))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        Ok(self.0.files.lock().contains_key(name))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let files = self.0.files.lock();
        let paths = files.keys().map(|path| path.split_once('/').unwrap_or(("", path)));
        Ok(paths.filter(|path| path.0 == folder).map(|(_, name)| name.to_owned()).collect())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.files.lock().remove(name).map(drop).ok_or(io::ErrorKind::NotFound.into())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut files = self.0.files.lock();
        let content = files.remove(from).ok_or(io::ErrorKind::NotFound)?;
        files.insert(to.to_owned(), content);
        Ok(())
    }

    fn sync_dir(&self, _: &str) -> io::Result<()> {
        self.sync()
    }

    fn boot_id(&self) -> Option<String> {
        None
    }
}

impl DiskFile for MetadataFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let content = self.content.lock();
        let start = usize::try_from(offset).map_err(io::Error::other)?;
        let found = content.get(start..start + bytes.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        bytes.copy_from_slice(found);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut content = self.content.lock();
        let start = usize::try_from(offset).map_err(io::Error::other)?;
        let content = Arc::make_mut(&mut content);
        let end = start + bytes.len();
        content.resize(end.max(content.len()), 0);
        content[start..end].copy_from_slice(bytes);
        Ok(())
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        let len_bytes = usize::try_from(len_bytes).map_err(io::Error::other)?;
        Arc::make_mut(&mut self.content.lock()).resize(len_bytes, 0);
        Ok(())
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.content.lock().len() as u64)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.sync()
    }
}
