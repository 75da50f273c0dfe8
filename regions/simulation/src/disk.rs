//! The simulated disk keeps two images in memory: the live one, and the durable one that survives a power
//! cut.
//!
//! It is as hostile as POSIX allows. A write is durable after `sync_data` of its file, a name after
//! `sync_dir` of its folder. A power cut keeps a random subset of everything else, torn at bytes, sectors or
//! pages, and loses file extensions and names independently. [`SimulatedDisk::inject`] enables faults: a
//! crash at a given call, failing or lying syncs, a full disk, copy-on-write, and exhausted file descriptors.
//! Syncs can also stall until released.
//!
//! Deliberately absent: bit rot (write the damage yourself), failing reads, and time.

mod calls;
mod content;
mod directory;
mod faults;
mod state;

use std::{io, sync::Arc};

use parking_lot::{Mutex, MutexGuard};
use tombolo_storage::disk::{Disk, DiskFile};

pub use self::calls::{CallCounts, DiskCall};
pub use self::faults::{DiskFault, DiskGate, Lie};
use self::state::{DiskState, FileChange};

/// A simulated disk; clones are the same disk.
#[derive(Clone, Debug)]
pub struct SimulatedDisk {
    state: Arc<Mutex<DiskState>>,
    /// The process generation that this handle is bound to, if any.
    generation: Option<u64>,
}

impl SimulatedDisk {
    /// Creates an empty disk whose faults follow `seed`.
    pub fn new(seed: u64) -> Self {
        Self { state: Arc::new(Mutex::new(DiskState::new(seed))), generation: None }
    }

    /// Returns a handle for the current process. Its calls fail once that process has ended.
    #[must_use]
    pub fn for_this_process(&self) -> Self {
        Self { state: Arc::clone(&self.state), generation: Some(self.lock().generation) }
    }

    /// Enables a fault, replacing an earlier one of its kind.
    pub fn inject(&self, fault: DiskFault) {
        self.lock().faults.inject(fault);
    }

    /// Disables all faults. A crashed disk stays crashed.
    pub fn heal(&self) {
        self.lock().faults.heal();
    }

    /// Blocks the next `sync_data` at the returned gate.
    pub fn stall_next_sync(&self) -> DiskGate {
        let gate = DiskGate::new();
        self.lock().faults.next_gate = Some(gate.clone());
        gate
    }

    /// Blocks every later `sync_data` until the returned gate opens.
    pub fn stall_syncs(&self) -> DiskGate {
        let gate = DiskGate::new();
        self.lock().faults.gate = Some(gate.clone());
        gate
    }

    /// Returns true if the injected crash has happened.
    pub fn has_crashed(&self) -> bool {
        self.lock().crashed
    }

    /// Returns the call counts, including refused calls.
    pub fn calls(&self) -> CallCounts {
        self.lock().calls
    }

    /// Returns the total size of all linked files, in bytes.
    pub fn used_bytes(&self) -> u64 {
        self.lock().used_bytes()
    }

    /// Simulates a power cut: a random part of the unsynced data survives. Invalidates open files and
    /// disables faults.
    pub fn power_cut(&self) {
        self.lock().power_cut();
    }

    /// Simulates a process restart: all writes remain, still unsynced. Invalidates open files and disables
    /// faults.
    pub fn process_end(&self) {
        self.lock().restart();
    }

    /// Copies the live image, like a file system snapshot.
    #[must_use]
    pub fn image(&self) -> Self {
        Self { state: Arc::new(Mutex::new(self.lock().image())), generation: None }
    }

    /// Replaces all content with `image`. Invalidates open files.
    pub fn restore(&self, image: &Self) {
        let image = image.lock().image();
        self.lock().restore(image);
    }

    /// Erases all content. Invalidates open files.
    pub fn erase(&self) {
        let empty = DiskState::new(0);
        self.lock().restore(empty);
    }

    fn lock(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock()
    }

    fn call<T>(
        &self,
        call: DiskCall,
        work: impl FnOnce(&mut DiskState) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut state = self.lock();
        if self.generation.is_some_and(|generation| generation != state.generation) {
            return Err(io::Error::other("the process has ended"));
        }
        state.call(call, work)
    }

    fn open_file(&self, name: &str, is_log: bool) -> io::Result<Arc<dyn DiskFile>> {
        self.call(DiskCall::Open, |state| Ok((state.find(name)?, state.generation)))
            .map(|(inode, generation)| self.file(inode, generation, is_log))
    }

    fn file(&self, inode: u64, generation: u64, is_log: bool) -> Arc<dyn DiskFile> {
        Arc::new(SimulatedFile { disk: self.clone(), inode, generation, is_log })
    }
}

impl Disk for SimulatedDisk {
    fn boot_id(&self) -> Option<String> {
        Some(self.lock().power_cuts.to_string())
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        self.call(DiskCall::CreateFolder, |state| {
            state.create_folder(folder);
            Ok(())
        })
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.call(DiskCall::Create, |state| Ok((state.create(name)?, state.generation)))
            .map(|(inode, generation)| self.file(inode, generation, false))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.open_file(name, false)
    }

    fn open_log(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.open_file(name, true)
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.call(DiskCall::Exists, |state| Ok(state.find(name).is_ok()))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        self.call(DiskCall::List, |state| Ok(state.folder(folder)?.names()))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.call(DiskCall::Remove, |state| state.remove(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.call(DiskCall::Rename, |state| state.rename(from, to))
    }

    fn sync_dir(&self, folder: &str) -> io::Result<()> {
        self.call(DiskCall::SyncDir, |state| state.sync_dir(folder))
    }
}

#[derive(Debug)]
struct SimulatedFile {
    disk: SimulatedDisk,
    inode: u64,
    /// The generation of the process that opened the file.
    generation: u64,
    /// True if writes cover whole blocks, so a torn write also touches synced bytes in them.
    is_log: bool,
}

impl SimulatedFile {
    fn call<T>(
        &self,
        call: DiskCall,
        work: impl FnOnce(&mut DiskState) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut state = self.disk.lock();
        if state.generation != self.generation {
            return Err(io::Error::other("the file was opened before the crash"));
        }
        state.call(call, work)
    }
}

impl DiskFile for SimulatedFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.call(DiskCall::Read, |state| state.content(self.inode)?.read(bytes, offset))
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.call(DiskCall::Write, |state| {
            if !self.is_log {
                return state.change(self.inode, &FileChange::Bytes { bytes, offset });
            }
            let (blocks, offset) = state.content(self.inode)?.blocks(bytes, offset)?;
            state.change(self.inode, &FileChange::Bytes { bytes: &blocks, offset })
        })
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.call(DiskCall::SetLen, |state| {
            state.change(self.inode, &FileChange::Len { len_bytes })
        })
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.call(DiskCall::Len, |state| Ok(state.content(self.inode)?.len_bytes()))
    }

    fn sync_data(&self) -> io::Result<()> {
        // Release the lock first, so that other calls proceed while this one stalls.
        let gate = self.disk.lock().faults.gate();
        if let Some(gate) = gate {
            gate.pass();
        }
        self.call(DiskCall::SyncData, |state| state.sync_data(self.inode))
    }
}
