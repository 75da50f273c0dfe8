//! A copy-on-write disk reads a real directory, and keeps all changes in memory.
//!
//! So the ordinary recovery can run on files that must stay as they are. Only pages that differ take memory. The
//! disk shares the directory's lock: it fails beside a region, and no region starts beside it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, TryLockError};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::{AtPath as _, Disk, DiskFile, DiskOpenError, LOCK_NAME};

const PAGE_BYTES: usize = 4_096;
const PAGE: u64 = PAGE_BYTES as u64;

/// A directory that is never written.
#[derive(Debug)]
pub struct CopyOnWriteDisk {
    directory: PathBuf,
    /// The files that were opened or created. `None` hides a removed one.
    files: Mutex<BTreeMap<String, Option<Arc<PagedFile>>>>,
    _lock: Option<File>,
}

impl CopyOnWriteDisk {
    /// Opens an existing directory. It needs only the right to read.
    pub fn open(directory: &Path) -> Result<Self, DiskOpenError> {
        let directory = directory.to_owned();
        let lock = match File::open(directory.join(LOCK_NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(TryLockError::Error(error)),
            Ok(file) => file.try_lock_shared().map(|()| Some(file)),
        };
        match lock {
            Ok(lock) => Ok(Self { directory, files: Mutex::default(), _lock: lock }),
            Err(TryLockError::WouldBlock) => Err(DiskOpenError::Locked { directory }),
            Err(TryLockError::Error(source)) => Err(DiskOpenError::Io { directory, source }),
        }
    }

    /// Opens a directory that may be missing or in use. Only files that are replaced atomically can be read safely.
    pub fn unlocked(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), files: Mutex::default(), _lock: None }
    }

    fn file(&self, name: &str) -> io::Result<Arc<PagedFile>> {
        let mut files = self.files.lock();
        if let Some(known) = files.get(name) {
            return known.clone().ok_or(io::ErrorKind::NotFound.into());
        }
        let path = self.directory.join(name);
        let original = File::open(&path).at(&path)?;
        let len_bytes = original.metadata().at(&path)?.len();
        let pages = Pages {
            original: Some(original),
            original_bytes: len_bytes,
            len_bytes,
            changed: BTreeMap::new(),
        };
        let file = Arc::new(PagedFile(Mutex::new(pages)));
        files.insert(name.to_owned(), Some(Arc::clone(&file)));
        Ok(file)
    }
}

