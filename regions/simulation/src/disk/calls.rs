//! The disk counts its calls, so that tests can assert the cost of a step.

/// A call of the disk's interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskCall {
    /// `Disk::create_folder`.
    CreateFolder,
    /// `Disk::create`.
    Create,
    /// `Disk::open`.
    Open,
    /// `Disk::exists`.
    Exists,
    /// `Disk::list`.
    List,
    /// `Disk::remove`.
    Remove,
    /// `Disk::rename`.
    Rename,
    /// `Disk::sync_dir`.
    SyncDir,
    /// `DiskFile::read_exact_at`.
    Read,
    /// `DiskFile::write_all_at`.
    Write,
    /// `DiskFile::set_len`.
    SetLen,
    /// `DiskFile::len_bytes`.
    Len,
    /// `DiskFile::sync_data`.
    SyncData,
}

const KINDS: usize = DiskCall::SyncData as usize + 1;

/// The number of calls of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallCounts {
    counts: [u64; KINDS],
}

impl CallCounts {
    /// Returns the count of `call`.
    pub fn of(&self, call: DiskCall) -> u64 {
        self.counts[call as usize]
    }

    /// Returns the count of all calls.
    pub fn total(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Returns the calls made since `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        let mut counts = self.counts;
        for (count, before) in counts.iter_mut().zip(earlier.counts) {
            *count -= before;
        }
        Self { counts }
    }

    pub(super) fn count(&mut self, call: DiskCall) {
        self.counts[call as usize] += 1;
    }
}