impl Disk for CopyOnWriteDisk {
    fn create_folder(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        if self.exists(name)? {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let file = Arc::<PagedFile>::default();
        self.files.lock().insert(name.to_owned(), Some(Arc::clone(&file)));
        Ok(file)
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        Ok(self.file(name)?)
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        match self.file(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            found => found.map(|_| true),
        }
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let path = self.directory.join(folder);
        let mut names = BTreeSet::new();
        if path.try_exists().at(&path)? {
            for entry in fs::read_dir(&path).at(&path)? {
                let entry = entry.at(&path)?;
                let name = entry.file_name().into_string().ok();
                names.extend(name.filter(|name| !name.starts_with('.') && entry.path().is_file()));
            }
        }
        for (name, file) in &*self.files.lock() {
            match (name.rsplit_once('/').unwrap_or(("", name)), file) {
                ((parent, _), _) if parent != folder => continue,
                ((_, name), Some(_)) => names.insert(name.to_owned()),
                ((_, name), None) => names.remove(name),
            };
        }
        Ok(names.into_iter().collect())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.file(name)?;
        self.files.lock().insert(name.to_owned(), None);
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let file = self.file(from)?;
        self.files.lock().extend([(from.to_owned(), None), (to.to_owned(), Some(file))]);
        Ok(())
    }

    fn sync_dir(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    fn boot_id(&self) -> Option<String> {
        None
    }
}

#[derive(Debug, Default)]
struct PagedFile(Mutex<Pages>);

#[derive(Debug, Default)]
struct Pages {
    original: Option<File>,
    /// The length of the part of the original that no truncation has dropped.
    original_bytes: u64,
    len_bytes: u64,
    /// The changed pages, by their offsets. Bytes past the end of the file are zero.
    changed: BTreeMap<u64, Vec<u8>>,
}

impl Pages {
    fn read(&self, start: u64) -> io::Result<Vec<u8>> {
        if let Some(page) = self.changed.get(&start) {
            return Ok(page.clone());
        }
        let mut page = vec![0; PAGE_BYTES];
        if let Some(original) = &self.original {
            original.read_exact_at(&mut page[..within_page(start, self.original_bytes)], start)?;
        }
        Ok(page)
    }
}

impl DiskFile for PagedFile {
    fn read_exact_at(&self, mut bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let pages = self.0.lock();
        let end = offset.saturating_add(bytes.len() as u64);
        if end > pages.len_bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        parts(offset..end).try_for_each(|(start, part)| {
            io::Write::write_all(&mut bytes, &pages.read(start)?[part])
        })
    }

    fn write_all_at(&self, mut bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut pages = self.0.lock();
        let end = offset.saturating_add(bytes.len() as u64);
        for (start, part) in parts(offset..end) {
            let mut page = pages.read(start)?;
            let (written, rest) = bytes.split_at(part.len());
            if page[part.clone()] != *written {
                page[part].copy_from_slice(written);
                pages.changed.insert(start, page);
            }
            bytes = rest;
        }
        pages.len_bytes = pages.len_bytes.max(end);
        Ok(())
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        let mut pages = self.0.lock();
        (pages.len_bytes, pages.original_bytes) = (len_bytes, pages.original_bytes.min(len_bytes));
        for (start, page) in &mut pages.changed {
            page[within_page(*start, len_bytes)..].fill(0);
        }
        Ok(())
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.0.lock().len_bytes)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}

/// Splits a range of a file by pages. Yields each page's offset, and the part of it that the range covers.
fn parts(Range { start, end }: Range<u64>) -> impl Iterator<Item = (u64, Range<usize>)> {
    let pages = (start - start % PAGE..end).step_by(PAGE_BYTES);
    pages.map(move |page| (page, within_page(page, start)..within_page(page, end)))
}

/// Returns the index in the page at `page` that is nearest to the file's `offset`.
fn within_page(page: u64, offset: u64) -> usize {
    usize::try_from(offset.saturating_sub(page)).map_or(PAGE_BYTES, |it| it.min(PAGE_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    /// Changes the file `a`, and returns the names and contents that result.
    fn exercise(disk: &dyn Disk) -> Vec<(String, Vec<u8>)> {
        let file = disk.open("a").unwrap();
        file.write_all_at(&[1; 5_000], 4_000).unwrap();
        file.set_len(8_500).unwrap();
        file.write_all_at(&[2; 3], 20_000).unwrap();
        assert!(file.read_exact_at(&mut [0; 4], 20_000).is_err());
        disk.rename("a", "b").unwrap();
        disk.create("c").unwrap().write_all_at(&[3], 1).unwrap();
        disk.create("d").and_then(|_| disk.remove("d")).unwrap();
        assert!(disk.create("b").is_err() && disk.open("a").is_err());
        let read = |name: String| {
            let file = disk.open(&name).unwrap();
            let mut bytes = vec![9; file.len_bytes().unwrap().try_into().unwrap()];
            file.read_exact_at(&mut bytes, 0).unwrap();
            (name, bytes)
        };
        disk.list("").unwrap().into_iter().map(read).collect()
    }

    #[test]
    fn it_behaves_like_a_real_disk_and_leaves_the_files_alone() {
        let folder = tempfile::tempdir().unwrap();
        let original = vec![7; 15_000];
        fs::write(folder.path().join("a"), &original).unwrap();
        let copied = exercise(&CopyOnWriteDisk::open(folder.path()).unwrap());
        assert_eq!(fs::read(folder.path().join("a")).unwrap(), original);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);

        let real = RealDisk::open(folder.path()).unwrap();
        assert_eq!(copied, exercise(&real));
        assert!(matches!(CopyOnWriteDisk::open(folder.path()), Err(DiskOpenError::Locked { .. })));
    }
}
